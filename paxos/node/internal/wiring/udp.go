package wiring

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/udp"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node/internal/transport"
)

// openUDP opens the socket. A peer whose name does not resolve has no address yet.
func (w *Wiring) openUDP(far []cluster.Endpoint) (dataplane.Port, error) {
	local, found := w.config.Local, make([][]netip.Addr, 1+len(far))
	var lookups sync.WaitGroup
	for i, e := range append([]cluster.Endpoint{local}, far...) {
		if e.IP.IsValid() {
			found[i] = []netip.Addr{e.IP}
		} else if e.Address != "" {
			lookups.Go(func() { // Resolver.Run reports errors
				found[i], _ = addresses(context.Background(), e.Address, firstLookupTimeout)
			})
		}
	}
	lookups.Wait()
	var port *udp.Port
	var err error
	listed := reachable(found[0], netip.IPv6Unspecified())
	for _, listen := range listenOn(local, found[0], slices.Concat(found[1:]...)) {
		port, err = udp.Open(w.configUDP(listen, far, found[1:]))
		if !errors.Is(err, unix.EADDRNOTAVAIL) && !errors.Is(err, unix.EAFNOSUPPORT) {
			break
		}
	}
	if err != nil {
		return nil, err
	}
	if local.Listed() {
		port.MatchSources(listed)
	}
	for i, e := range far {
		if e.IP.IsValid() && port.PeerAddr(dataplane.Peer(i)) == (dataplane.Addr{}) {
			w.config.Warn("node %d is at %v, which a socket on %v cannot reach, so it counts as "+
				"silent: remove it, or start all members with --bind ::", e.Nodes[0].ID, e.IP,
				port.LocalAddr().Addr())
		}
	}
	if local.Bind == "" && local.IP.IsValid() && port.LocalAddr().Addr() != local.IP {
		w.config.Warn("this machine does not have the address %v of node %d, so it listens on %v: "+
			"if that is a published address, say so with --bind; else check --id", local.IP,
			local.Nodes[0].ID, port.LocalAddr())
	}
	if warning := DeferralWarning(port.Info()); warning != "" && !w.config.Brief {
		w.config.Warn("%s", warning)
	}
	return port, nil
}

// listenOn returns the addresses to try binding, in order: the endpoint's own, so that it is the
// source of frames, then the wildcards. own and peers are the addresses resolved so far.
func listenOn(local cluster.Endpoint, own, peers []netip.Addr) (list []netip.AddrPort) {
	ip, port := local.BindAddr()
	if port == 0 && (local.Listed() || local.Nodes[0].Port != 0) {
		port = local.Port
	}
	if ip.IsValid() {
		return []netip.AddrPort{netip.AddrPortFrom(ip, port)}
	}
	// Many machines map their own name to a loopback address, which other machines cannot reach.
	isPublished := local.Address != "" && local.Address != "localhost"
	if isPublished && !slices.ContainsFunc(peers, netip.Addr.IsLoopback) {
		own = slices.DeleteFunc(own, netip.Addr.IsLoopback)
	}
	for _, a := range append(own, netip.IPv6Unspecified(), netip.IPv4Unspecified()) {
		list = append(list, netip.AddrPortFrom(a, port))
	}
	return list
}

// configUDP returns the configuration of a socket on listen, and fills in w.Ways and w.Names.
// found has the addresses of far.
func (w *Wiring) configUDP(listen netip.AddrPort, far []cluster.Endpoint,
	found [][]netip.Addr) udp.Config {
	c := udp.Config{Listen: listen, MTU: w.config.File.MTU, Frames: 4096,
		NoSegments: w.config.File.UDPSegment == cluster.UDPSegmentOff}
	c.BusyPoll = w.config.File.BusyPoll == cluster.BusyPollPrefer && !w.config.Brief
	c.Sleeps = w.config.Sleeps
	w.Names = &Resolver{listen: listen.Addr(), warn: w.config.Warn}
	for i, e := range far {
		w.Ways[e.Key] = transport.Way{Peer: dataplane.Peer(i)}
		at := netip.AddrPortFrom(e.IP, e.Port)
		if e.Address != "" {
			at = netip.AddrPortFrom(reachable(found[i], listen.Addr()), e.Port)
			w.Names.hosts = append(w.Names.hosts,
				Host{Peer: dataplane.Peer(i), Name: e.Address, Port: e.Port})
			has := func(o cluster.Endpoint) bool { return netip.AddrPortFrom(o.IP, o.Port) == at }
			if slices.Contains(c.Peers, at) || slices.ContainsFunc(far, has) {
				at = netip.AddrPort{} // a stale record: a later lookup decides
			}
		} else if w.config.Hints && !reachable([]netip.Addr{e.IP}, listen.Addr()).IsValid() {
			at = netip.AddrPort{}
		}
		c.Peers = append(c.Peers, at)
	}
	return c
}
