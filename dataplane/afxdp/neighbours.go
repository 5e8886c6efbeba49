package afxdp

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vishvananda/netlink"

	"wirepaxos/dataplane/header"
	"wirepaxos/dataplane/internal/nexthop"
)

// On a udp4 link the kernel resolves the MAC of each peer's next hop. It sees none of our packets,
// so by itself it would neither make a neighbour entry nor verify one. The resolver makes it do
// both, follows its routes and entries, and passes the MACs to the loop. A peer keeps its last MAC
// until another is known: the kernel also deletes entries of hosts that are up.

// resolvePause is the time between two requests to the kernel. Tests shorten it.
var resolvePause = time.Second

// macTable has the MAC of the next hop, by the IP address of a peer.
type macTable map[netip.Addr]header.MAC

// neighbours is the loop's MAC cache. The resolver uses only the atomic fields.
type neighbours struct {
	fresh    atomic.Pointer[macTable] // for the loop to take; never changed afterwards
	wanted   []atomic.Uint32          // by peer: the IP address to resolve, or 0
	moved    atomic.Bool              // wanted has changed
	resolved macTable
	static   map[netip.AddrPort]header.MAC // from Config.Peers
}

// want asks the resolver to resolve a peer's address, unless the address includes a MAC.
func (n *neighbours) want(peer int, a header.Addr) {
	var ip [4]byte
	if a.IP.Is4() && a.MAC == (header.MAC{}) {
		ip = a.IP.As4()
	}
	n.wanted[peer].Store(binary.BigEndian.Uint32(ip[:]))
	n.moved.Store(true)
}

// wantedIPs returns the addresses to resolve.
func (n *neighbours) wantedIPs() (ips []netip.Addr) {
	for i := range n.wanted {
		var ip [4]byte
		binary.BigEndian.PutUint32(ip[:], n.wanted[i].Load())
		if ip != [4]byte{} {
			ips = append(ips, netip.AddrFrom4(ip))
		}
	}
	return ips
}

// takeMACs puts the resolver's fresh MACs into the headers. Only the owning loop calls it.
func (p *Port) takeMACs() {
	n := &p.neighbours
	n.resolved = *n.fresh.Swap(nil)
	for peer, a := range p.addrs[:len(n.wanted)] {
		mac, ok := n.resolved[a.IP.Addr()]
		if ok && a.MAC == (header.MAC{}) {
			a.MAC = mac
			p.setTemplate(peer, a)
		}
	}
}

// resolver is the goroutine that resolves next hops for a udp4 port. It allocates only after a
// change, or while a next hop is not verified.
type resolver struct {
	watch   *watch
	shared  *neighbours
	events  *os.File
	event   nexthop.Event // the last one
	running sync.WaitGroup

	macs macTable            // as last passed to the loop
	hops map[netip.Addr]bool // the next hops; true: reported as silent
	due  bool                // refresh after the pause
}

// startResolver passes the MACs that the kernel has already to the loop, and starts the resolver.
// The calling thread must be in the interface's network namespace.
func (w *watch) startResolver() error {
	events, err := subscribe(nexthop.Groups)
	if err != nil {
		return err
	}
	r := &resolver{watch: w, shared: &w.port.neighbours, events: events}
	w.resolver = r
	r.refresh(true)
	entered := make(chan error, 1)
	r.running.Go(func() {
		leave, err := enterNetns(w.netns)
		entered <- err
		if err == nil {
			defer leave()
			r.run()
		}
	})
	return <-entered
}

func (r *resolver) end() {
	_ = r.events.Close() // ends the wait
	r.running.Wait()
}

// run handles neighbour events for next hops immediately. It batches other changes per
// resolvePause, which bounds the work when routes change often.
func (r *resolver) run() {
	for r.events.SetReadDeadline(time.Now().Add(resolvePause)) == nil {
		for r.takeEvent() {
		}
		if !r.watch.stop.Load() && (r.shared.moved.Swap(false) || r.due) {
			r.refresh(true)
		}
	}
}

// takeEvent waits for an event. It returns false when the pause is over or the port is closed.
func (r *resolver) takeEvent() bool {
	_, err := r.events.Read(r.event[:])
	if errors.Is(err, os.ErrDeadlineExceeded) || r.watch.stop.Load() {
		return false
	}
	neighbour, isEntry := r.event.Neighbour()
	_, isHop := r.hops[neighbour]
	switch {
	case err != nil, !isEntry: // err: some events were lost
		r.due = true
	case isHop:
		r.refresh(false)
	}
	return true
}

// refresh reads the kernel's tables. If ask is set, it solicits missing and stale entries.
func (r *resolver) refresh(ask bool) {
	ips := r.shared.wantedIPs()
	r.due = false
	if len(ips) == 0 {
		return
	}
	table, err := nexthop.Read(r.watch.config.Interface, r.watch.port.link.IP)
	if err != nil {
		r.due = true // the interface is away, or the table changed while it was read
		return
	}
	macs, hops := macTable{}, map[netip.Addr]bool{}
	behind := map[netip.Addr]netip.Addr{} // a peer, by its next hop
	for _, ip := range ips {
		hop, err := table.NextHop(ip)
		if err != nil {
			r.due = true
			continue
		}
		hops[hop] = r.hops[hop]
		behind[hop] = ip
		mac, ok := table.MAC(hop)
		if ok {
			macs[ip], hops[hop] = mac, false
		}
	}
	if !maps.Equal(macs, r.macs) {
		r.shared.fresh.Store(&macs)
	}
	first := r.hops == nil // on the first refresh, failed entries predate our request
	r.macs, r.hops = macs, hops
	for hop, peer := range behind {
		r.verify(table, hop, peer, ask, first)
	}
}

// verify solicits a next hop whose entry is missing or stale, and logs once if it does not answer.
func (r *resolver) verify(table *nexthop.Table, hop, peer netip.Addr, ask, quiet bool) {
	var err error
	switch table.State(hop) {
	case netlink.NUD_FAILED:
		err = errors.New("it does not answer ARP")
		if hop.Is6() {
			err = errors.New("it does not answer neighbour solicitations")
		}
	case netlink.NUD_NONE, netlink.NUD_STALE:
	default:
		return // verified, or resolution is in progress
	}
	r.due = true
	if ask {
		refused := table.Solicit(hop, peer)
		if refused != nil {
			err = fmt.Errorf("cannot send to its UDP port %d: %w", nexthop.DiscardPort, refused)
		}
	}
	_, known := table.MAC(hop)
	if err != nil && !known && !quiet && !r.hops[hop] {
		r.hops[hop] = true
		r.watch.tell("%v does not resolve, and is asked again until it does: %v", hop, err)
	}
}

// checkRoutes refuses peers that the kernel could not resolve even if they were up.
func (p *Port) checkRoutes(name string) *Error {
	ips := p.neighbours.wantedIPs()
	if len(ips) == 0 {
		return nil
	}
	table, err := nexthop.Read(name, p.link.IP)
	if table == nil {
		return fault(ErrNoNeighbour, err, "check that netlink works for this process")
	}
	for _, ip := range ips {
		_, err := table.NextHop(ip)
		if err != nil {
			return fault(ErrNoNeighbour, err,
				"there is no route to %v on %s: add one, or give the peer's MAC", ip, name)
		}
	}
	return nil
}
