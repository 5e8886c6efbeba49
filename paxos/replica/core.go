package replica

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
)

// core is a replica without its node and without goroutines.
type core struct {
	queue   queue
	reads   reads
	applier applier
}

func (c *core) init(f *cluster.File, m Machine) {
	c.applier.init(m, &c.queue)
	c.queue.retry = int64(f.Timing.ClientRetry)
	c.reads = reads{applier: &c.applier, queue: &c.queue, patience: int64(f.Timing.ClientRetry),
		outdated: make(chan struct{})}
}

// begin is called when the node is open. prompt has its loop ask for requests.
func (c *core) begin(prompt func()) {
	c.applier.live = true
	c.applier.wakeUp.Store(&prompt)
	c.queue.prompt, c.reads.prompt = prompt, prompt
	c.queue.jumped.Store(true)
}

// deliver runs on the loop.
func (c *core) deliver(_ paxos.NodeID, d *paxos.Delivery) {
	slot := c.queue.delivered(d)
	switch {
	case len(d.Data) < kindSize:
		return // no replica submitted it
	case slot == notOurs && d.Data[0] != kindCommand && d.Data[0] != kindPart:
		return // nor this, or it is the read of another one
	}
	c.applier.deliver(slot, d)
}
