//go:build system || long

package afxdp

import (
	"errors"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/header"
	"wirepaxos/dataplane/internal/nexthop"
	"wirepaxos/internal/alloctest"
	"wirepaxos/internal/vethtest"
)

var (
	ipC, ipFar = netip.MustParseAddr("10.99.0.3"), netip.MustParseAddr("10.77.0.1")
	macC, macD = header.MAC{2, 0, 0, 0, 0, 0xC}, header.MAC{2, 0, 0, 0, 0, 0xD}
)

// arpHost is end B in a namespace of its own, whose kernel answers ARP.
type arpHost struct {
	*netlink.Handle
	link netlink.Link
}

// newARPNet returns end B without an address, and a configuration of end A with these peers.
func newARPNet(t *testing.T, peers ...PeerAddr) (*arpHost, Config) {
	newNet(t, 1)
	pause := resolvePause
	resolvePause = 5 * time.Millisecond
	t.Cleanup(func() { resolvePause = pause })
	return newARPHost(t), Config{Interface: nameA, Link: LinkUDP4, Mode: ModeCopy, UDPPort: 7000,
		Peers: peers}
}

func newARPHost(t *testing.T) *arpHost {
	home, err := netns.Get()
	must(t, err)
	defer home.Close()
	other, err := netns.New()
	must(t, err)
	defer other.Close()
	handle, err := netlink.NewHandle(unix.NETLINK_ROUTE) // keeps the namespace
	must(t, err)
	t.Cleanup(handle.Close)
	must(t, netns.Set(home))
	must(t, netlink.LinkSetNsFd(byName(t, nameB), int(other)))
	link, err := handle.LinkByName(nameB)
	must(t, err)
	must(t, handle.LinkSetUp(link))
	giveAddress(t, nameA, ipA)
	setARP(t, "retrans_time_ms", "20")
	return &arpHost{handle, link}
}

func setARP(t *testing.T, setting, value string) {
	must(t, os.WriteFile("/proc/sys/net/ipv4/neigh/"+nameA+"/"+setting, []byte(value), 0o644))
}

func prefix(ip netip.Addr, bits int) *net.IPNet {
	return &net.IPNet{IP: ip.AsSlice(), Mask: net.CIDRMask(bits, 32)}
}

func (h *arpHost) answerFor(t *testing.T, ip netip.Addr) {
	must(t, h.AddrAdd(h.link, &netlink.Addr{IPNet: prefix(ip, 24)}))
}

func setEntry(t *testing.T, ip netip.Addr, mac header.MAC) *netlink.Neigh {
	e := &netlink.Neigh{LinkIndex: byName(t, nameA).Attrs().Index, State: netlink.NUD_PERMANENT,
		IP: ip.AsSlice(), HardwareAddr: mac[:]}
	must(t, netlink.NeighSet(e))
	return e
}

// sentTo returns the MAC in a frame to a peer, or zero if the port drops the frame. The frame is
// too short for the peer's kernel, which so has no reason to send ARP requests of its own.
func sentTo(t *testing.T, p *Port, peer dataplane.Peer) (mac header.MAC) {
	var one [1]dataplane.Frame
	if p.Alloc(one[:]) != 1 {
		t.Fatal("no cell")
	}
	one[0].Data, one[0].Peer = one[0].Data[:10], peer
	before := p.counters.TxFrames
	p.TxBurst(one[:])
	if p.counters.TxFrames > before {
		headers := p.Headers(&one[0], true)
		mac = header.Ethernet(headers).Dst()
		header.IPv4(headers[header.EthernetLen:]).SetTotalLen(0)
	}
	p.Flush()
	p.RxBurst(one[:]) // takes new rings
	return mac
}

func awaitMAC(t *testing.T, p *Port, peer dataplane.Peer, want header.MAC) {
	t.Helper()
	eventually(t, "the new MAC", func() bool { return sentTo(t, p, peer) == want })
}

func TestNeighbourThatIsOff(t *testing.T) {
	host, c := newARPNet(t, PeerAddr{IP: ipB}, PeerAddr{IP: ipC})
	host.answerFor(t, ipB)
	var told atomic.Int32
	c.Tell = func(line string) {
		if contains(line, "10.99.0.3 does not resolve") {
			told.Add(1)
		}
	}
	a := openPort(t, c)
	awaitMAC(t, a, 0, macB)
	eventually(t, "the warning", func() bool { return told.Load() > 0 })
	before := a.counters.TxErrors
	if sentTo(t, a, 1) != (header.MAC{}) || a.counters.TxErrors != before+1 {
		t.Error("a frame to the unresolved peer is not dropped and counted")
	}
	time.Sleep(200 * time.Millisecond) // for more failures
	host.answerFor(t, ipC)
	awaitMAC(t, a, 1, macB)
	if told.Load() != 1 {
		t.Errorf("%d warnings", told.Load())
	}
}

// The new machine sends no ARP request, so only the check of a stale entry finds it.
func TestNeighbourIsReplaced(t *testing.T) {
	host, c := newARPNet(t, PeerAddr{IP: ipB}, PeerAddr{IP: ipB, UDPPort: 7001, MAC: macD[:]})
	host.answerFor(t, ipB)
	setARP(t, "base_reachable_time_ms", "100")
	setARP(t, "delay_first_probe_time", "0")
	a := openPort(t, c)
	listed := a.PeerAddr(0)
	awaitMAC(t, a, 0, macB)
	must(t, host.LinkSetHardwareAddr(host.link, macC[:]))
	awaitMAC(t, a, 0, macC)
	if a.PeerAddr(0) != listed || sentTo(t, a, 1) != macD {
		t.Errorf("peer 0 is at %#v; the configured MAC became %v", a.PeerAddr(0), sentTo(t, a, 1))
	}
}

func TestNeighbourEntryIsDeleted(t *testing.T) {
	host, c := newARPNet(t, PeerAddr{IP: ipB}, PeerAddr{IP: ipC})
	entry := setEntry(t, ipB, macD)
	a := openPort(t, c)
	if sentTo(t, a, 0) != macD {
		t.Fatal("the first frame does not use the entry that was there")
	}
	must(t, netlink.NeighDel(entry))
	setEntry(t, ipC, macC)
	awaitMAC(t, a, 1, macC) // so the port has seen the deletion
	if sentTo(t, a, 0) != macD {
		t.Error("the peer has lost its last MAC")
	}
	host.answerFor(t, ipB)
	awaitMAC(t, a, 0, macB)
}

// The route is in a table for our source address, as clouds set it up for a second NIC.
func TestNeighbourIsAGateway(t *testing.T) {
	host, c := newARPNet(t, PeerAddr{IP: ipFar})
	host.answerFor(t, ipB)
	setEntry(t, ipC, macC)
	route := &netlink.Route{Dst: prefix(ipFar, 32), Gw: ipB.AsSlice(), Table: 7}
	rule := netlink.NewRule()
	rule.Src, rule.Table = prefix(ipA, 32), route.Table
	err := netlink.RuleAdd(rule)
	if err != nil {
		t.Logf("the main table serves, for the kernel has no rules: %v", err)
		route.Table = 0
	}
	must(t, netlink.RouteAdd(route))
	a := openPort(t, c)
	awaitMAC(t, a, 0, macB)
	time.Sleep(10 * resolvePause) // until only an event makes the resolver look
	route.Gw = ipC.AsSlice()
	must(t, netlink.RouteReplace(route))
	awaitMAC(t, a, 0, macC)
}

// ip runs commands of iproute2, since package netlink has no nexthop objects. IF is end A.
func ip(t *testing.T, commands string) {
	t.Helper()
	c := exec.Command("ip", "-batch", "-")
	c.Stdin = strings.NewReader(strings.NewReplacer("IF", nameA, "; ", "\n").Replace(commands))
	out, err := c.CombinedOutput()
	if errors.Is(err, exec.ErrNotFound) {
		t.Skip("needs iproute2")
	}
	if err != nil {
		t.Fatalf("ip %s: %v: %s", commands, err, out)
	}
}

// newRoutedNet returns a configuration with the peer ipFar. End B is a router with the addresses
// ipB, fe80::b and fd00::b. The addresses ipC and fe80::c have the fixed entry macC.
func newRoutedNet(t *testing.T) (*arpHost, Config) {
	host, c := newARPNet(t, PeerAddr{IP: ipFar})
	err := os.WriteFile("/proc/sys/net/ipv6/conf/"+nameA+"/disable_ipv6", []byte("0"), 0o644)
	if err != nil {
		t.Skipf("needs IPv6: %v", err)
	}
	host.answerFor(t, ipB)
	for _, address := range []string{"fe80::b/64", "fd00::b/64"} {
		a, err := netlink.ParseAddr(address)
		must(t, err)
		a.Flags = unix.IFA_F_NODAD
		must(t, host.AddrAdd(host.link, a))
	}
	ip(t, "link set lo up; address add fe80::a/64 dev IF nodad")
	setEntry(t, ipC, macC)
	setEntry(t, netip.MustParseAddr("fe80::c"), macC)
	return host, c
}

func TestNeighbourOfEveryKindOfRoute(t *testing.T) {
	const to = "route add 10.77.0.0/16 "
	const other = "link add x type veth peer name y; link set x up; link set y up; "
	for name, commands := range map[string]string{
		"IPv6 gateway":        to + "via inet6 fe80::b dev IF",
		"onlink IPv6 gateway": to + "via inet6 fd00::b dev IF onlink",
		"onlink IPv4 gateway": "route del 10.99.0.0/24; " + to + "via 10.99.0.2 dev IF onlink",
		"nexthop object":      "nexthop add id 1 via fe80::b dev IF; " + to + "nhid 1",
		"nexthop group": other + "nexthop add id 1 via 10.98.0.1 dev x onlink; " +
			"nexthop add id 2 via fe80::b dev IF; nexthop add id 3 group 1/2; " + to + "nhid 3",
		"multipath over two interfaces": other + to +
			"nexthop via 10.98.0.1 dev x onlink weight 256 nexthop via inet6 fe80::b dev IF",
	} {
		t.Run(name, func(t *testing.T) {
			_, c := newRoutedNet(t)
			ip(t, commands)
			awaitMAC(t, openPort(t, c), 0, macB)
		})
	}
}

// With this sysctl the kernel avoids the paths whose gateway does not answer.
func TestNeighbourOfAMultipathRouteIsAlive(t *testing.T) {
	_, c := newRoutedNet(t)
	must(t, os.WriteFile("/proc/sys/net/ipv4/fib_multipath_use_neigh", []byte("1"), 0o644))
	ip(t, "route add 10.77.0.0/16 nexthop via 10.99.0.9 weight 256 nexthop via 10.99.0.2")
	awaitMAC(t, openPort(t, c), 0, macB)
}

func TestNeighbourFollowsANexthopObject(t *testing.T) {
	_, c := newRoutedNet(t)
	// Routing daemons turn off the events for the routes of a changed object.
	must(t, os.WriteFile("/proc/sys/net/ipv4/nexthop_compat_mode", []byte("0"), 0o644))
	ip(t, "nexthop add id 1 via fe80::c dev IF; route add 10.77.0.0/16 nhid 1")
	a := openPort(t, c)
	awaitMAC(t, a, 0, macC)
	time.Sleep(10 * resolvePause) // until only an event makes the resolver look
	setEntry(t, netip.MustParseAddr("fe80::c"), macD)
	awaitMAC(t, a, 0, macD)
	ip(t, "nexthop replace id 1 via fe80::b dev IF")
	awaitMAC(t, a, 0, macB)
}

func TestNeighbourOfAPeerThatMoved(t *testing.T) {
	host, c := newARPNet(t, PeerAddr{IP: ipB, MAC: macD[:]})
	a := openPort(t, c)
	listed := a.PeerAddr(0)
	time.Sleep(10 * resolvePause) // until the resolver is idle
	a.SetPeerAddr(0, dataplane.Addr{MAC: macC, IP: netip.AddrPortFrom(ipC, 7000)})
	if sentTo(t, a, 0) != macC {
		t.Error("the MAC of the peer's frame does not serve at first")
	}
	host.answerFor(t, ipC)
	awaitMAC(t, a, 0, macB)
	a.SetPeerAddr(0, dataplane.Addr{IP: netip.AddrPortFrom(ipC, 7001)})
	if sentTo(t, a, 0) != macB {
		t.Error("another port of a resolved host has no MAC")
	}
	a.SetPeerAddr(0, dataplane.Addr{MAC: macC, IP: listed.IP})
	if sentTo(t, a, 0) != macD || a.PeerAddr(0) != listed {
		t.Error("the configured address has lost its MAC")
	}
}

func TestNeighbourOnANewInterface(t *testing.T) {
	_, c := newARPNet(t, PeerAddr{IP: ipB})
	setEntry(t, ipB, macD)
	a := openPort(t, c)
	must(t, netlink.LinkDel(byName(t, nameA)))
	must(t, vethtest.Add(1, macA[:]))
	vethtest.SetUp(t)
	newARPHost(t).answerFor(t, ipB)
	eventually(t, "the new socket", func() bool {
		a.RxBurst(make([]dataplane.Frame, 1))
		return a.Health().Reopened > 0
	})
	awaitMAC(t, a, 0, macB)
}

func TestNeighbourIsTakenWithoutAllocating(t *testing.T) {
	_, c := newARPNet(t, PeerAddr{IP: ipB})
	a := openPort(t, c)
	a.watch.stop.Store(true)
	a.watch.resolver.end() // it would replace the table
	macs := &macTable{ipB: macC}
	allocs := alloctest.PerRun(10, func() {
		a.neighbours.fresh.Store(macs)
		a.TxBurst(nil)
	})
	if allocs != 0 || sentTo(t, a, 0) != macC {
		t.Errorf("%v allocations, and frames go to %v", allocs, sentTo(t, a, 0))
	}
}

// Roles of the systemd units have only CAP_NET_RAW.
func TestNeighbourNeedsNoAdministrator(t *testing.T) {
	host, _ := newARPNet(t)
	host.answerFor(t, ipB)
	thread := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var all [2]unix.CapUserData
	must(t, unix.Capget(&thread, &all[0]))
	few := all
	few[0].Effective, few[1].Effective = 1<<unix.CAP_NET_RAW, 0
	must(t, unix.Capset(&thread, &few[0]))
	defer func() { must(t, unix.Capset(&thread, &all[0])) }()
	events, err := subscribe(nexthop.Groups)
	must(t, err)
	defer events.Close()
	eventually(t, "the entry", func() bool {
		table, err := nexthop.Read(nameA, ipA)
		must(t, err)
		hop, err := table.NextHop(ipB)
		must(t, err)
		must(t, table.Solicit(hop, ipB))
		mac, _ := table.MAC(hop)
		return mac == macB
	})
}
