package sim

import (
	"slices"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/simwire"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/longframe"
	"wirepaxos/paxos/node"
)

// nicPort is a port to a network on which several machines may share a NIC, and so a link address.
type nicPort struct {
	*simwire.Port
	m       *machine
	peers   []simwire.Address
	visible []dataplane.Peer // by sending peer: the peer with the link address that it sends from
	judge   *judge           // nil: the process has no keys
	singly  bool             // receive one frame per burst until the queue is empty
	gathering
}

// RxBurst receives frames, and sets each one's Peer from its link-layer source address.
func (p *nicPort) RxBurst(frames []dataplane.Frame) int {
	if p.singly {
		frames = frames[:1]
	}
	n := p.Port.RxBurst(frames)
	p.singly = p.singly && n > 0
	for i := range frames[:n] {
		frames[i].Peer = p.visible[frames[i].Peer]
		if p.m.late != nil {
			frames[i].Data = p.m.withhold(frames[i].Data)
		}
		if p.judge != nil && longframe.Is(frames[i].Data) {
			p.judge.seePacket(frames[i].Data, p.peers[frames[i].Peer])
		} else if p.judge != nil {
			p.judge.see(frames[i].Data)
		}
	}
	return n
}

// openPort opens the port of a new process. It returns the route to each other machine, and the
// peer that stands for the multicast address, if there is one. Machines behind the same NIC reach
// each other directly; all others send to the owner of the NIC, which forwards.
func (m *machine) openPort() (*nicPort, map[string]node.Way, map[int]dataplane.Peer) {
	w := m.w
	var peers, listeners []simwire.Address
	for _, other := range w.machines {
		if other != m {
			peers = append(peers, simwire.Address(other.index))
		}
	}
	ways, port := map[string]node.Way{}, &nicPort{m: m, peers: peers}
	for _, other := range w.machines {
		if other == m {
			continue
		}
		way, address := node.Way{}, simwire.Address(other.nic)
		if other.nic == m.nic {
			way.Forward, address = true, simwire.Address(other.index)
		} else {
			// An authenticated frame cannot be readdressed, so machines that share a NIC get no
			// authenticated multicast.
			way.Multicast = w.plan.switched &&
				(other.has(cluster.Acceptor) || other.has(cluster.Learner)) &&
				(m.keys == nil || other.nic == other.index && !w.faults.forwardsForOthers(other))
		}
		way.Peer = dataplane.Peer(slices.Index(peers, address))
		ways[other.endpoint.Key] = way
		port.visible = append(port.visible, way.Peer)
		if way.Multicast && !slices.Contains(listeners, address) {
			listeners = append(listeners, address)
		}
	}
	var multicasts [][]simwire.Address
	var multicastPeer map[int]dataplane.Peer
	if len(listeners) > 0 {
		multicasts = [][]simwire.Address{listeners}
		multicastPeer = map[int]dataplane.Peer{0: dataplane.Peer(len(peers))}
	}
	if m.keys != nil && !w.profile.roster { // there an incarnation that looks older may count
		port.judge = &judge{m: m, came: digests{},
			joiner: longframe.NewJoiner(len(peers), 2, w.memory.Bytes)}
	}
	var err error
	port.Port, err = w.net.Open(m.name, peers, multicasts...)
	if err != nil {
		panic(err) // the machine is down, so its port must be closed
	}
	return port, ways, multicastPeer
}

// watchMulticast checks and counts frames that are sent to several nodes. A frame to the
// multicast address is seen once for each member; it counts at the NIC of the first node that it
// names.
//
// A frame between machines behind one NIC must be for nodes of the receiver only: otherwise it
// would be forwarded back and forth for ever.
func (w *world) watchMulticast(e *simwire.TapEvent) {
	h, _, drop := w.parse(e.Data)
	if drop != paxos.DropNone {
		w.suite.Fail("frame", "%s sends %s a frame that no node accepts: %v", w.net.Name(e.From),
			w.net.Name(e.To), drop)
		return
	}
	nic := w.machines[e.To].nic
	otherMachines, otherNICs := 0, 0 // that the frame is for, besides the receiver's
	for nodes := h.Nodes(); nodes != 0; nodes &= nodes - 1 {
		home := w.home[nodes.Least()]
		if home != e.To {
			otherMachines++
		}
		if w.machines[home].nic != nic {
			otherNICs++
		}
	}
	switch {
	case w.machines[e.From].nic == nic && otherMachines > 0:
		w.suite.Fail("forwarding",
			"%s sends %s, behind the same NIC, a frame that is also for %d nodes elsewhere",
			w.net.Name(e.From), w.net.Name(e.To), otherMachines)
	case h.Also == 0 || w.machines[w.home[h.Destination]].nic != nic:
	case otherNICs > 0:
		w.features[multicastFrames]++
	default:
		w.features[framesToHost]++
	}
}
