package transport

import (
	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// forward sends a frame on to the other processes of this host that it names. It reports
// whether the frame is for local nodes too.
func (t *Transport) forward(pt *port, f *dataplane.Frame, h *paxos.FrameHeader) (local bool) {
	nodes, forwarded := h.Nodes(), false
	for rest := nodes &^ t.here; rest != 0; {
		id := rest.Least()
		r := &t.routes[id]
		there := paxos.SetOf(id) // the nodes of that process
		rest &^= there
		if !r.forward {
			continue
		}
		for more := rest; more != 0; more &= more - 1 {
			if q := &t.routes[more.Least()]; q.forward && q.port == r.port && q.peer == r.peer {
				there |= paxos.SetOf(more.Least())
			}
		}
		rest &^= there
		forwarded = true
		if pt.slow != nil && pt.slow.BurstWasSlow() {
			continue // that process has its own copy, and would take a second one for a replay
		}
		if there != nodes && wire.IsSealed(f.Data) {
			t.drop(pt, f.Peer, wire.DropDestination) // nobody sends such a frame: see fanout.go
			continue
		}
		t.forwardTo(r, wire.Unpadded(f.Data), nodes, there)
	}
	switch {
	case nodes&t.here != 0:
		return true
	case forwarded:
	case h.Also != 0:
		t.counters.Ignored++
	default:
		t.drop(pt, f.Peer, wire.DropDestination)
	}
	return false
}

// forwardTo sends a copy of a frame to one process. The copy names only the nodes there, so that
// process forwards it to nobody.
func (t *Transport) forwardTo(r *route, data []byte, nodes, there paxos.NodeSet) {
	f := t.allocFrame(r.port)
	if f == nil {
		t.counters.NoFrame++
		return
	}
	if len(data) > cap(f.Data) {
		t.counters.TooLong++ // this host has a smaller mtu than the sender
		r.port.empty = append(r.port.empty, *f)
		return
	}
	f.Data = f.Data[:copy(f.Data[:cap(f.Data)], data)]
	if there != nodes {
		wire.Readdress(f.Data, there)
	}
	f.Peer = r.peer
	t.counters.Forwarded++
	t.addToBurst(r.port, f)
}
