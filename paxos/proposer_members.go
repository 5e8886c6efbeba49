package paxos

import (
	"fmt"

	"wirepaxos/paxos/internal/election"
	"wirepaxos/paxos/internal/outbox"
	"wirepaxos/paxos/internal/tracker"
	"wirepaxos/paxos/internal/wire"
)

// Membership changes. A leader makes them on an operator's request, and by itself to readmit an
// acceptor that has lost its promises. Only one runs at a time (M7).

// memberChange is the progress of a leader's membership change.
type memberChange struct {
	wanted Change   // an operator's request, with only Out and In set; zero: none
	at     Instance // above the instance in which the last change was proposed
	passed Time     // when the low watermark was seen to have reached From; 0: not yet
	ended  bool     // a quorum knows that low watermark

	roster   []byte   // the batch of a requested roster; nil: none
	rosterAt Instance // above every instance that may hold a roster
}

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
	p.change.wanted = Change{} // the request was based on the old membership
	p.followers.MembersChanged()
	p.acceptors.CountVoters(out)
	outbox.Emit(out, Event{Kind: EventMembers, Count: int(next.Epoch), Instance: next.From})
	if p.phase != following && !p.prepare(now, election.Reason{Cause: CauseMembers}, out) {
		p.resign(now, election.Reason{Cause: CauseMembers}, out) // no ballot round is reserved
	}
}

// tickMembers proposes the next change of the membership, if there is one and the last has ended.
func (p *Proposer) tickMembers(now Time, out *Outbox) {
	c := &p.change
	if !p.changeEnded(now) || c.at > p.window.Low() {
		return
	}
	next := c.wanted
	if next == (Change{}) {
		next = p.lostVoter(now)
	}
	if next == (Change{}) {
		next = p.newVoter(now)
	}
	if next == (Change{}) {
		p.tickRoster(now, out)
		return
	}
	next.Epoch = p.group.Membership.Epoch + 1
	if k := p.group.Acceptor.Of(next.In); next.In != 0 {
		next.Identity = p.acceptors.Of[k].Identity
	}
	var batch [wire.ValueHeaderSize + wire.ChangeSize]byte
	var data [wire.ChangeSize]byte
	wire.EncodeChange(&next, data[:])
	wire.PutValue(batch[:], 0, &Value{Data: data[:]})
	if p.proposeOwn(now, batch[:], out) {
		c.at, c.wanted = p.window.Next(), Change{}
		outbox.Emit(out, Event{Kind: EventChanging, Node: next.In, Count: int(next.Out)})
	}
}

// changeEnded reports whether a quorum knows a low watermark at which the last change is in force
// (M7).
func (p *Proposer) changeEnded(now Time) bool {
	c := &p.change
	switch {
	case c.ended:
	case p.window.Low() < p.group.Membership.From:
	case c.passed == 0:
		c.passed = now // later heartbeats carry that watermark
	default:
		c.ended = p.heartbeats.LastContact() > c.passed
	}
	return c.ended
}

// lostVoter returns a change that readmits a reachable acceptor which has lost its promises, if the
// others are a quorum without it. A replica must have caught up first.
func (p *Proposer) lostVoter(now Time) Change {
	for k, id := range p.cfg.Members.Acceptors {
		c := Change{Out: id, In: id}
		if p.acceptors.LostVote(k) && p.answers(now, k) && p.acceptors.Of[k].Identity != 0 &&
			p.living(now).Len() >= p.group.QuorumNow && p.awaited(now, c) == 0 {
			return c
		}
	}
	return Change{}
}

// awaited returns a replica that must catch up before a change, or 0.
func (p *Proposer) awaited(now Time, c Change) NodeID {
	return p.learners.Awaited(&p.acceptors, c, p.living(now)|wire.SetOf(c.In))
}

// answers reports whether acceptor k was heard recently.
func (p *Proposer) answers(now Time, k int) bool {
	v := &p.acceptors.Of[k]
	return v.Incarnation != 0 &&
		now-p.election.Idle.SilentSince(v.Heard) < p.group.Timeout(p.cfg.Members.Acceptors[k])
}

// living returns the acceptors of the latest membership that can vote and were heard recently.
func (p *Proposer) living(now Time) (s NodeSet) {
	for k, id := range p.cfg.Members.Acceptors {
		if p.group.Current[k] != 0 && !p.acceptors.LostVote(k) && p.answers(now, k) {
			s |= wire.SetOf(id)
		}
	}
	return s
}

// Change removes one acceptor and adds another. Either may be 0. It returns at once; Changing
// reports whether the change is under way. The leaving acceptor must keep running until it has
// ended. Among replicas it fails while the one that joins, or a majority of the new voters, lacks
// the state: call it again.
func (p *Proposer) Change(now Time, leaves, joins NodeID) error {
	acceptors := p.cfg.Members.Acceptors
	size, living := p.group.Membership.Size(), (p.living(now) &^ wire.SetOf(leaves)).Len()
	if leaves != 0 {
		size--
	}
	if joins != 0 {
		size, living = size+1, living+1
	}
	k := p.group.Acceptor.Of(joins)
	switch {
	case p.phase != leading:
		return p.election.NotLeading()
	case p.Changing():
		return fmt.Errorf("a change of the acceptors is under way: wait until it has ended")
	case leaves != 0 && !p.group.Membership.Has(leaves):
		return fmt.Errorf("node %d is no acceptor that votes", leaves)
	case joins != 0 && k < 0:
		return fmt.Errorf("node %d is no acceptor of the cluster file: choose from %v, or add it to "+
			"the file of all machines", joins, acceptors)
	case joins != 0 && p.answers(now, k) && p.acceptors.Of[k].Identity == 0:
		return fmt.Errorf("acceptor %d may not vote: `wirepaxos status` of its process says why",
			joins)
	case joins != 0 && p.group.Membership.Has(joins) &&
		(joins != leaves || !p.acceptors.LostVote(k)):
		return fmt.Errorf("acceptor %d votes already", joins)
	case joins != 0 && !p.answers(now, k):
		return fmt.Errorf("acceptor %d does not answer: start it first", joins)
	case size == 0 || size > MaxAcceptors:
		return fmt.Errorf("that would leave %d acceptors: want 1 to %d", size, MaxAcceptors)
	case living < wire.Quorum(size):
		return fmt.Errorf("of the %d acceptors after this change only %d would answer, and it takes "+
			"%d: start the others first", size, living, wire.Quorum(size))
	}
	c := Change{Out: leaves, In: joins}
	if id := p.awaited(now, c); id != 0 {
		return tracker.CatchingUp{Node: id}
	}
	p.change.wanted = c
	p.heartbeats.BeatNow(now)
	return nil
}

// Changing reports whether this leader is about to change the membership, or a change has not ended
// yet.
func (p *Proposer) Changing() bool {
	return p.phase == leading && (p.change.wanted != (Change{}) || p.change.at > p.window.Low() ||
		!p.change.ended || p.changesRoster())
}

// Voting reports whether an acceptor votes as far as this leader knows: it answers with the right
// join epoch, and no change is under way.
func (p *Proposer) Voting(now Time, id NodeID) bool {
	k := p.group.Acceptor.Of(id)
	return p.phase == leading && p.change.ended && k >= 0 && p.group.Current[k] != 0 &&
		!p.acceptors.MissesEpoch(k, p.group.Current[k]) && p.answers(now, k)
}

// Standing reports whether an acceptor was heard recently, and whether it lacks the join epoch that
// the membership gives it.
func (p *Proposer) Standing(now Time, id NodeID) (answers, lost bool) {
	k := p.group.Acceptor.Of(id)
	return k >= 0 && p.answers(now, k), k >= 0 && p.acceptors.MissesEpoch(k, p.group.Current[k])
}

// Redundancy returns how many more machines may fail before the cluster stops, for lack of votes or
// of copies of the state, and the learners that lack the state. Only a leader knows these.
func (p *Proposer) Redundancy(now Time) (mayFail int, stateless NodeSet) {
	if p.phase != leading {
		return 0, 0
	}
	voting := p.living(now)
	for k, id := range p.cfg.Members.Acceptors {
		if p.window.Low() < p.group.Membership.From && p.group.Before[k] != 0 {
			voting = wire.With(voting, id,
				p.answers(now, k) && !p.acceptors.MissesEpoch(k, p.group.Before[k]))
		}
	}
	stateless = p.learners.Stateless(&p.acceptors)
	return p.learners.MayFail(voting, stateless), stateless
}

// Members returns the latest membership that this proposer knows.
func (p *Proposer) Members() Membership { return p.group.Membership }
