package udp

import (
	"fmt"
	"net"
	"net/netip"
	"slices"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/netlist"
)

// interfaceOf returns the interface that has the address. The loopback interface has all of
// 127.0.0.0/8. For 0.0.0.0 and :: it returns the likely one: on the subnet of a peer, or else the
// first with a routable address.
func interfaceOf(addr netip.Addr, peers []netip.AddrPort) (name string, mtu int, err error) {
	links, err := netlist.Interfaces()
	if err != nil {
		return "", 0, fmt.Errorf("udp: list the interfaces to find %v: %w", addr, err)
	}
	best := 0
	for _, link := range links {
		for _, prefix := range link.Prefixes {
			onSubnet := func(peer netip.AddrPort) bool { return prefix.Contains(peer.Addr()) }
			rank := 1
			switch {
			case prefix.Addr() == addr || link.Flags&net.FlagLoopback != 0 && prefix.Contains(addr):
				return link.Name, link.MTU, nil
			case !addr.IsUnspecified():
				continue
			case slices.ContainsFunc(peers, onSubnet):
				rank = 3
			case prefix.Addr().IsGlobalUnicast() && link.Flags&net.FlagUp != 0:
				rank = 2
			}
			if rank > best {
				best, name, mtu = rank, link.Name, link.MTU
			}
		}
	}
	if best == 0 {
		return "", 0, fmt.Errorf("udp: listen on %v: %w: no interface of this host has the address: "+
			"ip addr lists those that it has", addr, unix.EADDRNOTAVAIL)
	}
	return name, mtu, nil
}
