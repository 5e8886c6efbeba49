package group

import (
	"slices"

	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/wire"
)

// Configured times are lower bounds: on a far or congested path they follow the measured round
// trip. On a LAN every function here returns the configured time. PROTOCOL.md, "Timers".

// PTOsPerTimeout is the minimum leader timeout, in probe timeouts.
const PTOsPerTimeout = 3

// FarPTO returns the probe timeout of the link to a node. It is 0 if the RTT is under 1 ms or not
// measured, or if the node is unresponsive.
func FarPTO(links *link.Table, id wire.NodeID) wire.Time { return links.Of(uint16(id)).FarPTO() }

// PTOs returns the probe timeouts of the acceptor that completes a quorum, and of the farthest one.
// It leaves out acceptors that are silent or have no vote.
func (s *Voters) PTOs(links *link.Table, acceptors []wire.NodeID) (quorum, farthest wire.Time) {
	var all [wire.MaxAcceptors]wire.Time
	list := all[:0]
	for k, id := range acceptors {
		l := links.Of(uint16(id))
		if s.Votes(k) && !l.Silent {
			list = append(list, l.FarPTO())
		}
	}
	if len(list) == 0 {
		return 0, 0
	}
	slices.Sort(list)
	return list[min(s.QuorumNow, len(list))-1], list[len(list)-1]
}

// Timeout returns the effective leader timeout for a wait on a quorum and on node id.
func (g *View) Timeout(id wire.NodeID) wire.Time { return max(g.LeaderTimeout, g.PathTimeout(id)) }

// PathTimeout returns the part of Timeout that follows the paths. It is 0 on a LAN.
func (g *View) PathTimeout(id wire.NodeID) wire.Time {
	quorum, _ := g.PTOs(g.Links, g.Acceptors)
	return PTOsPerTimeout * max(quorum, FarPTO(g.Links, id))
}

// RetryTimeout returns the effective retry time, within which every responsive acceptor can answer.
func (g *View) RetryTimeout() wire.Time {
	_, farthest := g.PTOs(g.Links, g.Acceptors)
	return max(g.Retry, farthest)
}

// Intact reports whether nothing that was exchanged with a node since some time is lost: see
// link.State.Intact. That always holds among the roles of one node.
func (g *View) Intact(id wire.NodeID, now, since wire.Time) bool {
	return id == g.ID || g.Link(id).Intact(now, since)
}

// RecoveryTimeout returns how long a new leader waits for a fetched value before repeating phase 1.
func (g *View) RecoveryTimeout() wire.Time {
	return max(recoveryRetries*g.Retry, 16*g.RetryTimeout())
}

// recoveryRetries is the minimum RecoveryTimeout, in configured retry intervals.
const recoveryRetries = 64

// PreVoteInterval returns the time between two pre-vote requests. An answer stays valid for several
// intervals.
func (t *Timers) PreVoteInterval() wire.Time { return max(1, min(t.Retry, t.LeaderTimeout/8)) }

// SilentAfter returns the time after which a learner counts as silent. One with outstanding work
// reports every retry time.
func (t *Timers) SilentAfter() wire.Time { return max(t.LeaderTimeout, 4*t.Retry) }

// QuietBeatsPerTimeout is the number of heartbeats per leader timeout that a quiet leader sends.
// Each one wakes all other nodes.
const QuietBeatsPerTimeout = 5

// QuietInterval is the longest time between two heartbeats of a leader that has announced no pause.
func (t *Timers) QuietInterval() wire.Time {
	return max(t.Heartbeat, t.LeaderTimeout/QuietBeatsPerTimeout)
}

// LeastProbe is the minimum probe timeout, in nanoseconds, of a leader, client or learner. A loop
// on a shared core sometimes stalls for longer.
const LeastProbe = 50e3

// Ranking sorts acceptors by a cost.
type Ranking struct {
	keys [wire.MaxAcceptors]wire.Time // cost * MaxNodes + id, ascending
	n    int
}

const MaxCost = 1 << 56

func (r *Ranking) Add(id wire.NodeID, cost wire.Time) {
	key := cost*wire.MaxNodes + wire.Time(id)
	for i, other := range r.keys[:r.n] {
		r.keys[i], key = min(key, other), max(key, other)
	}
	r.keys[r.n] = key
	r.n++
}

// Nth returns the acceptor with the n-th lowest cost, or the highest if there are fewer; 0: none.
func (r *Ranking) Nth(n int) wire.NodeID {
	return wire.NodeID(r.keys[max(min(n, r.n), 1)-1] & (wire.MaxNodes - 1))
}
