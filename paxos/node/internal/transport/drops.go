package transport

import (
	"wirepaxos/dataplane"
	"wirepaxos/paxos"
)

// drop counts a received frame, or a message in it, that is dropped.
func (t *Transport) drop(pt *port, from dataplane.Peer, why paxos.Drop) {
	t.counters.Dropped[why]++
	pt.dropped[from%paxos.MaxNodes][why]++ // a port has fewer peers than there may be nodes
}

// countStranger counts a frame from an unknown address as the port would have, had it dropped it.
func (pt *port) countStranger(f *dataplane.Frame) {
	c := pt.device.Counters()
	c.RxStrangers++
	c.RxFrames--
	c.RxBytes -= uint64(min(len(f.Data), pt.device.MTU()))
}

// Drops are frames from one source that were dropped for one reason.
type Drops struct {
	Why   string
	Count uint64
	Nodes paxos.NodeSet // that are reached at the source; behind one NIC there may be several
	// Port is the port that has received them. Its Stranger is the last unknown source address.
	Port    dataplane.Info
	ByPort  bool // the port itself has dropped them, and they have no peer
	Unknown bool // they came from addresses that no peer has
}

// TakeDrops returns what was dropped since the last call.
func (t *Transport) TakeDrops() (list []Drops) {
	for _, pt := range t.ports {
		add := func(from dataplane.Peer, why string, count uint64) {
			if count > 0 {
				isStranger := from == pt.unknown && from != dataplane.NoPeer
				list = append(list, Drops{Why: why, Count: count, Nodes: t.nodesAt(pt, from),
					Port: pt.device.Info(), ByPort: from == dataplane.NoPeer,
					Unknown: why == unknownPeer || isStranger})
			}
		}
		for from := range pt.dropped {
			for why, count := range pt.dropped[from] {
				add(dataplane.Peer(from), paxos.Drop(why).String(), count)
			}
		}
		clear(pt.dropped[:])
		c := pt.device.Counters()
		add(dataplane.NoPeer, unknownPeer, c.RxStrangers-pt.reported.RxStrangers)
		add(dataplane.NoPeer, "malformed", c.RxMalformed-pt.reported.RxMalformed)
		pt.reported = *c
	}
	return list
}

// unknownPeer is the reason for frames that the port dropped because of their source address.
const unknownPeer = "stranger"

// nodesAt returns the nodes that are reached through a peer of a port.
func (t *Transport) nodesAt(pt *port, at dataplane.Peer) (nodes paxos.NodeSet) {
	for id := range t.routes {
		if r := &t.routes[id]; r.port == pt && r.peer == at {
			nodes |= paxos.SetOf(paxos.NodeID(id))
		}
	}
	return nodes
}
