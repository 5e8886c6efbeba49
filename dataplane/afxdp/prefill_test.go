//go:build system || long

package afxdp

import (
	"fmt"
	"slices"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
)

// fillsAtBind has what the fill ring held at each bind that did not go through asavie/xdp.
type fillsAtBind struct {
	mu    sync.Mutex
	fills [][]uint64
}

// watchBinds reads the fill ring of each socket before its bind, as a driver would.
func watchBinds(t *testing.T) *fillsAtBind {
	offsets, refused := probeAFXDP()
	if refused != nil {
		t.Fatal(refused)
	}
	spec := (&Config{offsets: offsets, FillRing: DefaultFillRing}).ringSpecs()[0]
	seen := &fillsAtBind{}
	bindSocket = func(fd int, address unix.Sockaddr) error {
		memory, err := unix.Mmap(fd, spec.offset, spec.bytes(), unix.PROT_READ, unix.MAP_SHARED)
		if err != nil {
			return fmt.Errorf("the test cannot map the fill ring: %w", err)
		}
		defer unix.Munmap(memory)
		ring := ringIn(memory, spec)
		seen.mu.Lock()
		defer seen.mu.Unlock()
		seen.fills = append(seen.fills, slices.Clone(ring.addresses[:ring.producer.Load()]))
		return unix.Bind(fd, address)
	}
	t.Cleanup(func() { bindSocket = unix.Bind })
	return seen
}

// take returns the fills since the last call.
func (f *fillsAtBind) take() [][]uint64 {
	f.mu.Lock()
	defer f.mu.Unlock()
	fills := f.fills
	f.fills = nil
	return fills
}

// A driver finds cells for its RX ring at the bind, also when the port is reopened. None of them is
// the caller's.
func TestFillRingIsFilledBeforeTheBind(t *testing.T) {
	newNet(t, 1)
	binds := watchBinds(t)
	ca, cb := ends(LinkEthernet)
	ca.Mode = ModeAuto
	a := openPort(t, ca)
	var held [16]dataplane.Frame
	check := func(when string) {
		t.Helper()
		fills := binds.take()
		if len(fills) == 0 {
			t.Fatalf("%s: the socket was bound before it could be filled", when)
		}
		for _, fill := range fills {
			distinct := len(slices.Compact(slices.Sorted(slices.Values(fill))))
			if distinct != len(fill) || distinct < DefaultFillRing-refillBurst {
				t.Errorf("%s: %d cells, of which %d differ", when, len(fill), distinct)
			}
			for _, f := range held {
				if f.Data != nil && slices.Contains(fill, f.Cell*SmallCell) {
					t.Errorf("%s: the kernel gets cell %d, which the caller has", when, f.Cell)
				}
			}
		}
		expectCells(t, a)
	}
	check("at first")

	b, err := Open(cb)
	must(t, err)
	sendSome(b, 8, 100)
	n := 0
	eventually(t, "frames to hold", func() bool { n += a.RxBurst(held[n:8]); return n == 8 })
	a.Alloc(held[8:])
	must(t, b.Close())
	unplug(t)
	eventually(t, "parked rings", func() bool { breathe(a); return a.steering == nil })
	plug(t, 1, macA[:])
	reopened(t, a, 1)
	check("reopened")

	a.Free(held[:])
	b = openPort(t, cb)
	for range 2 * DefaultFillRing { // the ring goes on after its first cells
		exchange(t, a, b)
	}
	expectCells(t, a)
	if c := a.Counters(); c.RxMalformed != 0 {
		t.Errorf("%+v", c)
	}
}

func TestCopyModeBindsThroughAsavie(t *testing.T) {
	newNet(t, 1)
	binds := watchBinds(t)
	ca, cb := ends(LinkEthernet)
	ca.Hugepages, cb.Hugepages = HugepagesOff, HugepagesOff
	exchange(t, openPort(t, ca), openPort(t, cb))
	if n := len(binds.take()); n != 0 {
		t.Errorf("%d sockets were bound without it", n)
	}
}
