package udp

import (
	"net/netip"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/header"
)

// Headers synthesizes the link headers of a frame for a capture: the kernel keeps those that were
// on the wire. Addresses and ports are right, and each MAC is made of its IPv4 address. The headers
// are those of IPv4: an IPv6 address appears as its last four bytes.
func (p *Port) Headers(f *dataplane.Frame, sent bool) []byte {
	if int(f.Peer) >= len(p.peers.names) {
		return nil // TxBurst has dropped it
	}
	peer := p.PeerAddr(f.Peer)
	if !sent {
		peer = p.Source(f)
	}
	from, to := asIPv4(p.local), asIPv4(peer.IP)
	if !sent {
		from, to = to, from
	}
	l := header.Link{Kind: header.UDP4, MAC: madeUp(from), IP: from.Addr(), Port: from.Port()}
	t, err := l.Template(header.Addr{MAC: madeUp(to), IP: to.Addr(), Port: to.Port()})
	if err != nil {
		return nil // no peer has such an address
	}
	t.Put(p.headers[:], len(f.Data)+len(p.tailOf(f.Cell)))
	return p.headers[:t.Len()]
}

func asIPv4(a netip.AddrPort) netip.AddrPort {
	ip := a.Addr().As16()
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte(ip[12:])), a.Port())
}

// madeUp derives a locally administered MAC from an IPv4 address.
func madeUp(a netip.AddrPort) header.MAC {
	ip := a.Addr().As4()
	return header.MAC{0x02, 0, ip[0], ip[1], ip[2], ip[3]}
}
