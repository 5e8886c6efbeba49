package paxos

import (
	"fmt"

	"wirepaxos/paxos/internal/core/election"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/window"
)

// Leading returns this proposer's ballot, and reports whether it believes that it leads. That is
// not enough for a linearizable read.
func (p *Proposer) Leading() (Ballot, bool) { return p.window.Ballot(), p.phase == leading }

// HasLeader reports whether this proposer leads, or has heard a leader within some time.
func (p *Proposer) HasLeader(now, within Time) bool {
	heard := p.election.Highest != 0 && now-p.election.HeardAt < within
	return p.phase == leading || heard
}

// Took returns the histogram of commit latency: from an instance's proposal until it was chosen.
func (p *Proposer) Took() *window.Times { return &p.window.Took }

// Low returns the low watermark.
func (p *Proposer) Low() Instance { return p.window.Low() }

// ChosenBelow returns the first instance that is not known to be chosen.
func (p *Proposer) ChosenBelow() Instance { return p.window.Chosen() }

// Next returns the next instance to propose in.
func (p *Proposer) Next() Instance { return p.window.Next() }

// Stopped reports whether so many acceptors have lost their promises that no quorum is left.
func (p *Proposer) Stopped() bool { return p.acceptors.Stopped() }

// Leader returns the node that leads as far as this proposer knows; 0: unknown.
func (p *Proposer) Leader() NodeID { return p.election.Leader }

// Leadership returns who leads as far as this proposer knows, since when, and why.
func (p *Proposer) Leadership() Leadership { return p.election.History.Last() }

// ChangesBy returns how often a cause, below AllCauses, changed the leadership.
func (p *Proposer) ChangesBy(c Cause) uint64 { return p.election.History.Causes[c] }

// LeadershipChanges returns the last changes, the oldest first.
func (p *Proposer) LeadershipChanges() []Leadership { return p.election.Changes() }

// LeaderTimeout returns the effective leader timeout: the configured one, or three probe timeouts
// of the path to the leader or to a quorum if that is longer.
func (p *Proposer) LeaderTimeout() Time { return p.election.LeaderTimeout() }

// LacksLearners returns how many more learners this leader needs before it can trim. Without them
// it continues until its window is full.
func (p *Proposer) LacksLearners() int {
	if p.phase != leading {
		return 0
	}
	return p.learners.Shortfall()
}

// Slow returns the learner that holds this leader back, and how many instances it is behind; node
// 0: none does.
func (p *Proposer) Slow() (node NodeID, behind Instance) {
	if p.phase != leading || p.learners.Slow.Node == 0 {
		return 0, 0
	}
	return p.learners.Slow.Node, p.learners.Slow.By
}

// NarrowLink returns the node at the other end of the link that completes this leader's quorums, if
// values have been waiting for that link for seconds. Otherwise it returns 0.
func (p *Proposer) NarrowLink(now Time) NodeID {
	if p.phase != leading {
		return 0
	}
	return p.bottleneck.Link(now)
}

// WasLetGo reports whether a learner was evicted and has not caught up yet.
func (p *Proposer) WasLetGo(id NodeID) bool {
	return p.phase == leading && id < MaxNodes && p.learners.Leases.Of[id].Evicted
}

// Progress returns the delivered watermark that a node has reported to this leader, and the highest
// of any learner. Both are 0 unless this proposer leads and the node has a learner.
func (p *Proposer) Progress(id NodeID) (reported, highest Instance) {
	if p.phase != leading || p.group.Learner.Of(id) < 0 {
		return 0, 0
	}
	leases := &p.learners.Leases
	for _, learner := range leases.Live() {
		highest = max(highest, leases.Of[learner].Delivered)
	}
	return leases.Of[id].Delivered, highest
}

// FewHolders returns how many learners of a leader's cluster run the application, if they are too
// few to keep its state on two disks although the cluster file names enough learners. Else it is 0.
func (p *Proposer) FewHolders() int {
	if p.phase != leading {
		return 0
	}
	return p.learners.Copies.FewHolders()
}

// LevelLags returns the learners that keep a leader from raising the feature level.
func (p *Proposer) LevelLags(now Time) (list []NodeID) {
	if p.phase != leading {
		return nil
	}
	return p.levels.Laggards(now)
}

// Level returns the feature level in force, as far as this proposer knows.
func (p *Proposer) Level() Level { return p.levels.InForce }

// Fragments counts the fragments of submitted values and of those fetched after phase 1.
func (p *Proposer) Fragments() (submitted, fetched FragmentCounters) {
	return p.clients.submits.Counters, p.recovery.Stored.Counters
}

// restlessTimeouts defines flapping: a full history of changes within this many leader timeouts.
const restlessTimeouts = 4 * election.LeadershipChanges

// Trouble returns a health warning if there has been no leader for a while, or if leadership is
// flapping. The text says what to do. It is "" if all is well.
func (p *Proposer) Trouble(now Time) string {
	all := p.group.Membership.Size()
	last := p.election.History.Last()
	span := p.election.History.Span(now)
	switch {
	case p.recovery.Doubt.Missing != 0:
		return fmt.Sprintf("proposer %d %s", p.cfg.ID, p.recovery.Doubt.Warning())
	case p.phase == preparing && p.recovery.Restart.Missing != 0:
		return fmt.Sprintf("proposer %d %s", p.cfg.ID, p.recovery.Restart.Warning(now))
	case span < restlessTimeouts*p.LeaderTimeout():
		return fmt.Sprintf(
			"proposer %d saw leadership change %d times within %d ms: leader_timeout is short for machines "+
				"that keep loops from running, or frames are lost; write a longer one, or give each loop a core of its own",
			p.cfg.ID, election.LeadershipChanges, span/1e6)
	case last.Leader != 0 || now-last.Since < p.LeaderTimeout():
		return ""
	case p.recovery.Furthest.Missing != 0:
		return fmt.Sprintf("proposer %d does not lead: %s", p.cfg.ID,
			outbox.ForgottenText(p.recovery.Furthest.Learner, p.recovery.Furthest.Missing))
	case p.Stopped():
		return fmt.Sprintf("proposer %d: the cluster has stopped: no majority of its %d "+
			"acceptors can vote. `wirepaxos status` of each says why; if they have lost their "+
			"state, see \"A lost quorum\" in the runbook", p.cfg.ID, all)
	case p.election.NeedsRounds():
		return fmt.Sprintf("proposer %d waits for rounds to be reserved in the state directory, "+
			"and cannot lead until then: check that disk if this lasts", p.cfg.ID)
	case p.phase == preparing:
		return fmt.Sprintf(
			"proposer %d tries to lead by ballot %v: %d of %d acceptors have promised, it takes %d",
			p.cfg.ID, p.window.Ballot(), p.recovery.Promised(&p.group.Current), all,
			p.group.QuorumNow)
	case p.election.InPreVote():
		answered, silent, _ := p.election.Tally(now)
		return fmt.Sprintf(
			"proposer %d hears no leader and asks the acceptors: %d of %d answer, %d of those hear none; an election takes %d",
			p.cfg.ID, answered, all, silent, p.group.QuorumNow)
	}
	return ""
}
