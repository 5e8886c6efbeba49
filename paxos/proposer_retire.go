package paxos

import "wirepaxos/paxos/internal/core/wire"

// The end of a membership. From wire.LevelEmptyTail on, the instances between a change and
// Membership.From are empty, whatever was accepted there (M8). So a learner reaches From without
// votes, and the proposer of its node can then do without the old voters (M9).

// retireOldVoters stops counting the old voters of a change that is slow to end, if this node's
// learner has delivered all their instances (M9). The old voters get half a leader timeout first:
// with their votes, a learner that lags needs no other learner to catch up.
func (p *Proposer) retireOldVoters(now Time) {
	g, l := &p.group, p.learner
	if l == nil || !g.NeedsOld(p.window.Low()) || now-p.recovery.Began() < p.cfg.LeaderTimeout/2 {
		return
	}
	if l.window.Next() < g.Membership.From || l.Forked() {
		return
	}
	// The new voters may not have heard the leader of the log's last timestamp (T7).
	if l.time.Ballot > p.window.Ballot() {
		p.election.Observe(l.time.Ballot)
		return
	}
	if p.phase == preparing {
		p.clock.Inherit(now, &l.time)
	}
	g.OldRetired = true
}

// holdsValues reports whether client values wait, since their instances might stay empty (M8).
func (p *Proposer) holdsValues() bool {
	if p.levels.InForce.Library < wire.LevelEmptyTail {
		return false
	}
	return p.window.Next() < p.group.Membership.From || p.change.IsProposed()
}

// votedBelow returns the part of a learner's watermark that votes account for (L4). The instances
// that a change leaves empty need none.
func (p *Proposer) votedBelow(hi *Message) Instance {
	from := p.group.Membership.From
	if hi.Instance > from || wire.LevelInForce(hi).Library < wire.LevelEmptyTail {
		return hi.Instance
	}
	if p.cfg.Distance == 0 || p.cfg.Distance > from {
		return 0
	}
	return min(hi.Instance, from-p.cfg.Distance+1)
}

// referToPeers tells a learner to catch up from another one if its gap is in an instance of retired
// voters, and reports whether it has. A learner that cannot install a snapshot needs their votes.
func (p *Proposer) referToPeers(gap *Message, out *Outbox) bool {
	open := p.group.Open(gap.Instance)
	if open == gap.Instance || !p.learners.Copies.TakesSnapshots(gap.From) {
		return false
	}
	ok := out.Send(wire.KindOK, gap.From)
	ok.Low = open
	ok.High = p.window.Next()
	return true
}
