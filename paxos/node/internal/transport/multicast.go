package transport

import (
	"cmp"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/wire"
)

// reach tracks which nodes receive multicast frames.
//
// With multicast = true these are all nodes that listen to the multicast address. With "auto" the
// leader probes the network: it sends each heartbeat by unicast, and a copy by multicast. The copy
// has an odd timestamp, which acceptors echo. A process that recently echoed a copy gets new
// Accepts by multicast. All other messages, including retransmissions, go by unicast.
type reach struct {
	auto  bool
	nodes paxos.NodeSet

	// These are used only with "auto".
	answered [paxos.MaxNodes]paxos.Time // when a node's process answered a multicast heartbeat
	validFor paxos.Time                 // how long such an answer counts

	// The position of the highest Accept that was sent: see isNew.
	ballot   paxos.Ballot
	instance paxos.Instance
	offset   uint32
}

// multicastBeat is the bit of a heartbeat's time, in nanoseconds, that is set in multicast copies.
const multicastBeat = 1

// validBeats is the lifetime of an echo, in heartbeat intervals.
const validBeats = 4

func newReach(f *cluster.File) (r reach) {
	switch {
	case f.Casting == cluster.CastingAuto:
		r.auto, r.validFor = true, validBeats*paxos.Time(f.Timing.Heartbeat)
	case f.Multicast:
		r.nodes = ^paxos.NodeSet(0)
	}
	return r
}

// nodesFor returns the nodes to which m may go by multicast. Multicast frames are not acknowledged,
// so a large Accept is retransmitted by unicast: only that detects a reduced path MTU.
func (r *reach) nodesFor(m *paxos.Message) paxos.NodeSet {
	switch {
	case m.Kind == wire.KindAccept && r.isNew(m):
	case r.auto:
		return 0
	case m.Kind == wire.KindAccept && paxos.FrameHeaderSize+paxos.EncodedSize(m) > link.BaseMTU:
		return 0
	}
	return r.nodes
}

// isNew reports whether an accept, or a fragment of one, is sent for the first time. A proposer
// sends new ones in order.
func (r *reach) isNew(m *paxos.Message) bool {
	order := cmp.Or(cmp.Compare(m.Ballot, r.ballot), cmp.Compare(m.Instance, r.instance),
		cmp.Compare(m.Offset, r.offset))
	if order <= 0 {
		return false
	}
	r.ballot = m.Ballot
	r.instance = m.Instance
	r.offset = m.Offset
	return true
}

// multicastHeartbeat sends the copy of a heartbeat, and forgets the nodes that did not answer the
// last ones.
func (t *Transport) multicastHeartbeat(sender int, m *paxos.Message, nodes paxos.NodeSet) {
	for rest := t.tx.reach.nodes; rest != 0; rest &= rest - 1 {
		if id := rest.Least(); t.now-t.tx.reach.answered[id] > t.tx.reach.validFor {
			t.tx.reach.nodes &^= paxos.SetOf(id)
		}
	}
	m.Sent |= multicastBeat
	f := t.fanoutTo(sender, nodes, ^paxos.NodeSet(0))
	for i := range f.ways {
		if b := &f.ways[i]; b.peer == t.routes[b.nodes.Least()].multicast {
			t.appendMessage(b, m)
		}
	}
	m.Sent &^= multicastBeat
}

// noteReached notes that a multicast heartbeat reached the process of a node.
func (t *Transport) noteReached(from paxos.NodeID) {
	for id := range t.routes {
		if r := &t.routes[id]; r.port != nil && r.process == t.routes[from].process {
			t.tx.reach.answered[id] = t.now
			t.tx.reach.nodes |= paxos.SetOf(paxos.NodeID(id))
		}
	}
}
