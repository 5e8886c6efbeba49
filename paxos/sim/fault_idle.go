package sim

import (
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/node"
)

// Lulls are times without load, long enough for a leader to pause its heartbeats.

const maxLullTimeouts = 24

// lullNs returns the length of a lull that idles the leader for a number of leader timeouts.
func (c *plan) lullNs(timeouts int64) int64 {
	t := c.timing(1)
	return int64(t.Lease/4+16*t.Heartbeat) + timeouts*int64(t.LeaderTimeout)
}

// lull lets some time pass without load.
func (w *world) lull(r *random) {
	w.quiet = true
	w.pass(w.plan.lullNs(r.between(4, maxLullTimeouts)))
	w.quiet = false
	w.wakeAll()
}

// watchPauses counts the pauses that a leader announces, and the requests to end one.
func (w *world) watchPauses(s *node.Stepped) {
	if s.Role != cluster.Proposer {
		return
	}
	for i := range s.In {
		switch m := &s.In[i]; {
		case m.Kind == wire.KindHeard && m.Flags&wire.FlagGap != 0:
			w.features[leadersWoken]++
		case m.Kind != wire.KindHeartbeat || m.Flags&wire.FlagAway == 0:
		case w.faults.ended:
			w.features[idleHeartbeats]++
		default:
			w.features[idleInFaults]++
		}
	}
}
