package wiring

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"sync"
	"time"

	"wirepaxos/internal/netlist"
	"wirepaxos/paxos/internal/shell/bootstrap"
	"wirepaxos/paxos/internal/shell/config"
)

// A leader refuses a new member at an address that cannot work. It accepts a name that does not
// resolve yet: in Kubernetes none does before its pod runs.

// CheckNewcomer returns why an address cannot be that of a new member beside the others, or nil.
// It waits up to timeout for names.
func (r *Resolver) CheckNewcomer(address string, members []bootstrap.Server,
	timeout time.Duration) error {
	resolved := make([][]netip.AddrPort, 1+len(members))
	var lookups sync.WaitGroup
	lookups.Go(func() { resolved[0] = resolveAddress(address, timeout) })
	for i, n := range members {
		lookups.Go(func() { resolved[1+i] = resolveAddress(n.Address, timeout) })
	}
	lookups.Wait()
	for i, n := range members {
		for _, a := range resolved[1+i] {
			if slices.Contains(resolved[0], a) {
				return fmt.Errorf("%s is %v, the address of node %d (%s): give the new member an "+
					"address or a port of its own", address, a, n.ID, n.Address)
			}
		}
	}
	return checkReach(address, ips(resolved[0]), ips(slices.Concat(resolved[1:]...)), r.listen)
}

// resolveAddress returns the addresses of an entry of a list of peers, if any is known.
func resolveAddress(address string, timeout time.Duration) (all []netip.AddrPort) {
	n, _ := config.ParseAddress(address, 0) // after an error it has no address
	list := []netip.Addr{n.IP}
	if !n.IP.IsValid() {
		list, _ = addresses(context.Background(), n.Address, timeout)
	}
	for _, ip := range list {
		all = append(all, netip.AddrPortFrom(ip, n.Port))
	}
	return all
}

func ips(list []netip.AddrPort) (all []netip.Addr) {
	for _, a := range list {
		all = append(all, a.Addr())
	}
	return all
}

// checkReach returns an error if members that listen as this one does cannot send to a new one.
// own are its IP addresses, and members theirs.
func checkReach(address string, own, members []netip.Addr, listen netip.Addr) error {
	ip := reachable(own, listen)
	switch {
	case len(own) == 0:
	case !ip.IsValid():
		return fmt.Errorf("%s is of another address family than %v, on which the leader listens: "+
			"use an address of that family, or restart each member with `--bind ::` first",
			address, listen)
	case ip.IsLoopback() && len(members) > 0 &&
		!slices.ContainsFunc(members, netip.Addr.IsLoopback):
		return fmt.Errorf("%s is a loopback address, and the members have others: use the one at "+
			"which they reach that machine", address)
	case listen.IsLoopback() && !ip.IsLoopback() && !isLocal(ip):
		return fmt.Errorf("the leader listens on %v, and cannot reach %s from there: first restart "+
			"each member with a --peers that has an address of its machine", listen, address)
	}
	return nil
}

func isLocal(ip netip.Addr) bool {
	all, _ := netlist.Interfaces() // without them no address is local
	return slices.ContainsFunc(all, func(i netlist.Interface) bool {
		return slices.ContainsFunc(i.Prefixes, func(p netip.Prefix) bool { return p.Addr() == ip })
	})
}
