package replica

import (
	"sync/atomic"

	"wirepaxos/paxos"
)

// Follower applies all values that a learner delivers to a machine, on a goroutine of its own. It
// is for programs that open a node themselves, and whose clients are not replicas.
type Follower struct {
	ring
	stopping atomic.Bool
	ended    chan struct{}
}

// Follow starts a Follower. Each value is a command.
func Follow(m Machine) *Follower {
	f := &Follower{ring: newRing(), ended: make(chan struct{})}
	go func() {
		defer close(f.ended)
		position := uint64(0)
		for {
			stopping := f.stopping.Load()
			if f.take(func(_ int, value []byte) {
				m.Apply(Command{Data: value, Position: position})
				position++
			}) {
				continue
			}
			if stopping {
				return
			}
			f.sleep()
		}
	}()
	return f
}

// Deliver takes a value from the learner. Takes must have reported that there is room for it. They
// are for node.Spec.
func (f *Follower) Deliver(_ paxos.NodeID, d *paxos.Delivery) {
	f.put(notOurs, d.Data)
	f.rouse()
}

// Takes reports whether there is room for the values of a batch of n bytes.
func (f *Follower) Takes(n int) bool { return f.takes(n) }

// Stop returns once everything that was delivered is applied. The learner must have ended.
func (f *Follower) Stop() {
	f.stopping.Store(true)
	f.asleep.Store(true) // a needless wake-up does no harm
	f.rouse()
	<-f.ended
}
