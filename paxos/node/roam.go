package node

import (
	"slices"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
)

// peerAt returns the link of a peer of the UDP port.
func (n *Node) peerAt(at dataplane.Peer) *peer {
	return n.peers[slices.IndexFunc(n.peers, func(p *peer) bool {
		return p.builder.lane.udp != nil && p.builder.peer == at
	})]
}

// isUnheard reports whether no frame of a peer has arrived for a leader timeout.
func (n *Node) isUnheard(p *peer, now paxos.Time) bool {
	at, _ := p.HeardAt()
	return now-at >= n.leaderTimeout
}

// setListed takes the address that a peer's name has now.
func (n *Node) setListed(p *peer, a dataplane.Addr, now paxos.Time) {
	if n.isUnheard(p, now) {
		p.builder.lane.roamer.SetPeerAddr(p.builder.peer, a)
	}
}
