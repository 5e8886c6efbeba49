package afxdp

import (
	"net/netip"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/header"
)

var _ dataplane.Roamer = (*Port)(nil)

// AcceptUnknown implements dataplane.Roamer.
func (p *Port) AcceptUnknown() dataplane.Peer {
	p.acceptsUnknown = true
	return dataplane.Peer(len(p.addrs) - 1)
}

// Source implements dataplane.Roamer. The MAC of a packet that was routed is the router's.
func (p *Port) Source(f *dataplane.Frame) (a dataplane.Addr) {
	headers := p.Headers(f, false)
	a.MAC = header.Ethernet(headers).Src()
	if p.link.Kind == header.UDP4 {
		ip := header.IPv4(headers[p.link.LinkLen():])
		a.IP = netip.AddrPortFrom(netip.AddrFrom4(ip.Src()),
			header.UDP(ip[header.IPv4Len:]).SrcPort())
	}
	return a
}

// PeerAddr implements dataplane.Roamer.
func (p *Port) PeerAddr(peer dataplane.Peer) dataplane.Addr { return p.addrs[peer] }

// SetPeerAddr implements dataplane.Roamer. On a udp4 link a peer without a MAC is heard, and
// frames to it are dropped.
func (p *Port) SetPeerAddr(peer dataplane.Peer, a dataplane.Addr) bool {
	if a != (dataplane.Addr{}) && p.keyOf(a) == 0 {
		return false
	}
	p.addrs[peer], p.templates[peer] = a, header.Template{}
	if a.MAC != (header.MAC{}) {
		p.templates[peer], _ = p.link.Template(headerAddr(a)) // keyOf has checked the address
	}
	known := p.addrs[:len(p.addrs)-1]
	if int(peer) == len(known) {
		return true
	}
	p.peers.Clear()
	for i := range known {
		switch key := p.keyOf(known[i]); {
		case key == 0:
		case i != int(peer) && key == p.keyOf(a):
			known[i], p.templates[i] = dataplane.Addr{}, header.Template{}
		default:
			p.peers.Add(key, dataplane.Peer(i))
		}
	}
	return true
}

// keyOf returns 0 for an address that the link does not have.
func (p *Port) keyOf(a dataplane.Addr) uint64 {
	if p.link.Kind == header.UDP4 && (!a.IP.Addr().Is4() || a.IP.Port() == 0) {
		return 0
	}
	return p.link.Key(headerAddr(a))
}

func headerAddr(a dataplane.Addr) header.Addr {
	return header.Addr{MAC: a.MAC, IP: a.IP.Addr(), Port: a.IP.Port()}
}
