package udp

import (
	"net"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/internal/tier"
	"wirepaxos/internal/vethtest"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// hostAt returns the address of a host on the network that newNetwork makes.
func hostAt(host byte) netip.AddrPort {
	return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 9, 0, host}), 7000)
}

// newNetwork moves the test to a namespace whose interface has the hosts 1 and 2. Nobody answers
// ARP for the others.
func newNetwork(t *testing.T, mtu int) netlink.Link {
	vethtest.New(t, 1)
	must(t, netlink.LinkSetUp(vethtest.Link(t, "lo")))
	link := vethtest.Link(t, vethtest.A)
	must(t, netlink.LinkSetMTU(link, mtu))
	for _, host := range []byte{1, 2} {
		must(t, netlink.AddrAdd(link, &netlink.Addr{IPNet: &net.IPNet{
			IP: hostAt(host).Addr().AsSlice(), Mask: net.CIDRMask(24, 32)}}))
	}
	return link
}

// resolve enters a host into the ARP table.
func resolve(t *testing.T, link netlink.Link, host byte) {
	must(t, netlink.NeighSet(&netlink.Neigh{LinkIndex: link.Attrs().Index,
		State: netlink.NUD_PERMANENT, IP: hostAt(host).Addr().AsSlice(),
		HardwareAddr: net.HardwareAddr{2, 0, 0, 0, 1, host}}))
}

// flushAll flushes until nothing is queued.
func flushAll(t *testing.T, p *Port) {
	t.Helper()
	for range 2 * len(p.queue.frames) {
		p.Flush()
	}
	if !p.queue.empty() {
		t.Fatalf("the kernel does not take %d frames", len(p.queue.frames))
	}
}

// Frames that wait for ARP leave room in the send buffer for those to living hosts.
func TestPoweredOffHosts(t *testing.T) {
	tier.System(t)
	link := newNetwork(t, 1500)
	a := mustOpen(t, Config{Listen: hostAt(1), SocketBytes: 128 << 10,
		Peers: []netip.AddrPort{hostAt(2), hostAt(3), hostAt(4), hostAt(5)}})
	b := mustOpen(t, Config{Listen: hostAt(2), Peers: []netip.AddrPort{hostAt(1)}})
	for range 500 {
		queueFrames(t, a, 4, 1000, 1000, 1000, 1000)
		flushAll(t, a)
		expectFrames(t, b, 1, 0, 0, 1000)
	}
	if note := a.Info().Note; !strings.Contains(note, "10.9.0.3:7000 are dropped") {
		t.Errorf("note %q", note)
	}
	// Once resolved, they get every frame again, also if they stay silent.
	for host := range byte(3) {
		resolve(t, link, 3+host)
		a.neighbours[1+host].checkAt = 0
	}
	dropped := a.counters.TxErrors
	for range 100 {
		queueFrames(t, a, 4, 1000, 1000, 1000, 1000)
		flushAll(t, a)
	}
	if a.counters.TxErrors != dropped || a.neighbourNote() != "" {
		t.Errorf("%d more frames were dropped: %s", a.counters.TxErrors-dropped, a.neighbourNote())
	}
}

// An unresolved host gets a frame now and then, which makes the kernel ask for it again.
func TestUnresolvedHostIsRetried(t *testing.T) {
	tier.System(t)
	newNetwork(t, 1500)
	a := mustOpen(t, Config{Listen: hostAt(1), Peers: []netip.AddrPort{hostAt(3)}})
	queueFrames(t, a, 1, 100)
	flushAll(t, a)
	admitted := 0
	for now := int64(0); now < 4*retryNs; now += retryNs / 100 {
		if a.renewCredit(0, now) {
			admitted++
		}
	}
	if admitted != 4 {
		t.Errorf("%d frames in 4 retry times", admitted)
	}
}

// The kernel fragments by the path MTU that it knows, unless that is turned off for the peer.
// A frame that is too long for the interface takes no other frame with it.
func TestSetFragmenting(t *testing.T) {
	tier.System(t)
	link := newNetwork(t, 1460)
	resolve(t, link, 3)
	resolve(t, link, 4)
	must(t, netlink.RouteAdd(&netlink.Route{LinkIndex: link.Attrs().Index, MTU: 1280,
		Dst: &net.IPNet{IP: hostAt(0).Addr().AsSlice(), Mask: net.CIDRMask(28, 32)}}))
	a := mustOpen(t, Config{Listen: hostAt(1), Peers: []netip.AddrPort{hostAt(3), hostAt(4)}})
	if a.MTU() != defaultMTU || a.UnfragmentedMTU() != 1432 {
		t.Errorf("MTU %d, unfragmented %d", a.MTU(), a.UnfragmentedMTU())
	}
	a.SetSegmenting(false) // the interface would count a GSO batch as one packet
	sent := func() uint64 { return vethtest.Link(t, vethtest.A).Attrs().Statistics.TxPackets }
	for _, c := range []struct {
		first, second   bool // may be fragmented
		lengths         []int
		packets, errors uint64
	}{
		{true, true, []int{1472, 1432}, 4, 0},
		{false, true, []int{1432, 1472, 1432, 100}, 5, 0},
		{false, false, []int{1433, 1432, 1432, 100}, 3, 1},
		{true, false, []int{1472, 1432}, 3, 0},
	} {
		a.SetFragmenting(0, c.first)
		a.SetFragmenting(1, c.second)
		before := sent()
		a.counters.TxErrors = 0
		queueFrames(t, a, 2, c.lengths...)
		flushAll(t, a)
		if packets := sent() - before; packets != c.packets || a.counters.TxErrors != c.errors {
			t.Errorf("%+v: %d packets, %d errors", c, packets, a.counters.TxErrors)
		}
	}
}

// The port needs no socket option. Sandboxes such as gVisor refuse some.
func TestAllOptionsRefused(t *testing.T) {
	setOption = func(int, int, int, int) error { return unix.ENOPROTOOPT }
	defer func() { setOption = unix.SetsockoptInt }()
	addrA, addrB := freshAddr(), freshAddr()
	a := mustOpen(t, Config{Listen: addrA, Peers: []netip.AddrPort{addrB}})
	b := mustOpen(t, Config{Listen: addrB, Peers: []netip.AddrPort{addrA}})
	a.SetFragmenting(0, false)
	queueFrames(t, a, 1, 1000, 1000)
	flushAll(t, a)
	expectFrames(t, b, 8, 0, 1, 1000, 1000)
	if note := b.Info().Note; !strings.Contains(note, "drops are not counted") {
		t.Errorf("note %q", note)
	}
}

// RxCapacity frames wait in the socket's buffer, and twice as many do not.
func TestRxCapacity(t *testing.T) {
	for _, mtu := range []int{1200, defaultMTU, 4096} {
		addrA, addrB := freshAddr(), freshAddr()
		a := mustOpen(t, Config{Listen: addrA, Peers: []netip.AddrPort{addrB}, MTU: mtu,
			NoSegments: true})
		b := mustOpen(t, Config{Listen: addrB, Peers: []netip.AddrPort{addrA}, MTU: mtu,
			SocketBytes: 128 << 10})
		capacity := b.RxCapacity()
		queueFrames(t, a, 1, slices.Repeat([]int{mtu}, 2*capacity+2)...)
		flushAll(t, a)
		frames, got := make([]dataplane.Frame, 8*capacity), 0
		for range 2 * capacity {
			got += b.RxBurst(frames[got:])
		}
		if got < capacity || got > 2*capacity {
			t.Errorf("MTU %d: the buffer held %d frames, RxCapacity is %d", mtu, got, capacity)
		}
	}
}
