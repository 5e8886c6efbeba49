// Package uplink finds the interfaces over which a machine is reached: those of its default routes
// and of an ssh session. A change of such an interface may cut the machine off. All functions refer
// to the network namespace of the calling thread.
package uplink

import (
	"fmt"
	"maps"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	_ "wirepaxos/internal/linuxonly"
	"wirepaxos/internal/netlist"
)

// Set is a set of interfaces, by index.
type Set map[int]bool

// Defaults returns the interfaces that have a default route, and those below them. used has those
// whose route the machine takes for its own traffic, and standby those with any other. Clouds give
// every further interface two such others: one of a worse metric, and one for its own address.
func Defaults() (used, standby Set, err error) {
	links, err := netlist.Links()
	if err != nil {
		return nil, nil, fmt.Errorf("list interfaces: %w", err)
	}
	used, standby = Set{}, Set{}
	for _, family := range []int{unix.AF_INET, unix.AF_INET6} {
		routes, err := netlist.Routes(family, netlist.AllTables)
		if err != nil {
			return nil, nil, fmt.Errorf("read the routes: %w", err)
		}
		routes = slices.DeleteFunc(routes, func(r netlink.Route) bool { return !isDefault(&r) })
		rules, _ := netlist.Rules(family) // without rules every table counts
		taken, others := classify(routes, rules, links)
		maps.Copy(used, taken)
		maps.Copy(standby, others)
	}
	return used, standby, nil
}

// classify divides the default routes of one address family. They are all in use unless one of
// those that the machine takes is over a NIC: a tunnel needs one of the others to reach its end.
func classify(routes []netlink.Route, rules []netlink.Rule, links []netlink.Link) (used,
	standby Set) {
	used, standby = Set{}, Set{}
	for _, r := range routes {
		if isOutranked(&r, routes) || isForSources(r.Table, rules) {
			standby.addRoute(&r)
		} else {
			used.addRoute(&r)
		}
	}
	used.AddLower(links)
	standby.AddLower(links)
	usesNIC := slices.ContainsFunc(links, func(l netlink.Link) bool {
		isNIC := l.Type() == "device" || l.Type() == "veth"
		return isNIC && l.Attrs().EncapType == "ether" && used[l.Attrs().Index]
	})
	if !usesNIC {
		maps.Copy(used, standby)
	}
	return used, standby
}

func isDefault(r *netlink.Route) bool {
	if r.Type != unix.RTN_UNICAST {
		return false
	}
	if r.Dst == nil {
		return true
	}
	ones, _ := r.Dst.Mask.Size()
	return ones == 0
}

// isOutranked reports whether the route's table has a working route of a better metric.
func isOutranked(r *netlink.Route, defaults []netlink.Route) bool {
	return slices.ContainsFunc(defaults, func(other netlink.Route) bool {
		works := other.Flags&(unix.RTNH_F_DEAD|unix.RTNH_F_LINKDOWN) == 0
		return works && other.Table == r.Table && other.Priority < r.Priority
	})
}

// isForSources reports whether rules lead to a table, and each of them only for a source address.
func isForSources(table int, rules []netlink.Rule) bool {
	found := false
	for _, rule := range rules {
		if rule.Table != table {
			continue
		}
		if rule.Src == nil || rule.Invert {
			return false
		}
		found = true
	}
	return found
}

func (s Set) addRoute(r *netlink.Route) {
	if r.LinkIndex != 0 {
		s[r.LinkIndex] = true
	}
	for _, hop := range r.MultiPath {
		s[hop.LinkIndex] = true
	}
}

// AddLower adds all interfaces below those of the set: the ports of a bond or bridge, a virtual
// function, the parent of a VLAN. Each round goes one layer down.
func (s Set) AddLower(links []netlink.Link) {
	for range links {
		for _, l := range links {
			a := l.Attrs()
			if a.MasterIndex != 0 && s[a.MasterIndex] {
				s[a.Index] = true
			}
			// Only these are stacked on their parent. A veth's parent is its peer.
			isStacked := slices.Contains([]string{"vlan", "macvlan", "ipvlan", "macsec"}, l.Type())
			hasParentHere := a.ParentIndex != 0 && a.NetNsID < 0
			if isStacked && hasParentHere && s[a.Index] {
				s[a.ParentIndex] = true
			}
		}
	}
}

// Below returns the names of the interfaces below one. It returns none if they cannot be listed.
func Below(index int) (names []string) {
	links, _ := netlist.Links()
	s := Set{index: true}
	s.AddLower(links)
	for _, l := range links {
		if a := l.Attrs(); s[a.Index] && a.Index != index {
			names = append(names, a.Name)
		}
	}
	return names
}
