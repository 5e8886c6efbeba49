package dataplane

import (
	"net"
	"net/netip"
)

// Addr is a link address. Raw Ethernet has only a MAC, the kernel's UDP only an IP address and
// port, and UDP over AF_XDP both. The zero value is no address.
type Addr struct {
	MAC [6]byte
	IP  netip.AddrPort
}

// String returns the IP address and port, or else the MAC, or else "".
func (a Addr) String() string {
	switch {
	case a.IP.IsValid():
		return a.IP.String()
	case a == Addr{}:
		return ""
	}
	return net.HardwareAddr(a.MAC[:]).String()
}

// Roamer is a Port whose peers may change their addresses. Its methods are for the loop that owns
// the port, and do not allocate.
type Roamer interface {
	// AcceptUnknown makes RxBurst return frames from unknown addresses, instead of counting them in
	// RxStrangers. It returns the Peer that those frames have. Frames to that Peer go to the
	// address that SetPeerAddr gave it last.
	AcceptUnknown() Peer

	// Source returns the address from which a received frame came.
	Source(f *Frame) Addr

	// PeerAddr returns the address of a peer.
	PeerAddr(peer Peer) Addr

	// SetPeerAddr changes the address of a peer, and reports false if the port cannot use it. A
	// peer that had this address is left without one, unless peer is that of AcceptUnknown. Frames
	// to a peer without an address count as TxErrors. Frames that are not yet flushed may go to
	// either address.
	SetPeerAddr(peer Peer, a Addr) bool
}
