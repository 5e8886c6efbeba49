//go:build system || long

package afxdp

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/cilium/ebpf"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
)

// overrun sends frames to a port that does not run, until it has lost more than its rings hold.
// Its backlog must then be at the limit, and the kernel must have met no full or empty ring.
func overrun(t *testing.T, from, to *Port, size int) {
	t.Helper()
	var s unix.XDPStatistics
	before := to.credit.dropped.Load()
	eventually(t, "drops", func() bool {
		sendSome(from, 64, size)
		s, _ = getOption[unix.XDPStatistics](to.fd, unix.SOL_XDP, unix.XDP_STATISTICS)
		return to.credit.dropped.Load()-before > DefaultFillRing ||
			s.Rx_ring_full+s.Rx_fill_ring_empty_descs > 0
	})
	excess := int(to.rx.producer.Load()-to.rx.next) - (DefaultFillRing/2 + refillBurst)
	if s.Rx_ring_full+s.Rx_fill_ring_empty_descs > 0 || excess < 0 || excess >= to.cells.parts {
		t.Fatalf("the backlog is %d above its limit: %+v", excess, s)
	}
}

// resume runs a port until it has received more than one credit's worth of frames.
func resume(t *testing.T, from, to *Port) {
	t.Helper()
	want := to.counters.RxFrames + DefaultFillRing
	var frames [256]dataplane.Frame
	eventually(t, "frames", func() bool {
		sendSome(from, 128, 100)
		to.Free(frames[:to.RxBurst(frames[:])])
		return to.counters.RxFrames > want
	})
}

func TestStoppedPortKeepsBuffers(t *testing.T) {
	for _, c := range []struct{ mtu, size int }{{0, 100}, {jumbo, 100}, {jumbo, jumbo}} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			newNet(t, 2)
			if c.mtu == jumbo {
				needLong(t)
			}
			ca, cb := ends(LinkEthernet)
			ca.MTU, cb.MTU = c.mtu, c.mtu
			a, b := openPort(t, onQueue(ca, 1)), openPort(t, onQueue(cb, 1))
			overrun(t, a, b, c.size)
			exchange(t, openPort(t, ca), openPort(t, cb)) // each queue has its own credit
			resume(t, a, b)
			if b.counters.RxDropped < DefaultFillRing || int(b.rx.mask) < b.cells.fillTarget-1 {
				t.Errorf("an RX ring of %d: %+v", b.rx.mask+1, b.counters)
			}
		})
	}
}

// A packet must not take more cells than it spends credit. The sizes are those of Linux 6.12.
func TestBytesOfOneCredit(t *testing.T) {
	for _, c := range []struct {
		long, zeroCopy bool
		step, want     int
	}{
		{true, true, 0, 3456}, {true, true, 1024, 3072}, {true, false, 1024, 3840},
		{false, true, 0, 3840},
	} {
		config := &Config{CellSize: LargeCell, long: c.long}
		if got := rxBufferBytes(config, c.zeroCopy, c.step); got != c.want {
			t.Errorf("%+v: %d bytes", c, got)
		}
	}
}

// The kernel refuses packets that are longer than a cell, after they have used up the credit.
func TestCreditAfterFailedRedirects(t *testing.T) {
	newNet(t, 1)
	needLong(t)
	ca, cb := ends(LinkEthernet)
	ca.MTU = jumbo
	a, b := openPort(t, ca), openPort(t, cb)
	eventually(t, "the end of the credit", func() bool {
		sendSome(a, 64, SmallCell)
		return b.credit.ranOut()
	})
	resume(t, a, b)
}

// The program outlives a process that ends without credit. That affects no successor on its queue.
func TestCreditAfterRestart(t *testing.T) {
	newNet(t, 2)
	ca, cb := ends(LinkEthernet)
	a, b := openPort(t, ca), openPort(t, cb)
	other := openPort(t, onQueue(cb, 1))
	overrun(t, a, b, 100)
	must(t, b.Close())
	resume(t, a, other) // by the slow path
	b = openPort(t, cb)
	overrun(t, a, b, 100)
}

// The program of release 0.5.0 has no counters, and stays attached while it is pinned.
func TestProgramWithoutCreditIsRefused(t *testing.T) {
	newNet(t, 1)
	queues, err := ebpf.NewMap(&ebpf.MapSpec{Type: ebpf.Array, KeySize: 4, ValueSize: entrySize,
		MaxEntries: 1})
	must(t, err)
	defer queues.Close()
	p := &Port{steering: &steering{queues: queues}}
	refused := p.startCredit(&nic{name: "eth1"}, &Config{})
	if refused == nil || !strings.Contains(refused.Advice, "`wirepaxos nic detach eth1`") {
		t.Errorf("the error is %v", refused)
	}
}

// A descriptor that repeats an earlier one costs its own packet, and no cell gets two owners.
func TestCellDeliveredTwice(t *testing.T) {
	lengths := []int{100, jumbo, 200, 300}
	packetOf := []int{0, 1, 1, 1, 2} // by descriptor
	for second := range packetOf {
		for first := range second {
			c := newCells(2*fakeRing, LargeCell, fakeRing)
			c.divide()
			p, k := newFakeOf(t, c, jumbo)
			var want [][]byte
			for i, length := range lengths {
				k.deliver(packet(t, payload(length)))
				if i != packetOf[second] {
					want = append(want, payload(length))
				}
			}
			p.rx.descriptors[second].Addr = p.rx.descriptors[first].Addr
			var frames [8]dataplane.Frame
			n := p.RxBurst(frames[:])
			ok := n == len(want) && p.counters.RxMalformed == 1
			for i := range want {
				ok = ok && bytes.Equal(frames[i].Data, want[i])
			}
			p.Free(frames[:n])
			filled := bytes.Count(p.cells.state, []byte{inKernel})
			if !ok || p.cells.filled != filled || p.cells.incoming != filled {
				t.Errorf("%d repeats %d: %d frames, %+v", second, first, n, p.cells)
			}
		}
	}
}
