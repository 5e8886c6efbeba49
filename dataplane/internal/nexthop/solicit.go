package nexthop

import (
	"errors"
	"net/netip"

	"golang.org/x/sys/unix"
)

// DiscardPort is the UDP port to which Solicit sends (RFC 863).
const DiscardPort = 9

// Solicit makes the kernel resolve or verify hop, which is the next hop to peer, by sending it an
// empty datagram. Asking by netlink (NTF_USE) would need CAP_NET_ADMIN, which node processes do not
// have.
func (t *Table) Solicit(hop, peer netip.Addr) error {
	if hop.Is4() {
		return t.send4(hop, unix.MSG_DONTROUTE)
	}
	err := t.send6(hop)
	if errors.Is(err, unix.ENETUNREACH) || errors.Is(err, unix.EADDRNOTAVAIL) {
		// No IPv6 route leads to an "onlink" gateway, but the IPv4 route to the peer does.
		return t.send4(peer, 0)
	}
	return err
}

// send4 sends a datagram that no router forwards.
func (t *Table) send4(to netip.Addr, flags int) error {
	fd, err := t.socket(unix.AF_INET)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	err = unix.SetsockoptInt(fd, unix.IPPROTO_IP, unix.IP_TTL, 1)
	if err != nil {
		return err
	}
	if t.local.Is4() {
		// Our IP in the ARP request teaches the neighbour our MAC. Bind fails if it is not local.
		_ = unix.Bind(fd, &unix.SockaddrInet4{Addr: t.local.As4()})
	}
	return unix.Sendto(fd, nil, flags|unix.MSG_DONTWAIT,
		&unix.SockaddrInet4{Addr: to.As4(), Port: DiscardPort})
}

func (t *Table) send6(to netip.Addr) error {
	fd, err := t.socket(unix.AF_INET6)
	if err != nil {
		return err
	}
	defer unix.Close(fd)
	return unix.Sendto(fd, nil, unix.MSG_DONTWAIT,
		&unix.SockaddrInet6{Addr: to.As16(), Port: DiscardPort, ZoneId: uint32(t.index)})
}

// socket returns a UDP socket that is bound to the interface.
func (t *Table) socket(family int) (int, error) {
	fd, err := unix.Socket(family, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return 0, err
	}
	err = unix.BindToDevice(fd, t.name)
	if err != nil {
		_ = unix.Close(fd) // keep the original error
		return 0, err
	}
	return fd, nil
}
