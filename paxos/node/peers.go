package node

import (
	"fmt"
	"strings"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/paths"
)

// peerStatus returns the state of the link to a process.
func (n *Node) peerStatus(p *peer, now paxos.Time) control.PeerStatus {
	health, c := p.Health(now), &p.Counters
	s := control.PeerStatus{Node: p.nodes.Least(), Silent: p.Silent, Acks: p.Acks(),
		RTTNs: p.RTT, MinRTTNs: p.MinRTT(), Window: p.Window, InFlight: p.InFlight,
		Queued: p.Queued, Sent: c.Sent, Lost: c.Lost, Repeated: c.Repeated, QueueFull: c.QueueFull,
		Loss: health.Loss, Blocked: health.Blocked, OneWay: health.OneWay}
	if p.builder.lane.roamer != nil {
		s.Address, s.Moves = p.addr().String(), p.moves
	}
	if p.hasDuplicate(now) {
		s.Duplicate, s.SecondAddress = true, p.duplicate.String()
	}
	if at, ok := p.HeardAt(); ok {
		s.Heard, s.HeardS = true, seconds(now-at)
	}
	s.Narrow = n.isNarrow(s.Node)
	s.Encrypted = p.encrypted
	if s.Acks {
		s.MTU = p.MTU()
	} else if s.Narrow {
		s.MTU = paths.ShortMTU
	}
	return s
}

// isNarrow reports whether full frames do not reach a node.
func (n *Node) isNarrow(id paxos.NodeID) bool {
	p := n.routes[id].link
	if p != nil && p.Acks() {
		return p.Narrow()
	}
	return n.paths.Narrow(id)
}

// WithLinkFaults returns a text that says why nothing moves, followed by what is wrong with the
// links to processes that are more than clients. The text may be empty. Call it on the loop.
func (p *Process) WithLinkFaults(now paxos.Time, text string) string {
	n := p.node
	var faults []string
	for _, peer := range n.peers {
		s := n.peerStatus(peer, now)
		_, fault := s.Fault()
		if n.senders[s.Node].differs {
			fault = fmt.Sprintf("node %d runs with another cluster file", s.Node)
		}
		if fault != "" && peer.roles != cluster.Client {
			faults = append(faults, fault)
		}
	}
	all := strings.Join(faults, "; ")
	if text == "" || all == "" {
		return text + all
	}
	return text + " (" + all + ")"
}

// readPeers adds the links to other hosts to a status.
func (n *Node) readPeers(s *control.Status, now paxos.Time) {
	s.Encrypted = n.guard != nil && n.guard.Encrypts()
	for _, p := range n.peers {
		s.Peers = append(s.Peers, n.peerStatus(p, now))
	}
}
