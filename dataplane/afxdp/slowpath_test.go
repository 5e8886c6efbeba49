//go:build system || long

package afxdp

import (
	"bytes"
	"net"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/safchain/ethtool"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/header"
	"wirepaxos/internal/eintr"
)

// crossed opens a on queue 0 and b on queue 1. A veth delivers a packet on the queue of the same
// number as it was sent on, so all frames between them take the slow path.
func crossed(t *testing.T, link string, change func(c *Config)) (a, b *Port) {
	newNet(t, 2)
	ca, cb := ends(link)
	change(&ca)
	change(&cb)
	return openPort(t, ca), openPort(t, onQueue(cb, 1))
}

// The slow path takes the packets of the port's link, with or without a VLAN, and no others.
func TestSlowPathFilter(t *testing.T) {
	const tag, ip = header.EthernetLen, header.EthernetLen + header.TagLen
	for link, others := range map[string][]int{ // bytes that make a packet another's
		LinkEthernet: {tag + 1, tag + 3},
		LinkUDP4:     {tag + 1, tag + 3, ip, ip + 7, ip + 9, ip + 19, ip + header.IPv4Len + 3},
	} {
		t.Run(link, func(t *testing.T) {
			a, b := crossed(t, link, func(c *Config) { c.VLAN = 7 })
			exchange(t, a, b)
			var one [1]dataplane.Frame
			for _, at := range others {
				a.Alloc(one[:])
				one[0].Data, one[0].Peer = one[0].Data[:64], 0
				a.TxBurst(one[:])
				a.Headers(&one[0], true)[at] ^= 1
				a.Flush()
			}
			exchange(t, a, b)
			refresh(t, b)
			if c := b.Counters(); c.RxFrames != 2 || c.RxSlow != 2 || c.RxMalformed != 0 ||
				!strings.HasSuffix(b.Info().Steer, "--vlan 7 --queue 1") {
				t.Errorf("%+v, %+v", c, b.Info())
			}
		})
	}
}

// Neither path starves the other, and a port knows by which one a burst came.
func TestPathsTakeTurns(t *testing.T) {
	a0, b := crossed(t, LinkEthernet, func(*Config) {})
	ca, _ := ends(LinkEthernet)
	a1 := openPort(t, onQueue(ca, 1))
	const frames, slowSize, fastSize = 8, 100, 200
	sendSome(a0, frames, slowSize)
	sendSome(a1, frames, fastSize)
	eventually(t, "all frames", func() bool {
		last := wordAt(b.slow.ring, (frames-1)*b.slow.slot)
		return b.rx.producer.Load() == frames && last.Load() != unix.TP_STATUS_KERNEL
	})
	var one [1]dataplane.Frame
	for i := range 2 * frames {
		slow := i%2 == 0
		if b.RxBurst(one[:]) != 1 || b.BurstWasSlow() != slow ||
			(len(one[0].Data) == slowSize) != slow {
			t.Fatalf("burst %d: %d bytes, slow: %v", i, len(one[0].Data), b.BurstWasSlow())
		}
		b.Free(one[:])
	}
}

// What does not fit the slow path's ring is counted.
func TestSlowPathCountsDrops(t *testing.T) {
	a, b := crossed(t, LinkEthernet, func(*Config) {})
	eventually(t, "drops", func() bool {
		sendSome(a, 64, 100)
		must(t, b.RefreshDriverCounters())
		return b.Counters().RxDropped > DefaultFillRing
	})
}

// The slow path outlives its interface, and never keeps a loop from sleeping while that is away.
func TestSlowPathAfterTheInterfaceWasAway(t *testing.T) {
	a, b := crossed(t, LinkEthernet, func(*Config) {})
	sleeps := func(state string) {
		t.Helper()
		eventually(t, "a sleep with the link "+state, func() bool {
			breathe(a)
			breathe(b)
			fds := dataplane.PollFDs(a)
			_, err := eintr.WaitForAny(fds, 0)
			return a.Health().State == state && err == nil && fds[1].Revents == 0
		})
	}
	must(t, netlink.LinkSetDown(byName(t, nameA)))
	sleeps(LinkDown)
	must(t, netlink.LinkSetUp(byName(t, nameA)))
	sleeps(LinkUp)
	unplug(t)
	sleeps(LinkGone)
	plug(t, 2, macA[:])
	reopened(t, a, 1)
	reopened(t, b, 1)
	eventually(t, "a frame by the slow path", func() bool {
		sendSome(b, 1, 100)
		breathe(a)
		return a.Counters().RxSlow > 0
	})
}

// The kernel sees the datagrams of the slow path too, and must not answer that the port is closed.
// Nor must it count them as errors.
func TestSlowPathCausesNoICMP(t *testing.T) {
	newNet(t, 2)
	giveAddress(t, nameA, ipA)
	ca, cb := ends(LinkUDP4)
	a := openPort(t, ca)
	b := openPort(t, onQueue(cb, 1))
	var counts []string // InDatagrams, NoPorts, InErrors
	eventually(t, "the kernel to count 100 datagrams", func() bool {
		exchange(t, a, b)
		text, err := os.ReadFile("/proc/thread-self/net/snmp")
		must(t, err)
		counts = strings.Fields(string(text[strings.LastIndex(string(text), "\nUdp: "):]))[1:4]
		return len(strings.Join(counts, "")) >= len("100"+"0"+"0")
	})
	if n := a.Counters().RxSyscalls; n != 0 {
		t.Errorf("the loop made %d system calls to receive", n)
	}
	if counts[1] != "0" || counts[2] != "0" {
		t.Errorf("%s datagrams came for a closed port, and %s were errors", counts[1], counts[2])
	}
	must(t, a.Close())
	again, err := net.ListenUDP("udp4", &net.UDPAddr{IP: ipA.AsSlice(), Port: int(ca.UDPPort)})
	must(t, err)
	must(t, again.Close())
}

// Only a packet on the AF_XDP socket tells the kernel what to poll.
func TestSlowPathKeepsBusyPolling(t *testing.T) {
	pretendNAPI(t, 0)
	a, b := crossed(t, LinkEthernet, func(c *Config) { c.BusyPoll.Prefer = true })
	exchange(t, a, b)
	breathe(b)
	if !b.busyPoll || b.stall.hasNAPI {
		t.Errorf("the port has decided without a packet: %+v", b.Info())
	}
}

// Datagrams that GRO has joined arrive one by one, whether or not they fit a slot together.
func TestSlowPathSplitsJoinedPackets(t *testing.T) {
	newNet(t, 2)
	giveAddress(t, nameA, ipA)
	e, err := ethtool.NewEthtool()
	must(t, err)
	defer e.Close()
	must(t, e.Change(nameB, map[string]bool{"rx-gro": true, "rx-gro-list": true}))
	_, cb := ends(LinkUDP4)
	b := openPort(t, cb)
	if b.slow.joined == nil {
		t.Skip("needs Linux 6.4")
	}
	must(t, b.steering.sockets.Delete(uint32(0))) // the kernel may send on either queue
	must(t, netlink.NeighSet(&netlink.Neigh{LinkIndex: byName(t, nameA).Attrs().Index,
		State: netlink.NUD_PERMANENT, IP: ipB.AsSlice(), HardwareAddr: macB[:]}))
	sender, err := unix.Socket(unix.AF_INET, unix.SOCK_DGRAM|unix.SOCK_CLOEXEC, 0)
	must(t, err)
	defer unix.Close(sender)
	must(t, unix.Bind(sender, &unix.SockaddrInet4{Addr: ipA.As4(), Port: int(cb.UDPPort)}))
	for _, size := range []int{100, 1400} {
		must(t, unix.SetsockoptInt(sender, unix.SOL_UDP, unix.UDP_SEGMENT, size))
		eventually(t, "a joined packet", func() (joined bool) {
			data := payload(10*size + 30)
			must(t, unix.Sendto(sender, data, 0,
				&unix.SockaddrInet4{Addr: ipB.As4(), Port: int(cb.UDPPort)}))
			for want := range slices.Chunk(data, size) {
				eventually(t, "a datagram", b.slow.waiting)
				var one [1]dataplane.Frame
				if b.RxBurst(one[:]) != 1 || !bytes.Equal(one[0].Data, want) {
					t.Fatalf("got %d bytes, want %d: %+v", len(one[0].Data), len(want), b.counters)
				}
				b.Free(one[:])
				joined = joined || b.slow.arrival.segment == size
			}
			return joined
		})
	}
}

// Steering does not help if XDP sees no tags. A bridge moves the tag out of a packet, and a veth
// leaves it there, like a NIC that strips tags.
func TestSlowPathForStrippedTags(t *testing.T) {
	newNet(t, 1)
	bridge := &netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: "br", Flags: net.FlagUp}}
	if err := netlink.LinkAdd(bridge); err != nil {
		t.Skipf("needs a bridge: %v", err)
	}
	must(t, netlink.LinkAdd(&netlink.Veth{PeerName: "sender",
		LinkAttrs: netlink.LinkAttrs{Name: "in", Flags: net.FlagUp, MasterIndex: bridge.Index}}))
	must(t, netlink.LinkSetUp(byName(t, "sender")))
	must(t, netlink.LinkSetMaster(byName(t, nameA), bridge))
	from := header.Addr{MAC: header.MAC(byName(t, "sender").Attrs().HardwareAddr)}
	b := openPort(t, Config{Interface: nameB, VLAN: 7, Peers: []PeerAddr{{MAC: from.MAC[:]}}})
	send := rawSocket(t, "sender")
	eventually(t, "a frame", func() bool {
		_ = send(packetTo(t, b, from, payload(100))) // the links may not be ready
		breathe(b)
		return b.counters.RxFrames > 0
	})
	refresh(t, b)
	if got := b.Info().Steer; got != "wirepaxos nic tune "+nameB+" --keep-vlan-tags" {
		t.Errorf("the advice is %q: %+v", got, b.counters)
	}
}
