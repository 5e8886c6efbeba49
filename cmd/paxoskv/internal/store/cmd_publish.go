package store

import (
	"encoding/binary"

	"wirepaxos/cmd/paxoskv/internal/feature"
)

// Messages go through the log, so subscribers on all replicas receive them in the same order.
var publishCommands = []commandRow{
	{"publish", 3, Fast, 0, 0, 0, func(c *call) error { return c.publish(false) }},
	{"spublish", 3, Fast, 1, 1, 1, func(c *call) error { return c.publish(true) }},
}

type message struct {
	sharded       bool
	channel, text []byte
	reply         int // where its reply begins among those of the request; 0: a script sent it
	sizeAt        int // where Store.sizes has the size of that reply
}

// publish replies with the number of receivers. Below feature.Subscribers that is the number of
// local ones, to which the server adds those of other replicas. A script then gets 0, since it must
// be deterministic.
func (c *call) publish(sharded bool) error {
	m := message{sharded: sharded, channel: c.args[1], text: c.args[2]}
	if !c.inScript {
		m.reply, m.sizeAt = len(c.out.Buffer), len(c.sizes)
	}
	isCounted, counted := c.level >= feature.Subscribers, 0
	if isCounted {
		counted = c.countReceivers(m)
	}
	c.retain(0, recordBytes)
	c.undo.retained += len(m.channel) + len(m.text)
	before, receivers := len(c.out.Buffer), 0
	if c.undo.number != 0 {
		c.undo.held = append(c.undo.held, m)
	} else {
		receivers = c.send(m)
	}
	if isCounted {
		c.out.Int(int64(counted))
		return nil
	}
	c.out.Int(int64(receivers))
	if !c.inScript || c.level < feature.ReceiverCounts {
		c.uncounted += len(c.out.Buffer) - before
	}
	return nil
}

// send hands a message to the subscribers of this replica, and returns the number for its reply.
func (c *call) send(m message) (receivers int) {
	if c.Publish != nil {
		receivers = c.Publish(m.sharded, m.channel, m.text)
	}
	if m.reply == 0 {
		return 0
	}
	c.receivers = append(c.receivers, receivers)
	return receivers
}

// release sends the messages of a script or a transaction that has ended. Below
// feature.Subscribers it corrects the replies of a transaction, which say 0 until then.
func (c *call) release(held []message) {
	var corrected Replies
	copied := 0
	for _, m := range held {
		if receivers := c.send(m); receivers > 0 && c.level < feature.Subscribers {
			corrected.Buffer = append(corrected.Buffer, c.out.Buffer[copied:m.reply]...)
			start := len(corrected.Buffer)
			corrected.Int(int64(receivers))
			binary.LittleEndian.PutUint32(c.sizes[m.sizeAt:], uint32(len(corrected.Buffer)-start))
			copied = m.reply + len(":0\r\n")
		}
	}
	if copied > 0 {
		c.out.Buffer = append(corrected.Buffer, c.out.Buffer[copied:]...)
	}
}
