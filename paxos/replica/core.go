package replica

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/call"
	"wirepaxos/paxos/node"
)

// core is a replica without its node and without goroutines.
type core struct {
	queue   queue
	reads   reads
	applier applier
	digests digests
	service service

	checksClients bool // false: the owner delivers only the values of replicas
}

func (c *core) init(f *cluster.File, m Machine) {
	c.applier.init(m, &c.queue)
	c.applier.initEvents(f)
	c.reads = reads{applier: &c.applier, queue: &c.queue, retry: int64(f.Timing.ClientRetry)}
	c.applier.events.reads = &c.reads
	c.reads.follow(0)
	c.reads.ticker.init()
	c.reads.clock.init()
	c.service = service{feeder: &c.applier.feeder, core: c, queue: &c.queue, reads: &c.reads}
	c.service.client = node.ClientSpec{
		Source: &c.queue, Sessions: 1, Outstanding: outstanding,
		MaxValue: wire.LargestValue(node.MTU(f), int(f.MaxValue)),
		Reopen:   true, Patient: true, Commands: true}
	c.digests = digests{applier: &c.applier, queue: &c.queue, start: func(f func()) { go f() }}
	if verified, ok := m.(VerifiedMachine); ok {
		c.digests.machine, c.service.verified = verified, &c.digests
	}
}

// begin is called when the node is open. prompt wakes its loop to collect requests.
func (c *core) begin(prompt func()) {
	if c.applier.events.ring != nil {
		c.applier.feeder.do(c.applier.events.endReplay)
	}
	c.applier.feeder.live = true
	c.applier.share.wakeUp.Store(&prompt)
	c.queue.prompt, c.reads.prompt = prompt, prompt
	c.queue.jumped.Store(true)
}

// deliver runs on the loop.
func (c *core) deliver(d *paxos.Delivery) {
	c.applier.events.nameHistory()
	slot := c.queue.delivered(d)
	if slot != notOurs {
		c.reads.clock.noteOwn(c.queue.sentAt[slot], d.Time)
	}
	switch {
	case len(d.Data) < kindSize || c.isForeign(d):
		c.applier.ignored.Add(1)
		return
	case d.Data[0] == kindVerify:
		c.digests.deliver(slot, d)
		return
	case d.Data[0] == call.ValueKind:
		c.deliverCalls(slot, d)
		return
	case isTick(d): // every replica applies it
	case slot == notOurs && d.Data[0] != kindCommand && d.Data[0] != kindPart:
		if d.Data[0] != kindRead { // another replica's read has no effect by design
			c.applier.ignored.Add(1)
		}
		return
	}
	from := fromLocal
	if slot == notOurs {
		from = fromPeer
	}
	c.applier.feeder.deliver(recordValue, slot, from, d)
}

// isForeign reports whether a value is from a client without client.Config.Commands. Below
// wire.LevelCommands only the first byte of a value tells.
func (c *core) isForeign(d *paxos.Delivery) bool {
	return !wire.SubmitsCommands(d.Client) && d.Level.Library >= wire.LevelCommands &&
		c.checksClients
}
