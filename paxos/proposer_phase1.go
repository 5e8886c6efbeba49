package paxos

import (
	"wirepaxos/paxos/internal/core/election"
	"wirepaxos/paxos/internal/core/outbox"
)

// Phase 1 and recovery: the proposer collects the promises of a quorum, then proposes the reported
// values again. proposer_election.go decides when to start.

// prepare begins phase 1. It returns false if no ballot round is reserved.
func (p *Proposer) prepare(now Time, why election.Reason, out *Outbox) bool {
	b, ok := p.election.Campaign(now, why, out)
	if !ok {
		return false
	}
	p.phase = preparing
	p.giveUp = now + p.election.Phase1Timeout()
	p.nextScan = now + p.cfg.Retry
	p.Counters.Prepares++
	p.recovery.Witness.EndBallot(p.window.Ballot(), p.window.Next())
	p.window.Restart(b)
	p.group.OldRetired = false
	p.clients.dedup.ForgetProposed()
	p.clock.Restart()
	p.recovery.Start(now, out)
	return true
}

func (p *Proposer) tickPreparing(now Time, out *Outbox) {
	if now < p.nextScan {
		return
	}
	p.retireOldVoters(now)
	p.tryLead(now, out)
	if p.phase != preparing {
		return
	}
	if now >= p.giveUp {
		why := election.Reason{Cause: outbox.CauseUnanswered, Lasted: p.election.Phase1Timeout()}
		p.stop(now, 0, why, out)
		p.election.NoteTimeout(now)
		return
	}
	p.nextScan = now + p.cfg.Retry
	p.recovery.RetryPrepares(now, out)
}

// onPromise handles a page of an acceptor's promise.
func (p *Proposer) onPromise(now Time, m *Message, out *Outbox) {
	k := p.group.Acceptor.Of(m.From)
	if k < 0 || p.phase != preparing || m.Ballot != p.window.Ballot() ||
		m.Epoch > p.group.Membership.Epoch { // ignore it until its membership is known (M3)
		return
	}
	if !p.acceptors.Ledger.Admit(k, m, &p.Counters.Reborn) {
		return
	}
	p.note(now, k, m, out)
	p.clock.Report(now, m)
	p.recovery.Restart.Note(m)
	advanced, complete, valid := p.recovery.TakePage(now, k, m, out)
	if !valid {
		p.Counters.Unpromised++
	}
	if advanced {
		p.giveUp = now + p.election.Phase1Timeout()
	}
	if complete {
		p.tryLead(now, out)
		if p.phase == preparing {
			p.recovery.AwaitSlowDisks(out)
		}
	} else if advanced { // a voter that came in time may finish a long promise
		p.recovery.Restart.Extend(p.giveUp)
	}
}

// tryLead ends phase 1 once every promise page of a quorum has arrived. After a restart of all it
// first waits for the other voters.
func (p *Proposer) tryLead(now Time, out *Outbox) {
	if !p.recovery.HasQuorum() {
		return
	}
	if p.recovery.AwaitsVoters(now) {
		p.giveUp = now + p.election.Phase1Timeout()
		if p.recovery.YieldsTurn(now) {
			p.stop(now, 0, election.Reason{Cause: outbox.CauseUnanswered,
				Lasted: p.election.Phase1Timeout()}, out)
			p.election.PreVoteAt(now + 2*p.election.RandomTimeout())
		}
		return
	}
	if !p.recovery.Remembers(out) {
		why := election.Reason{Cause: outbox.CauseForgotten, Node: p.recovery.Furthest.Learner}
		p.stop(now, 0, why, out)
		p.election.PreVoteAt(now + p.election.RandomTimeout())
		return
	}
	p.phase = leading
	p.nextScan = now + p.cfg.Retry/2
	p.giveUp = now + p.group.RecoveryTimeout()
	p.raisedAt = 0
	p.clock.Begin(now)
	p.election.Lead(now, p.window.Ballot())
	p.heartbeats.Lead(now)
	p.recovery.Lead(p.skippable())
	p.change.Lead()
	p.followers.Lead()
	p.bottleneck.Lead(now)
	p.learners.Lead(now)
	p.levels.Lead(now)
	p.run.Lead(p.window.Ballot())
	outbox.Emit(out, Event{Kind: EventLeading, Ballot: p.window.Ballot(),
		Instance: p.window.Next()})
}

// skippable returns the instance below which a new leader defers recovery. If a lagging learner
// holds the low watermark back, that is the watermark of the leader's own learner: sending
// everything again might block new values for minutes.
func (p *Proposer) skippable() Instance {
	for _, id := range p.learners.Leases.Live() {
		e := &p.learners.Leases.Of[id]
		if e.Lagging && !p.learners.Copies.Excused.Has(id) &&
			p.window.Low() >= p.group.Membership.From && p.election.Why.Cause != outbox.CauseGap {
			return max(p.window.Low(),
				min(p.learners.Leases.Of[p.cfg.ID].Delivered, p.recovery.Reported))
		}
	}
	return p.window.Low()
}

// recoverMore fetches reported values and fills holes with no-ops, a bounded number at a time. New
// values wait: learners could not deliver them yet, and they might take the space that a reported
// value needs.
func (p *Proposer) recoverMore(now Time, out *Outbox) {
	for p.recovery.HasMore() && p.followers.Budget > 0 && len(out.Now) < cap(out.Now)/2 {
		if s := p.window.Reported(p.recovery.Next); s != nil {
			p.recovery.BeginFetch(now, s, out)
		} else if !p.propose(now, p.recovery.Next, p.run.Batch(), out) {
			return
		} else {
			p.Counters.Noops++
		}
		p.recovery.Advance()
	}
}

// onStored proposes a fetched value at the current ballot, if it is the one that was reported.
func (p *Proposer) onStored(now Time, m *Message, out *Outbox) {
	if p.group.Acceptor.Of(m.From) < 0 || p.phase != leading {
		return
	}
	value, ok := p.recovery.TakeValue(now, m)
	if ok && p.propose(now, m.Instance, value, out) {
		p.recovery.EndFetch(value)
		p.Counters.Fetched++
		p.giveUp = now + p.group.RecoveryTimeout()
	}
}
