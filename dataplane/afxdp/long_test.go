//go:build system || long

package afxdp

import (
	"bytes"
	"testing"

	"github.com/cilium/ebpf"
	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/internal/systemtest"
)

// jumbo is the MTU of most networks with jumbo frames.
const jumbo = 9000

// needLong gives both ends of the pair that MTU. It skips the test on a kernel without packets of
// several buffers.
func needLong(t testing.TB) {
	t.Helper()
	if err := probeSeveral(); err != nil {
		t.Skipf("needs Linux 6.6: %v", err)
	}
	for _, name := range []string{nameA, nameB} {
		must(t, netlink.LinkSetMTU(byName(t, name), jumbo))
	}
}

func newFakeLong(t testing.TB) (*Port, *kernel) {
	t.Helper()
	c := newCells(2*fakeRing, LargeCell, fakeRing)
	c.divide()
	return newFakeOf(t, c, jumbo)
}

func payload(length int) []byte {
	b := make([]byte, length)
	for i := range b {
		b[i] = byte(i * 7 / 3)
	}
	return b
}

// A packet of several cells may continue in the next burst. Cells of packets that are too long, or
// that find no free jumbo buffer, do not leak.
func TestGather(t *testing.T) {
	p, k := newFakeLong(t)
	var frames [16]dataplane.Frame
	one := func(want []byte) {
		t.Helper()
		n := 0
		for range 8 {
			n += p.RxBurst(frames[n : n+1])
			expectCells(t, p)
		}
		if n != 1 || !bytes.Equal(frames[0].Data, want) {
			t.Fatalf("%d frames, %d bytes instead of %d", n, len(frames[0].Data), len(want))
		}
	}
	space := LongRoom()
	for round, length := range []int{jumbo, 100, LargeCell - rxHeadroom, LargeCell, space} {
		if !k.deliver(packet(t, payload(length))) {
			t.Fatal("no cells to receive into")
		}
		one(payload(length))
		if h := p.Headers(&frames[0], true); !bytes.Equal(h, packet(t, nil)[:p.headerLen]) {
			t.Errorf("round %d: headers %x", round, h)
		}
		p.Free(frames[:1])
	}
	// The next packet is gathered in front of the one that is held, and must not run into it.
	k.deliver(packet(t, payload(space)))
	k.deliver(packet(t, payload(space)))
	if n := p.RxBurst(frames[:]); n != 2 {
		t.Fatalf("%d frames", n)
	}
	held := frames[1]
	p.Free(frames[:1])
	for range 100 {
		if !k.deliver(packet(t, payload(space+1))) || !k.deliver(packet(t, payload(5*LargeCell))) ||
			!k.deliver(packet(t, payload(9))) {
			t.Fatal("no cells to receive into")
		}
		if n := p.RxBurst(frames[:]); n != 1 || len(frames[0].Data) != 9 {
			t.Fatalf("%d frames", n)
		}
		p.Free(frames[:1])
		p.RxBurst(frames[:]) // nothing has come: fills the fill ring
	}
	if c := p.counters; c.RxMalformed != 200 || !bytes.Equal(held.Data, payload(space)) {
		t.Fatalf("a held frame has changed, or %+v", c)
	}
	expectCells(t, p)
}

// A caller that holds all long frames still gets short ones, and can send. Lost packets are
// counted.
func TestNoCellToGatherIn(t *testing.T) {
	p, k := newFakeLong(t)
	var held []dataplane.Frame
	var frames [16]dataplane.Frame
	const rounds = 100
	for range rounds {
		k.deliver(packet(t, payload(jumbo)))
		held = append(held, frames[:p.RxBurst(frames[:])]...)
		k.deliver(packet(t, payload(9)))
		if n := p.RxBurst(frames[:]); n != 1 || len(frames[0].Data) != 9 {
			t.Fatalf("%d frames", n)
		}
		p.Free(frames[:1])
		expectCells(t, p)
	}
	if len(held) == 0 || p.counters.RxDropped != uint64(rounds-len(held)) {
		t.Fatalf("%d held, %+v", len(held), p.counters)
	}
	if n := p.Alloc(frames[:4]); n != 4 {
		t.Fatalf("%d frames to send", n)
	}
	for _, f := range held {
		if !bytes.Equal(f.Data, payload(jumbo)) {
			t.Fatal("a held frame has changed")
		}
	}
	p.Free(held)
	p.Free(frames[:4])
	expectCells(t, p)
}

// A frame whose parts do not all fit the TX ring stays with the caller, whole. Its cells are free
// again when the last part is completed, and not earlier.
func TestSendParts(t *testing.T) {
	p, k := newFakeLong(t)
	p.tx.mask = 31 // a ring of 32
	all := make([]dataplane.Frame, 12)
	if p.Alloc(all) != len(all) {
		t.Fatal("no cells")
	}
	free := len(p.cells.long)
	for i := range all {
		all[i].Peer, all[i].Data = 0, append(all[i].Data, payload(jumbo-i)...)
	}
	if n := p.TxBurst(all); n != 10 || p.counters.TxFull != 2 || p.tx.next != 30 {
		t.Fatalf("took %d of 12 frames, %d descriptors: %+v", n, p.tx.next, p.counters)
	}
	expectCells(t, p)
	p.Flush()
	k.transmit(2)
	if p.reap(); len(p.cells.long) != free {
		t.Fatal("a long cell is free before the whole packet was sent")
	}
	expectCells(t, p)
	k.transmit(1)
	if p.reap(); len(p.cells.long) != free+1 {
		t.Fatal("a long cell is not free although the packet was sent")
	}
	k.transmit(fakeRing)
	for i, got := range k.sent {
		if !bytes.Equal(got[p.headerLen:], payload(jumbo-i)) {
			t.Fatalf("packet %d arrived with %d bytes, or changed", i, len(got))
		}
	}
	p.Free(all[10:])
	p.reap()
	if len(k.sent) != 10 || p.cells.outgoing != 0 {
		t.Fatalf("%d packets were sent, %d cells are missing", len(k.sent), p.cells.outgoing)
	}
	expectCells(t, p)
}

// When the interface goes, nothing is left of packets that were half received or half sent.
func TestReclaimParts(t *testing.T) {
	p, k := newFakeLong(t)
	all := len(p.cells.pool) + p.cells.filled + len(p.cells.long)
	var frames [2]dataplane.Frame
	p.Alloc(frames[:])
	for i := range frames {
		frames[i].Peer, frames[i].Data = 0, append(frames[i].Data, payload(jumbo)...)
	}
	p.TxBurst(frames[:])
	p.Flush()
	k.transmit(4)
	k.deliver(packet(t, payload(jumbo)))
	p.RxBurst(frames[:])
	if p.gathered.parts != 2 {
		t.Fatalf("%+v", p.gathered)
	}
	c := Config{FillRing: fakeRing, CompletionRing: fakeRing, RxRing: fakeRing, TxRing: fakeRing}
	q := parked(&c)
	q.steering = &steering{}
	p.exchange(q)
	if got := len(p.cells.pool) + p.cells.filled + len(p.cells.long); got != all {
		t.Fatalf("%d of %d cells", got, all)
	}
	expectCells(t, p)
}

// One program serves processes with long frames and with short ones, whoever comes first. A port
// for short frames drops long ones and counts them.
func TestShareWithLong(t *testing.T) {
	newNet(t, 2)
	needLong(t)
	shortA, shortB := ends(LinkEthernet)
	longA, longB := onQueue(shortA, 1), onQueue(shortB, 1)
	longA.MTU, longB.MTU = jumbo, jumbo
	a0, a1 := openPort(t, shortA), openPort(t, longA)
	b1, b0 := openPort(t, longB), openPort(t, shortB)
	for _, p := range []*Port{a0, a1, b0, b1} {
		if i := p.Info(); i.Mode != ModeCopy || i.Note != "" { // generic: the program is not native
			t.Errorf("%+v", i)
		}
	}
	if a0.MTU() != Room(SmallCell) || a1.MTU() != jumbo {
		t.Errorf("MTU %d and %d", a0.MTU(), a1.MTU())
	}
	exchange(t, a0, b0)
	exchange(t, a1, b1)
	expectLong(t, a1, b1)

	must(t, b0.Close())
	long := longB
	long.Queue = 0
	b0 = openPort(t, long)
	sendLong(t, b0)
	eventually(t, "the count of a packet that is too long", func() bool {
		b0.Flush()
		refresh(t, a0)
		return a0.Counters().RxDropped == 1
	})
	exchange(t, a0, b0)
}

func sendLong(t *testing.T, p *Port) {
	t.Helper()
	var one [1]dataplane.Frame
	if p.Alloc(one[:]) != 1 {
		t.Fatal("no cell")
	}
	one[0].Peer, one[0].Data = 0, append(one[0].Data, payload(p.MTU())...)
	if p.TxBurst(one[:]) != 1 {
		t.Fatal("not taken")
	}
	p.Flush()
}

func expectLong(t *testing.T, from, to *Port) {
	t.Helper()
	sendLong(t, from)
	var one [1]dataplane.Frame
	eventually(t, "a long frame", func() bool { from.Flush(); return to.RxBurst(one[:]) == 1 })
	if !bytes.Equal(one[0].Data, payload(from.MTU())) {
		t.Fatalf("%d of %d bytes arrived, or changed", len(one[0].Data), from.MTU())
	}
	to.Free(one[:])
}

// The program that was attached with a small MTU serves that one only: the kernel allows no larger
// one meanwhile.
func TestMTUStaysUnderProgram(t *testing.T) {
	newNet(t, 1)
	ca, cb := ends(LinkEthernet)
	a := openPort(t, ca)
	if err := netlink.LinkSetMTU(byName(t, nameB), jumbo); err == nil {
		t.Fatal("an MTU of 9000 under a program without fragments")
	}
	must(t, a.Close())
	eventually(t, "detaching", func() bool { return attached(t, nameA) == 0 })
	needLong(t)
	ca.MTU, cb.MTU = jumbo, jumbo
	expectLong(t, openPort(t, ca), openPort(t, cb))
}

// A long port keeps its cells when its interface comes back.
func TestReopenWithLongFrames(t *testing.T) {
	newNet(t, 1)
	needLong(t)
	ca, cb := ends(LinkEthernet)
	ca.MTU, cb.MTU = jumbo, jumbo
	a, b := openPort(t, ca), openPort(t, cb)
	expectLong(t, a, b)
	unplug(t)
	eventually(t, "parked rings", func() bool { breathe(a); return a.steering == nil })
	plug(t, 1, macA[:])
	reopened(t, a, 1)
	reopened(t, b, 1)
	exchange(t, a, b)
	needLong(t)
	expectLong(t, a, b)
	expectLong(t, b, a)
}

// The port takes larger cells, or several, only as far as the frames need them. A kernel without
// packets of several buffers gives it one, and it says so.
func TestFitMTU(t *testing.T) {
	real := probeSeveral
	t.Cleanup(func() { probeSeveral = real })
	refusal := error(nil)
	probeSeveral = func() error { return refusal }
	for _, c := range []struct {
		mtu, nic, size int
		refusal        error
		want           int
		long           bool
		note           string
	}{
		{0, jumbo, SmallCell, nil, SmallCell, false, ""},
		{1400, jumbo, SmallCell, nil, SmallCell, false, ""},
		{3000, jumbo, SmallCell, nil, LargeCell, false, ""},
		{jumbo, 1500, SmallCell, nil, SmallCell, false, ""}, // the interface is in the way
		{jumbo, jumbo, SmallCell, nil, LargeCell, true, ""},
		{jumbo, jumbo, LargeCell, nil, LargeCell, true, ""},
		{jumbo, jumbo, SmallCell, unix.EINVAL, LargeCell, false, "at most 3776 bytes"},
	} {
		refusal = c.refusal
		got := Config{MTU: c.mtu, CellSize: c.size}
		note := got.fitMTU(c.nic)
		if got.CellSize != c.want || got.long != c.long || !contains(note, c.note) ||
			(note == "") != (c.note == "") {
			t.Errorf("%+v: cells of %d, long %t, note %q", c, got.CellSize, got.long, note)
		}
	}
}

// A port that does not get packets of several cells works with one, and says so.
func TestKernelWithoutLongPackets(t *testing.T) {
	newNet(t, 1)
	needLong(t)
	real := probeSeveral
	t.Cleanup(func() { probeSeveral = real })
	probeSeveral = func() error { return unix.EINVAL }
	ca, cb := ends(LinkEthernet)
	ca.MTU, cb.MTU = jumbo, jumbo
	a, b := openPort(t, ca), openPort(t, cb)
	if i := a.Info(); a.MTU() != Room(LargeCell) || !contains(i.Note, "need Linux 6.6") {
		t.Errorf("MTU %d, %+v", a.MTU(), i)
	}
	expectLong(t, a, b)
}

// The program for long packets finds the headers also if the driver leaves none of them in the
// first buffer.
func TestHeadersInFragments(t *testing.T) {
	systemtest.NeedKernel(t, "5.18", "multi-buffer XDP")
	newNet(t, 1)
	a, _ := ends(LinkEthernet)
	s := openPort(t, a).steering
	prog, err := ebpf.NewProgram(s.programSpec(true))
	must(t, err)
	defer prog.Close()
	must(t, s.queues.Put(uint32(0), uint64(0))) // so that the program counts our packets
	in := packet(t, payload(jumbo))
	for _, linear := range []uint32{uint32(len(in)), 14, 0} {
		before, err := s.countUnsteered()
		must(t, err)
		// struct xdp_md: the end of the first buffer is its second word.
		context := struct{ Data, End, Meta, Ingress, Queue, Egress uint32 }{End: linear}
		code, err := prog.Run(&ebpf.RunOptions{Data: in, Context: context, Repeat: 1})
		if err != nil {
			t.Logf("%d bytes in the first buffer, which needs Linux 6.18: %v", linear, err)
			continue
		}
		if n, err := s.countUnsteered(); code != xdpPass || n != before+1 || err != nil {
			t.Errorf("%d bytes in the first buffer: %d, %d packets counted, %v", linear, code,
				n-before, err)
		}
	}
}
