package replica

import (
	"sync"

	"wirepaxos/paxos"
)

// Follower applies all values that a learner delivers to a state machine, on a goroutine of its
// own. It is for programs that open a node themselves, and whose clients are not replicas.
type Follower struct {
	applier applier
	running sync.WaitGroup
}

// Follow starts a Follower. Each value is a command.
func Follow(m Machine) *Follower {
	f := &Follower{}
	f.applier.init(m, nil)
	f.running.Go(f.applier.run)
	return f
}

// Deliver queues a value from the learner. Takes must have reported enough capacity. Both methods
// are for node.Spec.
func (f *Follower) Deliver(_ paxos.NodeID, d *paxos.Delivery) {
	f.applier.feeder.put(record{kind: recordPlain, value: d.Data})
	f.applier.feeder.announce(true)
}

// Takes reports whether there is capacity for the values of a batch of n bytes.
func (f *Follower) Takes(n int) bool { return f.applier.feeder.takes(n) }

// Stop returns once everything that was delivered is applied. The learner must have ended.
func (f *Follower) Stop() {
	f.applier.share.stop()
	f.running.Wait()
}
