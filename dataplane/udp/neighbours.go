package udp

import (
	"fmt"
	"math/bits"

	"wirepaxos/dataplane"
)

// Datagrams that wait for ARP count against the socket's send buffer, for three seconds. A few
// powered-off hosts would fill it, and the kernel would take nothing for any peer. So each peer has
// a share of half the buffer. Each frame from the peer renews it. When a silent peer has used up
// its share, the port looks into the ARP table. While the address is unresolved it drops that
// peer's frames, but for a few that make the kernel ask again.
const (
	recheckNs = 1_000_000   // between ARP table lookups of an unresolved address
	retryNs   = 500_000_000 // between two frames to it
)

// neighbour is what the port knows of a peer's host.
type neighbour struct {
	credit     int   // send buffer bytes that it may use before the next ARP lookup
	unresolved bool  // at the last lookup
	checkAt    int64 // of the next lookup while it is unresolved
	retryAt    int64 // of the next frame while it is unresolved
}

// bufferBytes returns about what the kernel charges a socket for a datagram: payload, headers and
// skb_shared_info rounded up to a power of two, and the sk_buff.
func bufferBytes(length int) int { return 1<<bits.Len(uint(length+448)) + 256 }

// admit reports whether a frame to a peer may go to the kernel.
func (p *Port) admit(peer dataplane.Peer, length int) bool {
	n := &p.neighbours[peer]
	n.credit -= bufferBytes(length)
	return n.credit >= 0 || p.renewCredit(peer, dataplane.Now())
}

// renewCredit gives a peer a new share unless it is unresolved, and reports whether a frame may go.
func (p *Port) renewCredit(peer dataplane.Peer, now int64) bool {
	n := &p.neighbours[peer]
	if !n.unresolved || now >= n.checkAt {
		p.counters.TxSyscalls++
		n.unresolved, n.checkAt = p.isUnresolved(peer), now+recheckNs
	}
	if !n.unresolved {
		n.credit = p.share
		return true
	}
	n.credit = 0
	if now < n.retryAt {
		return false
	}
	n.retryAt = now + retryNs
	return true
}

// isUnresolved reports whether frames to a peer wait for its MAC. IPv6 has no ioctl for that, so
// there a send buffer that is half full counts as the sign.
func (p *Port) isUnresolved(peer dataplane.Peer) bool {
	host := p.PeerAddr(peer).IP.Addr()
	if host.Is4() {
		return p.arp.unresolved(p.fd, host.As4())
	}
	return unsentBytes(p.fd) >= p.share*(len(p.neighbours)-1)
}

// neighbourNote names the first peer whose frames are dropped; "" if there is none.
func (p *Port) neighbourNote() string {
	for peer := range p.neighbours {
		if n := &p.neighbours[peer]; n.unresolved {
			return fmt.Sprintf("frames to %v are dropped: its host does not answer ARP",
				p.PeerAddr(dataplane.Peer(peer)))
		}
	}
	return ""
}
