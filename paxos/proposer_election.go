package paxos

import (
	"fmt"

	"wirepaxos/paxos/internal/core/election"
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// Leadership: when a follower campaigns, what a leader sends to stay in office, and when it steps
// down. Package election holds the state and the timers.

// onPreVoteAnswer handles a pre-vote answer. An acceptor without a vote sends Refused instead.
func (p *Proposer) onPreVoteAnswer(now Time, m *Message, out *Outbox) {
	k := p.group.Acceptor.Of(m.From)
	if k < 0 || p.phase != following || !p.election.Awaits(now, m) {
		return
	}
	p.note(now, k, m, out)
	if !p.election.TakeAnswer(now, k, m) {
		return
	}
	switch result, why := p.election.Decide(now, out); result {
	case election.PreVoteWon:
		p.prepare(now, why, out)
	case election.PreVoteLost:
		p.Counters.Undisturbed++
	}
}

// SetLearner names the learner of this proposer's node, which runs on the same loop. While that
// may lack the state or is no copy of it, the proposer leaves elections to others (C4).
func (p *Proposer) SetLearner(l *Learner) {
	p.learner = l
	p.change.Follow(l)
	p.election.YieldWhile(func() bool {
		return l.Behind() || !l.register.KnowsLow() || l.register.IsAway()
	})
}

// onHeartbeat follows the sender if its ballot is higher than this proposer's.
func (p *Proposer) onHeartbeat(now Time, m *Message, out *Outbox) {
	b := m.Ballot
	if p.group.Proposer.Of(m.From) < 0 || b.Proposer() != m.From || m.From == p.cfg.ID {
		return
	}
	belowOwn := p.phase != following && b < p.window.Ballot()
	if b < p.election.Highest || belowOwn {
		return
	}
	if p.phase != following {
		p.preempted(now, b, out)
	}
	p.election.HearLeader(now, m, out)
	p.acceptors.HearLeader()
	p.run.Hear(m.Flags)
	p.recovery.Doubt.Missing = 0 // that proposer has found its quorum
	p.recovery.Witness.SeeLeader(&p.group, now, b, m.High, m.Flags&wire.FlagTail == 0)
	p.setLow(p.lowIn(m))
}

// activity returns a number that changes when something is proposed or trimmed, and whether work is
// outstanding.
func (p *Proposer) activity() (mark Instance, busy bool) {
	busy = p.window.Unchosen() > 0 || !p.clock.Confirmed || p.heartbeats.Handover.To != 0
	return p.window.Next() + p.window.Low(), busy
}

// sendHeartbeats tells followers that the leader is alive, and learners where the log ends.
// Acceptors answer. A node with several roles gets one message.
func (p *Proposer) sendHeartbeats(now Time, out *Outbox) {
	w := &p.window
	mark, busy := p.activity()
	p.heartbeats.Schedule(now, mark, busy)
	flags := p.heartbeats.AnnouncePause(now, p.isIdle(now)) | p.recovery.RestartFlag()
	flags |= p.run.Flag()
	p.recovery.Witness.SeeLeader(&p.group, now, w.Ballot(), w.Next(), true)
	var told NodeSet
	for _, role := range [...][]NodeID{p.group.Proposers, p.learners.Leases.Live(),
		p.group.Acceptors} {
		for _, id := range role {
			self := id == p.cfg.ID && p.group.Learner.Of(id) < 0 && p.group.Acceptor.Of(id) < 0
			if told.Has(id) || self {
				continue
			}
			told |= wire.SetOf(id)
			if !p.heartbeats.TakeTurn(now, id) {
				continue
			}
			if p.group.Proposer.Of(id) >= 0 || p.group.Acceptor.Of(id) >= 0 { // not learners
				outbox.SendMembers(&p.group.Membership, id, out)
			}
			m := out.Send(wire.KindHeartbeat, id)
			m.Ballot = w.Ballot()
			m.Low = w.Low()
			m.High = w.Next()
			m.Sent = now
			m.Epoch = p.group.Membership.Epoch
			m.Age, m.Flags = now+p.clock.Ahead, flags
			if p.followers.Lagging.Has(id) || now < p.gaps[id].vouchUntil { // it gets no votes
				m.Flags, m.High = flags|wire.FlagTail, p.recovery.ChosenByBallot()
			}
		}
	}
	if !p.heartbeats.TickHandover(now, w.Ballot(), out) {
		p.Counters.HandoversFailed++
	}
}

// onHeard handles an acceptor's answer to a heartbeat. However late it is read, it proves only that
// the acceptor heard this leader after the heartbeat was sent.
func (p *Proposer) onHeard(now Time, m *Message, out *Outbox) {
	k := p.group.Acceptor.Of(m.From)
	if k < 0 || p.phase != leading || m.Ballot != p.window.Ballot() || m.Sent > now ||
		!p.acceptors.Ledger.Admit(k, m, &p.Counters.Reborn) {
		return
	}
	if m.Flags&wire.FlagWake != 0 {
		p.heartbeats.Wake(now, true)
		return
	}
	p.acceptors.Identify(k, m)
	p.note(now, k, m, out)
	p.heartbeats.Ack(now, k, m, p.wasStalled())
	p.keepsClock(k, m)
	p.heartbeats.TryPause(now)
}

// stillLeads reports whether the leader stays in office. It resigns if the quorum check fails,
// since another leader may have been elected, or if none of its proposals is chosen.
func (p *Proposer) stillLeads(now Time, out *Outbox) bool {
	if !p.heartbeats.CheckQuorum(now) {
		why := election.Reason{Cause: outbox.CauseCutOff, Lasted: now - p.heartbeats.LastContact()}
		if p.wasStalled() {
			why = election.Reason{Cause: outbox.CauseAway, Lasted: p.gap}
		}
		p.resign(now, why, out)
		return false
	}
	// Long enough to retransmit a refused Accept and get another refusal.
	timeout := max(stuckTimeouts*max(p.cfg.LeaderTimeout, p.group.RetryTimeout()),
		2*p.window.Pacer.Timeout(p.cfg.Retry))
	// A recovery that waits for values has a timeout of its own.
	excused := p.window.Unchosen() == 0 || p.recovery.Fetches > 0
	lasted := p.heartbeats.StuckFor(now, p.Counters.Chosen+uint64(p.window.Chosen()), excused)
	// The unheard learners may just be down, so each such resignation doubles the next wait.
	cutOff := p.learners.CutOffFor(now, p.heartbeats.Answering(now))
	if cutOff > timeout<<p.cutOffs {
		lasted = cutOff
		p.cutOffs = min(p.cutOffs+1, maxCutOffs)
	}
	if lasted > timeout && len(p.group.Proposers) > 1 {
		p.resign(now, election.Reason{Cause: outbox.CauseStuck, Lasted: lasted}, out)
		p.election.PreVoteAt(now + 2*p.election.RandomTimeout()) // a rival may have a better path
		return false
	}
	return true
}

// tickBottleneck hands over if this leader's links are narrow, and the others are a quorum without
// it. Otherwise every leader would wait for the same links.
func (p *Proposer) tickBottleneck(now Time, out *Outbox) {
	if s := p.window.Proposed(p.window.Chosen()); s != nil {
		p.bottleneck.NoteUnchosen(now, now-s.ProposedAt(), p.followers.Budget <= 0)
	}
	p.bottleneck.Tick(now)
	if !p.bottleneck.ShouldGiveWay(now) || p.HandoverTo() != 0 {
		return
	}
	var asker NodeID
	if p.election.Why.Cause == outbox.CauseAsked {
		asker = p.election.Why.Node
	}
	to := p.bottleneck.Successor(now, asker, func(except NodeSet) NodeID {
		return p.Successor(now, wire.SetOf(p.cfg.ID), except)
	})
	if to != 0 {
		outbox.Emit(out, Event{Kind: EventGivesWay, Node: to, Ballot: p.window.Ballot()})
		p.heartbeats.BeginHandover(now, to)
	}
}

// resign steps down without having seen a higher ballot. The proposer may lead again after a
// pre-vote.
func (p *Proposer) resign(now Time, why election.Reason, out *Outbox) {
	outbox.Emit(out, Event{Kind: EventResigned, Ballot: p.window.Ballot(),
		Leadership: Leadership{Cause: why.Cause, Node: why.Node, For: why.Lasted}})
	p.Counters.Resigned++
	p.stop(now, 0, why, out)
	p.election.PreVoteAt(now)
	if why.Cause == outbox.CauseAway {
		p.election.PreVoteAt(now + election.GraceBeats*p.cfg.Heartbeat)
	}
}

// stuckTimeouts is how many leader timeouts a leader survives while nothing is chosen. That happens
// when Accepts or votes are lost but heartbeats are not, for example in an MTU black hole.
const stuckTimeouts = 8

// maxCutOffs limits Proposer.cutOffs.
const maxCutOffs = 6

// onPreempted ends this proposer's phase: an acceptor promised a higher ballot.
func (p *Proposer) onPreempted(now Time, m *Message, out *Outbox) {
	if p.group.Acceptor.Of(m.From) < 0 {
		return
	}
	p.election.Observe(m.Promised)
	if p.phase != following && m.Ballot == p.window.Ballot() && m.Promised >= p.window.Ballot() {
		p.preempted(now, m.Promised, out)
	}
}

// preempted steps down for the higher ballot b. Its owner will probably lead, so clients are
// redirected there. A wrong guess costs them one more redirect.
func (p *Proposer) preempted(now Time, b Ballot, out *Outbox) {
	p.Counters.Preempted++
	wasPreparing := p.phase == preparing
	if p.phase == leading {
		outbox.Emit(out, Event{Kind: EventPreempted, Ballot: p.window.Ballot(), Other: b})
	}
	why := election.Reason{Cause: outbox.CausePreempted, Node: b.Proposer()}
	if p.heartbeats.Handover.To == b.Proposer() {
		why.Cause = outbox.CauseHandedOver
		p.Counters.HandedOver++
	}
	likelyLeader := b.Proposer()
	if p.group.Proposer.Of(likelyLeader) < 0 || likelyLeader == p.cfg.ID {
		likelyLeader = 0
	}
	p.stop(now, likelyLeader, why, out)
	// Acceptors hear from a distant rival again only after its round trip.
	rivalTime := 2 * group.FarPTO(p.cfg.Links, likelyLeader)
	p.election.PreVoteAt(now + max(p.election.RandomTimeout(), rivalTime))
	if wasPreparing {
		p.election.BackOff(now)
	}
}

// stop makes the proposer a follower.
func (p *Proposer) stop(now Time, likelyLeader NodeID, why election.Reason, out *Outbox) {
	p.phase = following
	p.change.Cancel()
	p.heartbeats.CancelHandover()
	p.election.StepDown(now, p.window.Ballot(), likelyLeader, why)
	p.refuseQueued(out)
	p.window.DropValues()
}

// isIdle reports whether this leader has nothing to do, and nobody needs its heartbeats.
func (p *Proposer) isIdle(now Time) bool {
	if !p.heartbeats.IsQuiet(p.activity()) || !p.clients.queue.Empty() || p.Changing() ||
		p.change.Leaving() != 0 {
		return false
	}
	for _, id := range p.learners.Leases.Live() {
		e := &p.learners.Leases.Of[id]
		if e.Lagging || e.Delivered < p.window.Next() {
			return false
		}
	}
	answering := 0
	for k, id := range p.group.Acceptors {
		if p.group.Current[k] == 0 || !p.heartbeats.Answers(now, k) {
			continue // a voter that returns wakes the leader
		}
		if !p.Voting(now, id) {
			return false
		}
		answering++
	}
	return answering >= p.group.QuorumNow
}

// Wake makes an idle leader resume heartbeats, and puts off their next pause. It reports whether
// the leader has been awake for long enough to know which acceptors answer.
func (p *Proposer) Wake(now Time) bool {
	p.heartbeats.Wake(now, p.phase == leading)
	return p.election.Idle.Agreed == 0 || now-p.election.Idle.Until >= p.LeaderTimeout()
}

// Handover transfers leadership from this proposer, which must lead, to another. HandoverTo reports
// when the transfer is over, and Leadership how it ended.
func (p *Proposer) Handover(now Time, to NodeID) error {
	switch {
	case p.phase != leading:
		return p.election.NotLeading()
	case p.group.Proposer.Of(to) < 0:
		return fmt.Errorf("node %d is no proposer: choose from proposers %v", to,
			p.group.Proposers)
	case to == p.cfg.ID:
		return fmt.Errorf("node %d leads already", to)
	case p.heartbeats.Handover.To != 0:
		return fmt.Errorf("a handover to node %d is under way: wait until it is over",
			p.heartbeats.Handover.To)
	}
	p.heartbeats.BeginHandover(now, to)
	return nil
}

// Successor returns the best target for a handover before the nodes in leaving shut down, ignoring
// those in tried. It prefers the node whose learner has delivered most. It returns 0 if no proposer
// is suitable, or if no quorum would remain.
func (p *Proposer) Successor(now Time, leaving, tried NodeSet) (best NodeID) {
	if (p.heartbeats.Living(now) &^ leaving).Len() < p.group.QuorumNow {
		return 0
	}
	tried |= p.change.Leaving()
	for _, id := range p.group.Proposers {
		k, lease := p.group.Acceptor.Of(id), &p.learners.Leases.Of[id]
		silent := k >= 0 && !p.heartbeats.Answers(now, k)
		behind := p.group.Learner.Of(id) >= 0 && (!lease.Live || lease.Evicted || lease.Lagging)
		if !(leaving | tried).Has(id) && !silent && !behind &&
			(best == 0 || lease.Delivered > p.learners.Leases.Of[best].Delivered) {
			best = id
		}
	}
	return best
}

// HandoverTo returns the node that is asked to take over; 0: no handover is under way.
func (p *Proposer) HandoverTo() NodeID { return p.heartbeats.Handover.To }

// onHandover starts phase 1 without a pre-vote. It ignores a request unless sender and ballot are
// those of the leader that this proposer follows.
func (p *Proposer) onHandover(now Time, m *Message, out *Outbox) {
	if p.phase != following || p.election.Leader != m.From || p.election.Highest != m.Ballot {
		repeated := m.Ballot == p.handed && m.Ballot.Proposer() == m.From
		if !repeated {
			p.Counters.HandoversIgnored++
		}
		return
	}
	if p.election.HaveRounds(out) &&
		p.prepare(now, election.Reason{Cause: outbox.CauseAsked, Node: m.From}, out) {
		p.handed = m.Ballot
	}
}
