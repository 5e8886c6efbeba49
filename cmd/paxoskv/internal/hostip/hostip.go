// Package hostip finds the address at which other machines most likely reach this one.
package hostip

import (
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	_ "wirepaxos/internal/linuxonly"
	"wirepaxos/internal/netlist"
)

// Find returns an address of the interface with the default route, or else of any other one. It
// prefers IPv4, and returns "" if there is no global address. It sends nothing.
func Find() string {
	for _, family := range []int{netlink.FAMILY_V4, netlink.FAMILY_V6} {
		// After an error the lists are empty, or at least usable.
		routes, _ := netlist.Routes(family, unix.RT_TABLE_MAIN)
		addresses, _ := netlist.Addrs(nil, family)
		ip := choose(routes, addresses)
		if ip.IsValid() {
			return ip.String()
		}
	}
	return ""
}

func choose(routes []netlink.Route, addresses []netlink.Addr) (first netip.Addr) {
	uplink := 0
	for _, r := range routes { // the preferred ones come first
		if uplink == 0 && (r.Dst == nil || r.Dst.IP.IsUnspecified()) {
			uplink = r.LinkIndex
		}
	}
	for _, a := range addresses {
		ip, _ := netip.AddrFromSlice(a.IP)
		ip = ip.Unmap()
		switch {
		case !ip.IsGlobalUnicast() || a.Flags&unix.IFA_F_DEPRECATED != 0:
		case a.LinkIndex == uplink:
			return ip
		case !first.IsValid():
			first = ip
		}
	}
	return first
}
