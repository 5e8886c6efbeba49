package client

import (
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

const rigLeaderTimeout = 10 * rigRetry

// leaderless returns a rig with a lone value for proposerA.
func leaderless(t *testing.T, proposers ...paxos.NodeID) *rig {
	r := newRig(t, func(c *Config) {
		c.Proposers = proposers
		c.LeaderTimeout = rigLeaderTimeout
	})
	r.step("lone")
	return r
}

// refuseUntil lets each proposer but the leader answer "no leader" at once. The learners live, and
// name nobody. It reports whether the leader gets a value within some time.
func (r *rig) refuseUntil(leader paxos.NodeID, within paxos.Time) bool {
	for end := r.now + within; r.now < end; r.now += 250e3 {
		for _, m := range r.sent(wire.KindSubmit) {
			switch {
			case len(m.Data) == 0: // it only wakes a follower
			case m.To == leader:
				return true
			default:
				r.busy(m.To, wire.ReasonNoLeader, 0)
			}
		}
		for _, m := range r.sent(wire.KindHi) {
			r.ok(m.To)
		}
		r.step()
	}
	return false
}

// Proposers that are cut off from the leader refuse a lone value so often that no retry expires.
func TestLoneValueLeavesProposersWithoutALeader(t *testing.T) {
	const leader = 3
	r := leaderless(t, proposerA, proposerB, leader)
	if !r.refuseUntil(leader, 8*rigLeaderTimeout) {
		t.Errorf("the client stays with proposer %d and learner %d", r.c.Proposer(), r.c.Learner())
	}
}

// An election takes up to one and a half leader timeouts. The learner in use names the winner
// at once, and another one might be the dead leader's.
func TestClientStaysDuringAnElection(t *testing.T) {
	r := leaderless(t, proposerA, proposerB)
	r.refuseUntil(0, rigLeaderTimeout*7/4)
	if n := r.c.Counters; n.Redirects+n.Switches != 0 {
		t.Errorf("it has changed its proposer %d times, and its learner %d times", n.Redirects,
			n.Switches)
	}
}

// While no leader can be elected, each node that the client tries gets the time of an election.
func TestClientWithoutALeaderMovesSlowly(t *testing.T) {
	r := leaderless(t, proposerA, proposerB)
	r.refuseUntil(0, 20*rigLeaderTimeout)
	if n := r.c.Counters; n.Redirects+n.Switches > 10 {
		t.Errorf("it has changed its proposer %d times, and its learner %d times", n.Redirects,
			n.Switches)
	}
}
