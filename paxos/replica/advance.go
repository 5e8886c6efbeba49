package replica

import (
	"sync/atomic"

	"wirepaxos/paxos"
)

// advance counts the evidence that a replica works with a quorum: see Replica.Progress.
//
// Neither deliveries nor answers prove that alone. A replica in a minority may deliver a backlog
// that it gets from a peer. Acceptors answer for a read index also without a leader, and with full
// disks.
type advance struct {
	count atomic.Uint64

	// These belong to the loop.
	returned, answered uint64         // as of the last increment
	watermark          paxos.Instance // as of the last step
}

// note runs after each step of the learner. returned is queue.returned.
func (a *advance) note(l *paxos.Learner, returned uint64) {
	watermark, _, _ := l.Delivered()
	answered := l.ReadAnswered()
	advancedAfterRead := answered != a.answered && watermark != a.watermark
	if returned != a.returned || advancedAfterRead {
		a.returned, a.answered = returned, answered
		a.count.Add(1)
	}
	a.watermark = watermark
}

// Progress returns a count that tells a slow cluster from one that is out of reach. It grows when
// this replica gets one of its own values back from the log, such as a part of a large command. It
// also grows when the replica's log advances after a quorum has answered a new Read, even if that
// Read must still wait. It is safe for concurrent use.
func (r *Replica) Progress() uint64 { return r.reads.advance.count.Load() }
