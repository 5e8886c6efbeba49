package nic

import (
	"errors"
	"fmt"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"
)

// defaultRouteCarriers returns the indices of the interfaces that a default route of any table
// uses, and of those below them: ports of a bond or bridge, the interface under a VLAN.
func defaultRouteCarriers() (map[int]bool, error) {
	carriers := map[int]bool{}
	for _, family := range []int{unix.AF_INET, unix.AF_INET6} {
		routes, err := netlink.RouteListFiltered(family,
			&netlink.Route{Table: unix.RT_TABLE_UNSPEC}, netlink.RT_FILTER_TABLE)
		if err != nil {
			return nil, fmt.Errorf("read the routes: %w", err)
		}
		for _, r := range routes {
			if r.Type != unix.RTN_UNICAST || !isDefault(&r) {
				continue
			}
			carriers[r.LinkIndex] = true
			for _, hop := range r.MultiPath {
				carriers[hop.LinkIndex] = true
			}
		}
	}
	delete(carriers, 0)
	links, err := netlink.LinkList()
	if err != nil {
		return nil, fmt.Errorf("list interfaces: %w", err)
	}
	addLower(carriers, links)
	return carriers, nil
}

func isDefault(r *netlink.Route) bool {
	if r.Dst == nil {
		return true
	}
	ones, _ := r.Dst.Mask.Size()
	return ones == 0
}

// addLower adds all interfaces below the carriers. Each round goes one layer down.
func addLower(carriers map[int]bool, links []netlink.Link) {
	for range links {
		for _, l := range links {
			a := l.Attrs()
			if a.MasterIndex != 0 && carriers[a.MasterIndex] {
				carriers[a.Index] = true
			}
			// Only these are stacked on their parent. A veth's parent is its peer, and a tunnel's
			// may be in another namespace.
			switch l.Type() {
			case "vlan", "macvlan", "ipvlan", "macsec":
				if a.ParentIndex != 0 && carriers[a.Index] {
					carriers[a.ParentIndex] = true
				}
			}
		}
	}
}

// findToChange finds an interface that a command is about to change. Unless force is set it refuses
// one that carries the default route: the machine may be reached over it.
func findToChange(name string, force bool) (netlink.Link, error) {
	link, err := find(name)
	if err != nil {
		return nil, err
	}
	carriers, err := defaultRouteCarriers()
	if err != nil {
		return nil, err
	}
	if carriers[link.Attrs().Index] && !force {
		return nil, fmt.Errorf("%s carries the default route, and a change may cut this machine "+
			"off: take another interface, or --force", name)
	}
	return link, nil
}

// ErrNoInterface says that there is no interface of that name.
var ErrNoInterface = errors.New("does not exist")

func find(name string) (netlink.Link, error) {
	link, err := netlink.LinkByName(name)
	if errors.As(err, &netlink.LinkNotFoundError{}) {
		return nil, fmt.Errorf("interface %q %w: `wirepaxos nic list` shows those that do", name,
			ErrNoInterface)
	}
	if err != nil {
		return nil, fmt.Errorf("interface %q: %w", name, err)
	}
	return link, nil
}
