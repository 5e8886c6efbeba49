package replica

import (
	"sync/atomic"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
)

// VoterClock is a reading of another voter's wall clock, from its latest health report.
type VoterClock struct {
	Node uint16
	// Showed is the Unix time by that clock when the report was sent.
	Showed time.Duration
	// Age is the time since the report arrived, by this machine's monotonic clock.
	Age time.Duration
}

// voterClocks has the readings by node. The loop writes them, and any goroutine may read them.
type voterClocks [paxos.MaxNodes]struct {
	lead    atomic.Int64 // of the voter's clock over the local time
	heardAt atomic.Int64 // 0: never. It is written last, so lead is at least as recent.
}

func (c *voterClocks) hear(now paxos.Time, from paxos.NodeID, showed paxos.Time) {
	c[from].lead.Store(showed - now)
	c[from].heardAt.Store(now)
}

// VoterClocks returns the clocks that other voters have reported. Each does so twice a second,
// whatever its roles are and however far its state machine lags. It is safe for concurrent use.
func (r *Replica) VoterClocks() (all []VoterClock) {
	for node := range r.queue.voterClocks {
		c := &r.queue.voterClocks[node]
		at := c.heardAt.Load()
		if at == 0 {
			continue
		}
		showed, age := at+c.lead.Load(), dataplane.Now()-at
		all = append(all, VoterClock{uint16(node), time.Duration(showed), time.Duration(age)})
	}
	return all
}
