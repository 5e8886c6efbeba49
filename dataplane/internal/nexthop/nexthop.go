// Package nexthop asks the kernel which neighbour gets the IPv4 packets for an address, and for
// that neighbour's MAC. The neighbour is the address itself, or a gateway of either IP version.
// All functions refer to the network namespace of the calling thread.
package nexthop

import (
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/header"
	_ "wirepaxos/internal/linuxonly"
	"wirepaxos/internal/netlist"
)

// Table is a copy of the kernel's ARP and NDP entries of one interface.
type Table struct {
	name    string
	index   int
	local   netip.Addr // the source address of our packets
	entries map[netip.Addr]netlink.Neigh
}

// Read returns the table of an interface that sends from the address local. With the error
// netlink.ErrDumpInterrupted it returns a table in which entries may be missing.
func Read(name string, local netip.Addr) (*Table, error) {
	link, err := netlink.LinkByName(name)
	if err != nil {
		return nil, err
	}
	t := &Table{name: link.Attrs().Name, index: link.Attrs().Index, local: local,
		entries: map[netip.Addr]netlink.Neigh{}}
	entries, err := netlink.NeighList(t.index, unix.AF_UNSPEC)
	if err != nil && !errors.Is(err, netlink.ErrDumpInterrupted) {
		return nil, err
	}
	for _, e := range entries {
		t.entries[addrOf(e.IP)] = e
	}
	return t, err
}

func addrOf(ip net.IP) netip.Addr {
	addr, _ := netip.AddrFromSlice(ip)
	return addr.Unmap()
}

// State returns the state of a neighbour's entry: netlink.NUD_NONE if there is none.
func (t *Table) State(hop netip.Addr) int { return t.entries[hop].State }

// MAC returns the MAC of a neighbour. The kernel reports none for an unresolved entry.
func (t *Table) MAC(hop netip.Addr) (header.MAC, bool) {
	mac, err := header.ParseMAC(t.entries[hop].HardwareAddr)
	return mac, err == nil && mac != header.MAC{}
}

// NextHop returns the neighbour that gets the packets for ip. An error says why there is none.
func (t *Table) NextHop(ip netip.Addr) (netip.Addr, error) {
	if t.State(ip) == netlink.NUD_PERMANENT {
		return ip, nil
	}
	// Policy routing may depend on the source address, but the kernel rejects a non-local one.
	hop, err := t.route(ip, t.local)
	if err != nil {
		hop, err = t.route(ip, netip.Addr{})
	}
	_, known := t.MAC(ip)
	if err != nil && known {
		return ip, nil
	}
	return hop, err
}

// route looks up the next hop on this interface.
//
// The kernel answers with one path, also for a multipath route or a nexthop object (rt_fill_info in
// net/ipv4/route.c). It hashes among the paths, and avoids dead gateways, only if the request names
// no interface (fib_select_path in net/ipv4/fib_semantics.c). So the first request names none.
func (t *Table) route(to, from netip.Addr) (netip.Addr, error) {
	request := netlink.RouteGetOptions{SrcAddr: from.AsSlice()}
	usual, err := lookUp(to, request)
	if err == nil && usual.LinkIndex == t.index {
		return neighbourOf(usual, to), nil
	}
	request.OifIndex = t.index
	ours, err := lookUp(to, request)
	if err == nil {
		// Without FIBMatch the kernel takes an address that has no route to be on the link.
		request.FIBMatch = true
		_, err = lookUp(to, request)
	}
	if err == nil && ours.LinkIndex == t.index {
		return neighbourOf(ours, to), nil
	}
	other, unknown := netlist.ByIndex(usual.LinkIndex)
	switch {
	case unknown == nil:
		return to, fmt.Errorf("the kernel routes it through %s", other.Name)
	case err == nil:
		return to, errors.New("the kernel routes it through another interface")
	}
	return to, err
}

func lookUp(to netip.Addr, request netlink.RouteGetOptions) (netlink.Route, error) {
	routes, err := netlink.RouteGetWithOptions(to.AsSlice(), &request)
	if err != nil {
		return netlink.Route{}, err
	}
	if len(routes) == 0 {
		return netlink.Route{}, unix.ENETUNREACH
	}
	return routes[0], nil
}

// neighbourOf returns the gateway of a route, or the destination if it has none. An IPv4 gateway
// comes as RTA_GATEWAY, and an IPv6 gateway as RTA_VIA.
func neighbourOf(r netlink.Route, to netip.Addr) netip.Addr {
	if via, ok := r.Via.(*netlink.Via); ok {
		return addrOf(via.Addr)
	}
	if r.Gw != nil {
		return addrOf(r.Gw)
	}
	return to
}
