package wiring

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/internal/wait"
)

// Host names are resolved when the socket is opened, and again off the loop while a peer is silent.

const (
	firstLookupTimeout = time.Second // at startup
	lookupTimeout      = 10 * time.Second
	minLookupPause     = 100 * time.Millisecond // doubles while a peer stays silent
	maxLookupPause     = time.Second
)

// LookupHost returns the addresses of a name. Tests replace it.
var LookupHost = func(ctx context.Context, name string) ([]netip.Addr, error) {
	return net.DefaultResolver.LookupNetIP(ctx, "ip", name)
}

// Resolver looks up the host names of a UDP port's peers.
type Resolver struct {
	hosts  []Host
	listen netip.Addr // of the socket
	warn   func(format string, args ...any)
}

// Host is a peer that has a name.
type Host struct {
	Peer  dataplane.Peer // identifies it to the callbacks of Run
	Name  string
	Port  uint16
	Quiet bool // a failed lookup is not logged
}

// WithHosts returns a resolver for the same socket and other hosts.
func (r *Resolver) WithHosts(hosts []Host) *Resolver {
	return &Resolver{hosts: hosts, listen: r.listen, warn: r.warn}
}

// addresses returns the usable addresses of a name, in the order that all nodes prefer: IPv4 first.
func addresses(ctx context.Context, name string, timeout time.Duration) ([]netip.Addr, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	found, err := LookupHost(ctx, name)
	var list []netip.Addr
	for _, a := range found {
		a = a.Unmap()
		isLinkLocal4 := a.Is4() && a.IsLinkLocalUnicast()
		if a.IsGlobalUnicast() || a.IsLoopback() || isLinkLocal4 {
			list = append(list, a)
		}
	}
	slices.SortFunc(list, netip.Addr.Compare)
	return list, err
}

// reachable returns the first address that a socket on listen can send to, or none.
func reachable(list []netip.Addr, listen netip.Addr) netip.Addr {
	for _, a := range list {
		if a.Is4() == listen.Is4() || listen == netip.IPv6Unspecified() {
			return a
		}
	}
	return netip.Addr{}
}

// Run looks up the name of each host while silent reports true of it, and passes the address to
// found, until ctx ends. It calls both on a goroutine for each name. r may be nil.
func (r *Resolver) Run(ctx context.Context, silent func(dataplane.Peer) bool,
	found func(dataplane.Peer, dataplane.Addr)) {
	if r == nil {
		return
	}
	var all sync.WaitGroup
	for _, h := range r.hosts {
		all.Go(func() {
			failed := false // the last lookup has failed, and that was logged
			for pause := minLookupPause; wait.Sleep(ctx, pause) == nil; {
				if !silent(h.Peer) {
					pause = minLookupPause
					continue
				}
				pause = min(2*pause, maxLookupPause)
				addr := r.lookup(ctx, h.Name, h.Quiet || failed)
				failed = !addr.IsValid()
				if !failed {
					found(h.Peer, dataplane.Addr{IP: netip.AddrPortFrom(addr, h.Port)})
				}
			}
		})
	}
	all.Wait()
}

// lookup returns the address that a name has now. If there is none it warns, unless quiet is set.
func (r *Resolver) lookup(ctx context.Context, name string, quiet bool) netip.Addr {
	list, err := addresses(ctx, name, lookupTimeout)
	addr := reachable(list, r.listen)
	if !addr.IsValid() && !quiet && ctx.Err() == nil {
		if err == nil {
			err = fmt.Errorf("it has no address that a socket on %v can reach", r.listen)
		}
		r.warn("%s does not resolve, and is looked up again until it does: %v", name, err)
	}
	return addr
}
