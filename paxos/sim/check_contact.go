package sim

import (
	"encoding/binary"

	"wirepaxos/dataplane/simwire"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// On a link that retransmits, a leader counts acknowledged data as an answer to its heartbeats
// (PROTOCOL.md, "Leader"). This file finds such links in the frames, for the checker "contact".

// contact is what the frames show of one direction between two NICs.
type contact struct {
	deliveredAt int64 // the last frame
	retransmits bool  // as of the last Ack that a leader sent
}

// The flags of an Ack: their offset, and the one of a sender that retransmits.
const (
	ackFlagsAt     = 28
	ackRetransmits = 2
)

func (w *world) watchContact(e *simwire.TapEvent) {
	if e.Forged || int(e.From) >= len(w.machines) || int(e.To) >= len(w.machines) {
		return
	}
	from := w.machines[e.From]
	c := &from.contacts[e.To]
	if e.Kind == simwire.Delivered {
		c.deliveredAt = w.now
	}
	if e.Kind != simwire.Sent || !from.leads() {
		return
	}
	_, rest, drop := w.read(e.Data)
	for len(rest) > 0 && drop == paxos.DropNone {
		var m paxos.Message
		rest, drop = paxos.Decode(rest, &m)
		if drop == paxos.DropNone && m.Kind == wire.KindAck {
			c.retransmits = binary.LittleEndian.Uint32(m.Data[ackFlagsAt:])&ackRetransmits != 0
		}
	}
}

// acknowledged implements check.Cluster.Acknowledged. Data and its Ack need both directions.
func (w *world) acknowledged(leader, acceptor paxos.NodeID) (at int64, ok bool) {
	from, to := w.machines[w.home[leader]].nic, w.machines[w.home[acceptor]].nic
	out, back := w.machines[from].contacts[to], w.machines[to].contacts[from]
	return min(out.deliveredAt, back.deliveredAt), out.retransmits
}
