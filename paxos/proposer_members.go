package paxos

import (
	"wirepaxos/paxos/internal/core/election"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// Changes of the membership and the roster. Package reconfig decides which is next.

// lowIn returns the low watermark in a message, or 0 if this proposer does not know the membership
// there (M3).
func (p *Proposer) lowIn(m *Message) Instance {
	if m.Epoch > p.group.Membership.Epoch {
		return 0
	}
	return m.Low
}

// onMembers adopts a newer membership. Its acceptors may not have promised this proposer's ballot,
// so a leader or candidate restarts phase 1 (M5).
func (p *Proposer) onMembers(now Time, m *Message, out *Outbox) {
	next, ok := wire.MembershipIn(m)
	if !ok || next.Epoch <= p.group.Membership.Epoch {
		return
	}
	was := p.group.Current
	p.group.Voters.Set(next, &p.group.Acceptor)
	p.acceptors.ForgetChanged(&was)
	p.setLow(next.Since)
	p.change.Cancel() // the request was based on the old membership
	p.followers.MembersChanged()
	p.acceptors.ReportStopped(out)
	outbox.Emit(out, Event{Kind: EventMembers, Count: int(next.Epoch), Instance: next.From})
	if p.phase != following && !p.prepare(now, election.Reason{Cause: outbox.CauseMembers}, out) {
		p.resign(now, election.Reason{Cause: outbox.CauseMembers}, out) // no round is reserved
	}
}

// tickMembers proposes the next change of the membership, if there is one and the last has ended.
func (p *Proposer) tickMembers(now Time, out *Outbox) {
	next, ok := p.change.Next(now)
	if !ok {
		return
	}
	if next == (wire.Change{}) {
		p.tickRoster(now, out)
		return
	}
	var batch [wire.ValueHeaderSize + wire.ChangeSize]byte
	var data [wire.ChangeSize]byte
	wire.EncodeChange(&next, data[:])
	wire.PutValue(batch[:], 0, &Value{Data: data[:]})
	if p.proposeOwn(now, batch[:], out) {
		p.change.Proposed()
		outbox.Emit(out, Event{Kind: EventChanging, Node: next.In, Count: int(next.Out)})
	}
}

// tickRoster proposes the next roster, if there is one.
func (p *Proposer) tickRoster(now Time, out *Outbox) {
	batch, handOver := p.change.NextRoster(now)
	if batch != nil && p.proposeOwn(now, batch, out) {
		p.change.RosterProposed()
	}
	if !handOver || p.HandoverTo() != 0 {
		return
	}
	if to := p.Successor(now, 0, 0); to != 0 {
		p.heartbeats.BeginHandover(now, to)
	}
}

// ChangeRoster asks for next to follow the roster of this node's learner, and reports whether the
// request was taken. It is not unless this proposer leads and no change is under way. The request
// is lost with the leadership, so repeat it until the learner has the result.
func (p *Proposer) ChangeRoster(now Time, next wire.Roster) bool {
	if p.phase != leading || !p.change.RequestRoster(next) {
		return false
	}
	p.heartbeats.BeatNow(now)
	return true
}

// Change removes one acceptor and adds another. Either may be 0. It returns at once; Changing
// reports whether the change is under way. The leaving acceptor must keep running until it has
// ended. Among replicas it fails while the one that joins, or a majority of the new voters, lacks
// the state: call it again.
func (p *Proposer) Change(now Time, leaves, joins NodeID) error {
	if p.phase != leading {
		return p.election.NotLeading()
	}
	if err := p.change.Request(now, wire.Change{Out: leaves, In: joins}); err != nil {
		return err
	}
	p.heartbeats.BeatNow(now)
	return nil
}

// Changing reports whether this leader is about to change the membership, or a change has not ended
// yet.
func (p *Proposer) Changing() bool { return p.phase == leading && p.change.Busy() }

// Voting reports whether an acceptor votes as far as this leader knows: it answers with the right
// join epoch, and no change is under way.
func (p *Proposer) Voting(now Time, id NodeID) bool {
	k := p.group.Acceptor.Of(id)
	return p.phase == leading && p.change.Ended() && k >= 0 && p.group.Current[k] != 0 &&
		!p.acceptors.MissesEpoch(k, p.group.Current[k]) && p.heartbeats.Answers(now, k)
}

// Standing reports whether an acceptor was heard recently, and whether it lacks the join epoch that
// the membership gives it.
func (p *Proposer) Standing(now Time, id NodeID) (answers, lost bool) {
	k := p.group.Acceptor.Of(id)
	if k < 0 {
		return false, false
	}
	return p.heartbeats.Answers(now, k), p.acceptors.MissesEpoch(k, p.group.Current[k])
}

// Redundancy returns how many more machines may fail before the cluster stops, for lack of votes or
// of copies of the state, and the learners that lack the state. Only a leader knows these.
func (p *Proposer) Redundancy(now Time) (mayFail int, stateless NodeSet) {
	if p.phase != leading {
		return 0, 0
	}
	voting := p.heartbeats.Living(now)
	for k, id := range p.group.Acceptors {
		if p.window.Low() < p.group.Membership.From && p.group.Before[k] != 0 {
			voting = wire.With(voting, id,
				p.heartbeats.Answers(now, k) && !p.acceptors.MissesEpoch(k, p.group.Before[k]))
		}
	}
	stateless = p.learners.Stateless(&p.acceptors)
	return p.learners.MayFail(voting, stateless), stateless
}

// Members returns the latest membership that this proposer knows.
func (p *Proposer) Members() Membership { return p.group.Membership }
