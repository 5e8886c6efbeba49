package nexthop

import (
	"encoding/binary"
	"net/netip"

	"golang.org/x/sys/unix"
)

// Groups are the rtnetlink multicast groups that announce a change of a next hop or of its MAC. A
// nexthop object may change without an event for its routes (the sysctl nexthop_compat_mode).
const Groups = unix.RTMGRP_NEIGH | unix.RTMGRP_IPV4_ROUTE | unix.RTMGRP_IPV4_RULE |
	1<<(unix.RTNLGRP_NEXTHOP-1)

// Event is the beginning of a message of Groups.
type Event [256]byte

// Neighbour returns the address whose entry has changed. It reports false if the event is about
// routing instead.
func (e *Event) Neighbour() (netip.Addr, bool) {
	// The first attribute of an entry is its address (neigh_fill_info in net/core/neighbour.c).
	const (
		typeAt    = 4
		familyAt  = unix.SizeofNlMsghdr
		addressAt = familyAt + unix.SizeofNdMsg + unix.SizeofRtAttr
	)
	switch binary.NativeEndian.Uint16(e[typeAt:]) {
	case unix.RTM_NEWNEIGH, unix.RTM_DELNEIGH, unix.RTM_GETNEIGH:
	default:
		return netip.Addr{}, false
	}
	switch e[familyAt] {
	case unix.AF_INET:
		return netip.AddrFrom4([4]byte(e[addressAt:])), true
	case unix.AF_INET6:
		return netip.AddrFrom16([16]byte(e[addressAt:])), true
	}
	return netip.Addr{}, true // an entry of a bridge
}
