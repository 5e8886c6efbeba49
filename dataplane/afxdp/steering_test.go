//go:build system || long

package afxdp

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/header"
	"wirepaxos/internal/systemtest"
)

// giveAddress gives an end of the pair an IPv4 address.
func giveAddress(t *testing.T, name string, ip netip.Addr) {
	t.Helper()
	must(t, netlink.AddrAdd(byName(t, name),
		&netlink.Addr{IPNet: &net.IPNet{IP: ip.AsSlice(), Mask: net.CIDRMask(24, 32)}}))
}

// A UDP datagram to another port reaches the kernel's socket on the same interface.
func TestRestGoesToTheKernel(t *testing.T) {
	newNet(t, 1)
	giveAddress(t, nameA, ipA)
	ca, _ := ends(LinkUDP4)
	ca.Peers = []PeerAddr{{MAC: macB[:], IP: ipB, UDPPort: 7001}}
	a := openPort(t, ca)
	kernelSocket, err := net.ListenUDP("udp4", &net.UDPAddr{IP: ipA.AsSlice(), Port: 7100})
	must(t, err)
	defer kernelSocket.Close()

	l := header.Link{Kind: header.UDP4, MAC: macB, IP: ipB, Port: 7001}
	inject := rawSocket(t, nameB)
	say := func(port uint16, payload string) {
		tmpl, err := l.Template(header.Addr{MAC: macA, IP: ipA, Port: port})
		must(t, err)
		packet := make([]byte, header.MinPacket)
		copy(packet[tmpl.Len():], payload)
		tmpl.Put(packet, len(payload))
		must(t, inject(packet))
	}
	// The kernel drops packets from an address that it would not route back over the same
	// interface.
	say(7100, "theirs")
	must(t, kernelSocket.SetReadDeadline(time.Now().Add(waitTimeout)))
	buf := make([]byte, 64)
	n, from, err := kernelSocket.ReadFromUDPAddrPort(buf)
	must(t, err)
	if string(buf[:n]) != "theirs" || from.Addr() != ipB {
		t.Fatalf("%q from %v", buf[:n], from)
	}
	say(7000, "ours")
	var frames [8]dataplane.Frame
	eventually(t, "our datagram", func() bool { return a.RxBurst(frames[:]) == 1 })
	if string(frames[0].Data) != "ours" || frames[0].Peer != 0 {
		t.Fatalf("%q from peer %d", frames[0].Data, frames[0].Peer)
	}
	a.Free(frames[:1])
}

// Frames with another VLAN tag, or without one, are not ours.
func TestVLAN(t *testing.T) {
	for _, link := range []string{LinkEthernet, LinkUDP4} {
		t.Run(link, func(t *testing.T) {
			newNet(t, 1)
			ca, cb := ends(link)
			ca.VLAN, cb.VLAN = 7, 7
			a, b := openPort(t, ca), openPort(t, cb)
			exchange(t, a, b)
			inject := rawSocket(t, nameA)
			own := packetTo(t, b, header.Addr{MAC: macA, IP: ipA, Port: 7000}, make([]byte, 64))
			other := append([]byte(nil), own...)
			header.Tag(other[header.EthernetLen:]).SetVLAN(8)
			before := b.Counters().RxFrames
			must(t, inject(other))
			must(t, inject(own))
			var frames [8]dataplane.Frame
			eventually(t, "our frame",
				func() bool { n := b.RxBurst(frames[:]); b.Free(frames[:n]); return n > 0 })
			if c := b.Counters(); c.RxFrames != before+1 || c.RxMalformed != 0 {
				t.Fatalf("%+v", c)
			}
		})
	}
}

// Our frames on a queue without a socket go to the kernel and are counted.
func TestUnsteeredIsCounted(t *testing.T) {
	newNet(t, 2)
	ca, cb := ends(LinkEthernet)
	told := &lines{}
	ca.Tell = told.tell
	a := openPort(t, ca)
	b0, b1 := openPort(t, cb), openPort(t, onQueue(cb, 1))
	exchange(t, a, b0)
	const frames = 10
	for range frames {
		var one [1]dataplane.Frame
		b1.Alloc(one[:])
		one[0].Data, one[0].Peer = one[0].Data[:64], 0
		b1.TxBurst(one[:])
		b1.Flush()
	}
	eventually(t, "the count of unsteered frames", func() bool {
		refresh(t, a)
		return a.Counters().Unsteered == frames
	})
	refresh(t, a)
	told.expect(t, a, "a veth cannot steer frames")
	// A port that opens later does not count earlier frames.
	a1 := openPort(t, onQueue(ca, 1))
	refresh(t, a1)
	if n := a1.Counters().Unsteered; n != 0 {
		t.Fatalf("%d unsteered frames before the port was there", n)
	}
	exchange(t, a1, b1)
}

// If the driver refuses native XDP, the port works in generic mode and says so, but not for
// zero-copy.
func TestGenericFallback(t *testing.T) {
	newNet(t, 1)
	// A veth refuses native XDP if its peer has more transmit queues than it has receive queues.
	must(t, netlink.LinkDel(byName(t, nameA)))
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.NumRxQueues, attrs.NumTxQueues, attrs.HardwareAddr = nameA, 1, 1, macA[:]
	must(t, netlink.LinkAdd(&netlink.Veth{LinkAttrs: attrs, PeerName: nameB,
		PeerHardwareAddr: macB[:],
		PeerNumRxQueues:  2, PeerNumTxQueues: 2}))
	must(t, netlink.LinkSetUp(byName(t, nameA)))
	must(t, netlink.LinkSetUp(byName(t, nameB)))
	ca, cb := ends(LinkEthernet)
	ca.Mode = ModeZeroCopy
	if _, err := Open(ca); kind(t, err) != ErrNoZeroCopy {
		t.Fatal(err)
	}
	ca.Mode = ModeAuto
	a, b := openPort(t, ca), openPort(t, cb)
	if info := a.Info(); info.Mode != "generic" || info.Note == "" {
		t.Fatalf("%+v", info)
	}
	t.Log(a.Info().Note)
	if info := b.Info(); info.Mode != ModeCopy || info.Note != "" {
		t.Fatalf("%+v", info)
	}
	exchange(t, a, b)
}

// "auto" becomes copy mode on a driver without zero-copy.
func TestAutoBecomesCopy(t *testing.T) {
	newNet(t, 1)
	ca, _ := ends(LinkEthernet)
	ca.Mode = ModeAuto
	if got := openPort(t, ca).Info(); got.Mode != ModeCopy || got.Note != "" {
		t.Fatalf("%+v", got)
	}
}

// Two peers on one host are told apart by their UDP ports.
func TestPeersOfOneHost(t *testing.T) {
	newNet(t, 1)
	ca, _ := ends(LinkUDP4)
	ca.Peers = []PeerAddr{{MAC: macB[:], IP: ipB, UDPPort: 7001},
		{MAC: macB[:], IP: ipB, UDPPort: 7002}}
	a := openPort(t, ca)
	inject := rawSocket(t, nameB)
	var one [1]dataplane.Frame
	for i, port := range []uint16{7001, 7002} {
		must(t, inject(packetTo(t, a, header.Addr{MAC: macB, IP: ipB, Port: port}, []byte{1})))
		eventually(t, "the frame", func() bool { return a.RxBurst(one[:]) == 1 })
		if one[0].Peer != dataplane.Peer(i) {
			t.Fatalf("from port %d: peer %d", port, one[0].Peer)
		}
		a.Free(one[:])
	}
}

func TestBroadcast(t *testing.T) {
	newNet(t, 1)
	ca, cb := ends(LinkEthernet)
	ca.Peers = append(ca.Peers, PeerAddr{MAC: net.HardwareAddr{0xFF, 0xFF, 0xFF, 0xFF, 0xFF, 0xFF}})
	a, b := openPort(t, ca), openPort(t, cb)
	var one [1]dataplane.Frame
	a.Alloc(one[:])
	one[0].Data, one[0].Peer = one[0].Data[:64], 1
	a.TxBurst(one[:])
	a.Flush()
	eventually(t, "the broadcast", func() bool { return b.RxBurst(one[:]) == 1 })
	if one[0].Peer != 0 {
		t.Fatalf("from peer %d", one[0].Peer)
	}
	b.Free(one[:])
}

// An echo costs at most one system call a burst, and waiting none.
func TestSystemCallsPerBurst(t *testing.T) {
	for _, link := range []string{LinkEthernet, LinkUDP4} {
		t.Run(link, func(t *testing.T) {
			a, b := openPair(t, link)
			const rounds, burst = 2000, 16
			var rx, tx [burst]dataplane.Frame
			bursts, got := uint64(0), 0
			for range rounds {
				n := a.Alloc(tx[:])
				for i := range tx[:n] {
					tx[i].Data, tx[i].Peer = tx[i].Data[:64], 0
				}
				a.TxBurst(tx[:n])
				a.Flush()
				for start := time.Now(); n > 0 && time.Since(start) < waitTimeout; {
					k := b.RxBurst(rx[:])
					if k > 0 {
						bursts++
						b.Free(rx[:k])
						b.Free(tx[:0])
						b.Alloc(tx[:k])
						for i := range tx[:k] {
							tx[i].Data, tx[i].Peer = tx[i].Data[:64], 0
						}
						b.TxBurst(tx[:k])
						b.Flush()
					}
					back := a.RxBurst(rx[:])
					a.Free(rx[:back])
					got += back
					n -= back
				}
			}
			if got != rounds*burst {
				t.Fatalf("%d of %d frames came back", got, rounds*burst)
			}
			if c := a.Counters(); c.Syscalls() > rounds {
				t.Errorf("a: %d system calls in %d bursts", c.Syscalls(), rounds)
			}
			if c := b.Counters(); c.Syscalls() > bursts {
				t.Errorf("b: %d system calls in %d bursts", c.Syscalls(), bursts)
			}
			t.Logf("system calls: a %d in %d bursts, b %d in %d", a.Counters().Syscalls(), rounds,
				b.Counters().Syscalls(), bursts)
		})
	}
}

// One Flush sends everything that TxBurst took, beyond the kernel's default budget for a call.
func TestOneKickSendsAll(t *testing.T) {
	a, b := openPair(t, LinkEthernet)
	if err := unix.SetsockoptInt(a.fd, unix.SOL_XDP, unix.XDP_MAX_TX_SKB_BUDGET, 0); err ==
		unix.ENOPROTOOPT { // a kernel that has the option refuses the value
		t.Skip("needs XDP_MAX_TX_SKB_BUDGET")
	}
	const n = 200
	var tx [n]dataplane.Frame
	if a.Alloc(tx[:]) != n {
		t.Fatal("no cells")
	}
	for i := range tx {
		tx[i].Data, tx[i].Peer = tx[i].Data[:64], 0
	}
	before := a.Counters().TxSyscalls
	if a.TxBurst(tx[:]) != n {
		t.Fatal("not taken")
	}
	a.Flush()
	if calls := a.Counters().TxSyscalls - before; calls != 1 || a.txPending {
		t.Fatalf("%d calls, pending %v", calls, a.txPending)
	}
	got := 0
	eventually(t, "all frames",
		func() bool { k := b.RxBurst(tx[:]); b.Free(tx[:k]); got += k; return got == n })
}

// Frames that the receiver had no cell for are counted.
func TestDroppedIsCounted(t *testing.T) {
	a, b := openPair(t, LinkEthernet)
	const frames = 3 * DefaultFillRing
	var some [64]dataplane.Frame
	for range frames / len(some) {
		n := a.Alloc(some[:])
		for i := range some[:n] {
			some[i].Data, some[i].Peer = some[i].Data[:64], 0
		}
		a.Free(some[a.TxBurst(some[:n]):n])
		a.Flush()
	}
	eventually(t, "all frames", func() bool {
		a.Flush()
		b.Free(some[:b.RxBurst(some[:])])
		refresh(t, b)
		return b.Counters().RxFrames+b.Counters().RxDropped+
			a.Counters().TxErrors == a.Counters().TxFrames
	})
	if b.Counters().RxDropped == 0 {
		t.Fatal("nothing was dropped: the test proves nothing")
	}
}

// A port works whether or not busy polling is available.
func TestBusyPoll(t *testing.T) {
	systemtest.NeedKernel(t, "5.11", "busy polling")
	newNet(t, 1)
	ca, cb := ends(LinkEthernet)
	ca.BusyPoll = BusyPoll{Prefer: true}
	a, b := openPort(t, ca), openPort(t, cb)
	if a.busyPoll == contains(a.Info().Note, "no busy polling") {
		t.Fatalf("busy-polling %v, but %+v", a.busyPoll, a.Info())
	}
	t.Logf("busy-polling %v %s", a.busyPoll, a.Info().Note)
	exchange(t, a, b)
}

// A port survives an interface that goes down, and one that is deleted.
func TestInterfaceGoesDown(t *testing.T) {
	a, b := openPair(t, LinkEthernet)
	exchange(t, a, b)
	must(t, netlink.LinkSetDown(byName(t, nameA)))
	var one [1]dataplane.Frame
	for range 100 {
		if a.Alloc(one[:]) == 1 {
			one[0].Data, one[0].Peer = one[0].Data[:64], 0
			a.Free(one[a.TxBurst(one[:]):])
		}
		a.Flush()
	}
	if !a.Arm() {
		t.Error("a loop would spin for an interface that is down")
	}
	must(t, netlink.LinkSetUp(byName(t, nameA)))
	drained := func() bool {
		a.Flush()
		n := b.RxBurst(one[:])
		b.Free(one[:n])
		return n == 0 && !a.txPending
	}
	eventually(t, "what waited to go", drained)
	for range 10000 { // what was on its way arrives
		drained()
	}
	exchange(t, a, b)

	must(t, netlink.LinkDel(byName(t, nameA)))
	for range 100 {
		if a.Alloc(one[:]) == 1 {
			one[0].Data, one[0].Peer = one[0].Data[:64], 0
			a.Free(one[a.TxBurst(one[:]):])
		}
		a.Flush()
		a.Free(one[:a.RxBurst(one[:])])
		a.Arm()
	}
}
