package afxdp

import (
	"cmp"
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

// PeerAddr implements dataplane.Roamer. On a udp4 link the address has a MAC only if Config gave
// it one, so it does not change with the next hop.
func (p *Port) PeerAddr(peer dataplane.Peer) dataplane.Addr { return p.addrs[peer] }

// SetPeerAddr implements dataplane.Roamer. On a udp4 link a MAC that Config has for the address
// wins. Otherwise a.MAC, if any, serves until the kernel has resolved the next hop.
func (p *Port) SetPeerAddr(peer dataplane.Peer, a dataplane.Addr) bool {
	if a != (dataplane.Addr{}) && p.keyOf(a) == 0 {
		return false
	}
	known := p.addrs[:len(p.addrs)-1]
	if int(peer) == len(known) {
		p.addrs[peer] = a
		p.setTemplate(int(peer), a)
		return true
	}
	p.setAddr(int(peer), a)
	p.peers.Clear()
	for i := range known {
		switch key := p.keyOf(known[i]); {
		case key == 0:
		case i != int(peer) && key == p.keyOf(a):
			p.setAddr(i, dataplane.Addr{})
		default:
			p.peers.Add(key, dataplane.Peer(i))
		}
	}
	return true
}

func (p *Port) setAddr(peer int, a dataplane.Addr) {
	p.addrs[peer] = a
	if p.link.Kind == header.UDP4 {
		n := &p.neighbours
		p.addrs[peer].MAC = n.static[a.IP]
		n.want(peer, headerAddr(p.addrs[peer]))
		a.MAC = cmp.Or(n.static[a.IP], a.MAC, n.resolved[a.IP.Addr()])
	}
	p.setTemplate(peer, a)
}

// setTemplate sets the headers of frames to a peer. Without a MAC those frames are dropped.
func (p *Port) setTemplate(peer int, a dataplane.Addr) {
	p.templates[peer] = header.Template{}
	if a.MAC != (header.MAC{}) {
		p.templates[peer], _ = p.link.Template(headerAddr(a)) // the address was checked
	}
}

// keyOf returns 0 for an address that is invalid for the link type.
func (p *Port) keyOf(a dataplane.Addr) uint64 {
	if p.link.Kind == header.UDP4 && (!a.IP.Addr().Is4() || a.IP.Port() == 0) {
		return 0
	}
	return p.link.Key(headerAddr(a))
}

func headerAddr(a dataplane.Addr) header.Addr {
	return header.Addr{MAC: a.MAC, IP: a.IP.Addr(), Port: a.IP.Port()}
}
