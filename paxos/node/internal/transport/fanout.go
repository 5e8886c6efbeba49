package transport

import (
	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// A message to several nodes is sent in one frame for each route, and the frame's header names the
// nodes. All nodes of a process share a route. With multicast, several processes do (multicast.go).
//
// Processes that share a NIC share no frame. It would arrive on the queue of one of them, and if
// that process died, the others would miss the frame and every retry.

// SharesFrames reports whether a frame may be for several nodes, as SendMany needs.
func (t *Transport) SharesFrames() bool { return t.tx.fanouts != nil }

// SendMany is Send to several nodes of other processes. It overwrites m.To. It may clear the lowest
// bit of a heartbeat's time, so local nodes must get the message afterwards.
func (t *Transport) SendMany(sender int, m *paxos.Message, nodes paxos.NodeSet) {
	beat := t.tx.reach.auto && m.Kind == wire.KindHeartbeat
	if beat {
		m.Sent &^= multicastBeat
	}
	alone := nodes
	if nodes.Len() > 1 {
		f := t.fanoutTo(sender, nodes, t.tx.reach.nodesFor(m)&^t.links.unicast)
		for i := range f.ways {
			t.appendMessage(&f.ways[i], m)
		}
		alone = f.alone
	}
	for ; alone != 0; alone &= alone - 1 {
		m.To = alone.Least()
		t.Send(sender, m)
	}
	if beat {
		t.multicastHeartbeat(sender, m, nodes)
	}
}

// fanoutsKept is the size of each local node's fanout cache. The common destination sets are
// acceptors with learners, learners, all other nodes, and a subset after a loss.
const fanoutsKept = 4

// fanout holds the routes from a local node to a set of nodes.
type fanout struct {
	nodes     paxos.NodeSet
	multicast paxos.NodeSet // those of them that may be reached by multicast
	ways      []builder     // to two nodes or more each
	alone     paxos.NodeSet // nodes that share their route with no other
}

// newFanouts preallocates the fanout caches of all local nodes.
func newFanouts(locals int) [][fanoutsKept]fanout {
	fanouts := make([][fanoutsKept]fanout, locals)
	for i := range fanouts {
		for k := range fanouts[i] {
			fanouts[i][k].ways = make([]builder, 0, paxos.MaxNodes)
		}
	}
	return fanouts
}

// fanoutTo returns the routes from a local node to nodes. Those in multicast may be reached by
// multicast. A cache miss evicts the oldest entry.
func (t *Transport) fanoutTo(sender int, nodes, multicast paxos.NodeSet) *fanout {
	fanouts := &t.tx.fanouts[sender]
	multicast &= nodes
	for i := range fanouts {
		if fanouts[i].nodes == nodes && fanouts[i].multicast == multicast {
			return &fanouts[i]
		}
	}
	f := fanouts[fanoutsKept-1]
	copy(fanouts[1:], fanouts[:fanoutsKept-1])
	for i := range f.ways {
		if f.ways[i].open {
			t.closeFrame(&f.ways[i])
		}
	}
	f = fanout{nodes: nodes, multicast: multicast, ways: f.ways[:0]}
	for rest := nodes; rest != 0; {
		rest &^= t.addBuilder(&f, sender, rest)
	}
	fanouts[0] = f
	return &fanouts[0]
}

// addBuilder adds the route to the lowest of nodes to f, and returns all nodes that it reaches.
func (t *Transport) addBuilder(f *fanout, sender int, nodes paxos.NodeSet) paxos.NodeSet {
	first := nodes.Least()
	r := &t.routes[first]
	to := paxos.SetOf(first)
	peer := r.peer
	roles := t.roles[first]
	stream := &t.streams[r.process]
	for rest := nodes & (nodes - 1); rest != 0 && r.port != nil; rest &= rest - 1 {
		id := rest.Least()
		q := &t.routes[id]
		switch {
		case q.port != r.port:
			continue
		case q.process == r.process:
		case q.multicast == r.multicast && r.multicast != dataplane.NoPeer &&
			f.multicast.Has(first) && f.multicast.Has(id):
			peer, stream = r.multicast, &t.streams[multicastStream]
		default:
			continue
		}
		to |= paxos.SetOf(id)
	}
	var h paxos.FrameHeader
	to &^= h.SetNodes(to)
	if to.Len() == 1 { // a header cannot name node ids that are far apart
		f.alone |= to
		return to
	}
	for rest := to; rest != 0; rest &= rest - 1 {
		roles |= t.roles[rest.Least()]
	}
	f.ways = f.ways[:len(f.ways)+1]
	b := &f.ways[len(f.ways)-1]
	*b = builder{port: r.port, peer: peer, stream: stream, nodes: to, roles: roles, sender: sender,
		ring: r.ring, listed: b.listed}
	if stream.id != multicastStream {
		b.link = r.link
	}
	return to
}
