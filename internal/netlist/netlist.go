// Package netlist lists the interfaces, addresses and routes of the calling thread's network
// namespace, also while they change.
//
// The kernel sends a long list in parts, and flags it if the table has changed between them.
// Entries may then be missing. Package netlink returns an error for that. Package net ignores the
// flag, also when it looks for one interface. This package asks again.
package netlist

import (
	"errors"
	"net"
	"net/netip"

	"github.com/vishvananda/netlink"

	_ "wirepaxos/internal/linuxonly"
)

// maxDumps bounds the repetitions on a machine whose tables never rest.
const maxDumps = 64

// whole repeats a dump until no change has interrupted it. After maxDumps it returns the last
// result, with netlink.ErrDumpInterrupted.
func whole[T any](dump func() ([]T, error)) (all []T, err error) {
	for range maxDumps {
		all, err = dump()
		if !errors.Is(err, netlink.ErrDumpInterrupted) {
			break
		}
	}
	return all, err
}

// Links is netlink.LinkList.
func Links() ([]netlink.Link, error) { return whole(netlink.LinkList) }

// Addrs is netlink.AddrList.
func Addrs(link netlink.Link, family int) ([]netlink.Addr, error) {
	return whole(func() ([]netlink.Addr, error) { return netlink.AddrList(link, family) })
}

// AllTables, as the table of Routes, selects the routes of every table.
const AllTables = 0

// Qdiscs returns the queueing disciplines of an interface.
func Qdiscs(link netlink.Link) ([]netlink.Qdisc, error) {
	return whole(func() ([]netlink.Qdisc, error) { return netlink.QdiscList(link) })
}

// Routes returns the routes of one table, such as unix.RT_TABLE_MAIN.
func Routes(family, table int) ([]netlink.Route, error) {
	filter := &netlink.Route{Table: table}
	return whole(func() ([]netlink.Route, error) {
		return netlink.RouteListFiltered(family, filter, netlink.RT_FILTER_TABLE)
	})
}

// Rules is netlink.RuleList.
func Rules(family int) ([]netlink.Rule, error) {
	return whole(func() ([]netlink.Rule, error) { return netlink.RuleList(family) })
}

// Interface is an interface with its IP addresses, each with the length of its subnet.
type Interface struct {
	net.Interface
	Prefixes []netip.Prefix
}

// Interfaces returns all interfaces, in the kernel's order.
func Interfaces() ([]Interface, error) {
	links, err := Links()
	if err != nil {
		return nil, err
	}
	addrs, err := Addrs(nil, netlink.FAMILY_ALL)
	if err != nil {
		return nil, err
	}
	prefixes := map[int][]netip.Prefix{}
	for _, a := range addrs {
		prefix, err := netip.ParsePrefix(a.IPNet.String())
		if err == nil { // other families than IP have addresses too
			prefixes[a.LinkIndex] = append(prefixes[a.LinkIndex], prefix)
		}
	}
	all := make([]Interface, len(links))
	for i, link := range links {
		all[i] = Interface{*describe(link), prefixes[link.Attrs().Index]}
	}
	return all, nil
}

// ByName is net.InterfaceByName, but asks the kernel for that interface alone. It also knows
// alternative names.
func ByName(name string) (*net.Interface, error) {
	link, err := netlink.LinkByName(name)
	if err != nil {
		return nil, err
	}
	return describe(link), nil
}

// ByIndex is net.InterfaceByIndex, but asks the kernel for that interface alone.
func ByIndex(index int) (*net.Interface, error) {
	link, err := netlink.LinkByIndex(index)
	if err != nil {
		return nil, err
	}
	return describe(link), nil
}

func describe(link netlink.Link) *net.Interface {
	a := link.Attrs()
	return &net.Interface{Index: a.Index, MTU: a.MTU, Name: a.Name, HardwareAddr: a.HardwareAddr,
		Flags: a.Flags}
}
