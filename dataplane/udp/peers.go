package udp

import (
	"encoding/binary"
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/internal/peertable"
)

var _ dataplane.Roamer = (*Port)(nil)

// sockaddr is a struct sockaddr_in or sockaddr_in6. The zero value is no address.
type sockaddr [unix.SizeofSockaddrInet6]byte

// newSockaddr returns an address for a socket of IPv6 or of IPv4.
func newSockaddr(a netip.AddrPort, ipv6 bool) (s sockaddr) {
	binary.BigEndian.PutUint16(s[2:], a.Port())
	if ipv6 {
		binary.NativeEndian.PutUint16(s[:], unix.AF_INET6)
		*(*[16]byte)(s[8:]) = a.Addr().As16()
	} else {
		binary.NativeEndian.PutUint16(s[:], unix.AF_INET)
		*(*[4]byte)(s[4:]) = a.Addr().As4()
	}
	return s
}

func (s *sockaddr) family() uint16 { return binary.NativeEndian.Uint16(s[:]) }

func (s *sockaddr) addrPort() netip.AddrPort {
	port := binary.BigEndian.Uint16(s[2:])
	switch s.family() {
	case unix.AF_INET:
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte(s[4:])), port)
	case unix.AF_INET6:
		return netip.AddrPortFrom(netip.AddrFrom16([16]byte(s[8:])).Unmap(), port)
	}
	return netip.AddrPort{}
}

const hashFactor = 0x9E3779B97F4A7C15 // of Fibonacci hashing

// key returns the first 8 bytes, which are all of an IPv4 address, or a hash of an IPv6 address.
func (s *sockaddr) key() uint64 {
	key := binary.NativeEndian.Uint64(s[:])
	if s.family() == unix.AF_INET6 {
		key = key*hashFactor + binary.BigEndian.Uint64(s[8:])
		key = (key*hashFactor+binary.BigEndian.Uint64(s[16:]))<<1 | 1
	}
	return key
}

// peerTable finds the address of a peer to send, and the peer of an address to receive.
type peerTable struct {
	names   []sockaddr // by Peer; the last is for answers to unknown addresses
	byName  peertable.Table
	listen  netip.Addr
	unknown dataplane.Peer // of frames from other addresses; NoPeer: they are dropped
}

func newPeerTable(listen netip.Addr, peers []netip.AddrPort) (peerTable, error) {
	if len(peers) >= int(dataplane.NoPeer) {
		return peerTable{}, fmt.Errorf("udp: %d peers: a port has at most %d", len(peers),
			int(dataplane.NoPeer)-1)
	}
	t := peerTable{names: make([]sockaddr, len(peers)+1), listen: listen,
		byName: peertable.New(len(peers)), unknown: dataplane.NoPeer}
	for i, at := range peers {
		if !at.IsValid() {
			continue
		}
		name, ok := t.nameOf(at)
		if !ok {
			return peerTable{}, fmt.Errorf("udp: peer %d is %v, which a socket on %v cannot reach: "+
				"give an address of the same family and a port, or listen on [::]", i, at, listen)
		}
		if other := t.find(&name); other != dataplane.NoPeer {
			return peerTable{}, fmt.Errorf(
				"udp: peers %d and %d are both %v: give each peer an address or a port of its own",
				other, i, at)
		}
		t.names[i] = name
		t.byName.Add(name.key(), dataplane.Peer(i))
	}
	return t, nil
}

// nameOf reports false for an address to which the socket cannot send.
func (t *peerTable) nameOf(at netip.AddrPort) (sockaddr, bool) {
	addr := at.Addr().Unmap()
	if addr.IsUnspecified() || at.Port() == 0 ||
		addr.Is4() != t.listen.Is4() && t.listen != netip.IPv6Unspecified() {
		return sockaddr{}, false
	}
	return newSockaddr(at, t.listen.Is6()), true
}

// find returns NoPeer for an unknown address.
func (t *peerTable) find(name *sockaddr) dataplane.Peer {
	peer := t.byName.Find(name.key())
	if peer != dataplane.NoPeer && [16]byte(t.names[peer][8:]) != [16]byte(name[8:]) {
		return dataplane.NoPeer // two IPv6 addresses with one hash
	}
	return peer
}

// has reports whether frames can be sent to a peer.
func (t *peerTable) has(peer dataplane.Peer) bool {
	return int(peer) < len(t.names) && t.names[peer].family() != 0
}

// AcceptUnknown implements dataplane.Roamer.
func (p *Port) AcceptUnknown() dataplane.Peer {
	p.peers.unknown = dataplane.Peer(len(p.peers.names) - 1)
	return p.peers.unknown
}

// Source implements dataplane.Roamer.
func (p *Port) Source(f *dataplane.Frame) dataplane.Addr {
	if f.Peer == p.peers.unknown {
		return dataplane.Addr{IP: p.sources[f.Cell]}
	}
	return p.PeerAddr(f.Peer)
}

// PeerAddr implements dataplane.Roamer.
func (p *Port) PeerAddr(peer dataplane.Peer) dataplane.Addr {
	return dataplane.Addr{IP: p.peers.names[peer].addrPort()}
}

// SetPeerAddr implements dataplane.Roamer.
func (p *Port) SetPeerAddr(peer dataplane.Peer, a dataplane.Addr) bool {
	t := &p.peers
	name, ok := sockaddr{}, true
	if a.IP.IsValid() {
		name, ok = t.nameOf(a.IP)
	}
	if !ok || name == t.names[peer] {
		return ok
	}
	p.neighbours[peer], p.gso.after[peer] = neighbour{credit: p.share}, 0
	known := t.names[:len(t.names)-1]
	t.names[peer] = name
	if int(peer) == len(known) {
		p.discard(peer) // an answer must not go to the next address that asks
		return true
	}
	t.byName.Clear()
	for i := range known {
		if i != int(peer) && known[i] == name {
			known[i] = sockaddr{}
		}
		if t.has(dataplane.Peer(i)) {
			t.byName.Add(known[i].key(), dataplane.Peer(i))
		}
	}
	return true
}
