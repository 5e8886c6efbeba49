//go:build system || long

package afxdp

import (
	"bytes"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/netdev"
	"wirepaxos/dataplane/porttest"
)

// withTail returns a frame of payload(length) whose end lies at the start of memory.
func withTail(t *testing.T, p *Port, memory []byte, head, length int) []dataplane.Frame {
	t.Helper()
	one, whole := make([]dataplane.Frame, 1), payload(length)
	if p.Alloc(one) != 1 {
		t.Fatal("no cell")
	}
	one[0].Peer, one[0].Data = 0, append(one[0].Data, whole[:head]...)
	p.Attach(&one[0], memory[:copy(memory, whole[head:])])
	return one
}

// As under a driver in zero-copy mode, chunks are aligned and descriptors are completed one by one.
// A tail is done with the last one, and not earlier.
func TestTailInAlignedChunks(t *testing.T) {
	p, k := newFakeLong(t)
	p.umem, p.mtu = append(p.umem, make([]byte, 4*LargeCell)...), LongRoom()
	done := 0
	memory, _ := p.Gather(func([]byte) { done++ })
	for _, head := range []int{1, Room(LargeCell), Room(LargeCell) + 1, p.mtu - 2} {
		for _, at := range []int{0, 1, LargeCell - 1} {
			done, k.sent = 0, nil
			p.TxBurst(withTail(t, p, memory[at:], head, p.mtu))
			p.Flush()
			for parts := 1; k.sent == nil; parts++ {
				d := p.tx.descriptors[k.tx%fakeRing]
				if done != 0 || parts > tailParts || d.Addr%LargeCell+uint64(d.Len) > LargeCell {
					t.Fatalf("head %d, tail at %d: part %d is %+v, %d done", head, at, parts, d,
						done)
				}
				k.transmit(1)
				p.txPending = false // a driver takes descriptors long before it completes them
				p.Flush()
				expectCells(t, p)
			}
			if done != 1 || !bytes.Equal(k.sent[0][p.headerLen:], payload(p.mtu)) {
				t.Fatalf("head %d, tail at %d: %d done, or the packet changed", head, at, done)
			}
		}
	}
	for p.TxBurst(withTail(t, p, memory[LargeCell-1:], 1, p.mtu)) == 1 {
		if queued := p.tx.next - k.tx; queued > fakeRing {
			t.Fatalf("%d descriptors in a ring of %d", queued, fakeRing)
		}
	}
}

// The memory and the tail of a held frame outlive the interface. Queued tails are done.
func TestTailsAcrossReopening(t *testing.T) {
	if !mayLockAll() {
		t.Skip("needs CAP_IPC_LOCK")
	}
	newNet(t, 1)
	needLong(t)
	ca, cb := ends(LinkEthernet)
	ca.MTU, cb.MTU, ca.TailBytes = jumbo, jumbo, jumbo
	a, b := openPort(t, ca), openPort(t, cb)
	done := 0
	memory, _ := a.Gather(func([]byte) { done++ })
	held := withTail(t, a, memory, 100, jumbo)
	a.TxBurst(withTail(t, a, memory, 100, jumbo))
	unplug(t)
	eventually(t, "parked rings", func() bool { breathe(a); return a.steering == nil })
	plug(t, 1, macA[:])
	reopened(t, a, 1)
	reopened(t, b, 1)
	needLong(t)
	exchange(t, a, b)
	if done != 1 {
		t.Fatalf("%d tails are done, want the queued one", done)
	}
	a.TxBurst(held)
	eventually(t, "the frame", func() bool { a.Flush(); return b.RxBurst(held) == 1 })
	eventually(t, "its tail", func() bool { a.Flush(); return done == 2 })
	if !bytes.Equal(held[0].Data, payload(jumbo)) {
		t.Error("the frame changed")
	}
}

// A port opens without tails if the kernel refuses to lock their memory, as in a user namespace.
func TestTailsRefused(t *testing.T) {
	newNet(t, 1)
	needLong(t)
	c, _ := ends(LinkEthernet)
	c.MTU, c.Cells, c.TailBytes = jumbo, minCells, 64<<20
	r := start(t, child{Config: c, Drop: []int{unix.CAP_IPC_LOCK}, LockedKiB: 8192, TryTails: true})
	if line := r.says(t); line != "open "+ModeCopy {
		t.Fatal(line)
	}
	r.stop(t)
}

func TestLayOut(t *testing.T) {
	t.Cleanup(func() { mayLockAll = dataplane.MayLockAll })
	for name, c := range map[string]struct {
		config   Config
		segments int // 0: the driver has no zero-copy
		limited  bool
		tails    bool
		flags    uint16
	}{
		"short packets":  {Config{}, 0, false, false, 0},
		"copy":           {Config{long: true}, 0, false, true, 0},
		"limited memory": {Config{long: true}, 0, true, false, 0},
		"zero-copy":      {Config{long: true}, 5, false, true, 0},
		"few buffers":    {Config{long: true}, 4, false, false, 0},
		"back with few":  {Config{memory: []byte{}}, 4, false, true, unix.XDP_COPY},
	} {
		mayLockAll = func() bool { return !c.limited }
		n := nic{hasFeatures: true, segments: c.segments}
		if c.segments > 0 {
			n.features = netdev.XSKZeroCopy
		}
		got := c.config
		got.TailBytes = LargeCell
		flags := got.layOut(&n, 0)
		if flags != c.flags || (got.TailBytes > 0) != c.tails {
			t.Errorf("%s: flags %d, %d bytes", name, flags, got.TailBytes)
		}
	}
}

func BenchmarkTails(b *testing.B) {
	if !mayLockAll() {
		b.Skip("needs CAP_IPC_LOCK")
	}
	pair := conformancePair(b, longPair)
	defer pair.A.Close()
	defer pair.B.Close()
	exchange(b, pair.A, pair.B)
	porttest.BenchTails(b, pair, 1000, 2048, 3500, 4096, 4200, 6000, 8192, 8800)
}
