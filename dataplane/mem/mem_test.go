package mem

import (
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/porttest"
)

func mustPair(t testing.TB, c Config) (a, b *Port) {
	t.Helper()
	a, b, err := NewPair(c)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { a.Close(); b.Close() })
	return a, b
}

func TestConformance(t *testing.T) {
	porttest.Run(t, func(t *testing.T) *porttest.Pair {
		a, b := mustPair(t, Config{Frames: 256})
		return &porttest.Pair{A: a, B: b}
	})
}

func TestConfigSaysWhatToDo(t *testing.T) {
	for want, c := range map[string]Config{
		"a name has":         {Name: "a/b"},
		"no dot in front":    {Name: ".hidden"},
		"1 to 100":           {Name: strings.Repeat("x", 101)},
		"give 1 to 65536":    {MTU: maxMTU + 1},
		"a power of two":     {Frames: 1000},
		"from 64 to 1048576": {Frames: 32},
		"only A (0)":         {Side: 2},
	} {
		if a, _, err := NewPair(c); err == nil {
			t.Errorf("%+v opened", c)
			a.Close()
		} else if !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%+v: %q lacks %q, or is not one line", c, err, want)
		}
	}
}

func TestInfo(t *testing.T) {
	a, b := mustPair(t, Config{Name: "left-right"})
	for _, p := range []*Port{a, b} {
		if p.Info() != (dataplane.Info{Transport: "mem", Interface: "left-right"}) ||
			p.MTU() != 1472 {
			t.Errorf("Info %+v, MTU %d", p.Info(), p.MTU())
		}
	}
}

// Two loops send as fast as they can, with all cells in flight: nothing is lost, torn or out of
// order.
func TestFlood(t *testing.T) {
	const total = 50_000
	a, b := mustPair(t, Config{Frames: 64, MTU: 256})
	done := make(chan struct{})
	time.AfterFunc(5*time.Minute, func() { close(done) })
	var wg sync.WaitGroup
	for _, p := range []*Port{a, b} {
		wg.Go(func() {
			if err := flood(p, total, done); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
}

func flood(p *Port, total uint64, done <-chan struct{}) error {
	t := traffic{inOrder: true}
	for t.sent < total || t.received < total {
		before := t.received
		if err := t.cycle(p); err != nil {
			return err
		}
		if t.received == before {
			select {
			case <-done:
				return fmt.Errorf("%v: %d of %d frames arrived in time", p.side, before, total)
			default:
				runtime.Gosched()
			}
		}
	}
	return nil
}

// Loops that spin make no system call. A loop that sleeps costs one ring a sleep.
func TestDoorbellIsRungOnlyForSleepers(t *testing.T) {
	a, b := mustPair(t, Config{})
	var one [1]dataplane.Frame
	send := func() {
		a.Alloc(one[:])
		one[0].Peer, one[0].Data = 0, one[0].Data[:1]
		a.TxBurst(one[:])
		a.Flush()
	}
	read := func() {
		if b.RxBurst(one[:]) != 1 {
			t.Fatal("nothing came")
		}
		b.Free(one[:])
	}
	for range 10 {
		send()
		read()
	}
	if n := a.Counters().Syscalls() + b.Counters().Syscalls(); n != 0 {
		t.Errorf("%d system calls between spinning loops", n)
	}
	if !b.Arm() {
		t.Fatal("Arm found something")
	}
	for range 3 {
		send()
	}
	if n := a.Counters().TxSyscalls; n != 1 {
		t.Errorf("%d rings for one sleep", n)
	}
	for range 3 {
		read()
	}
	if !b.Arm() {
		t.Fatal("Arm found something")
	}
	b.RxBurst(one[:]) // something else has woken it
	send()
	if n := a.Counters().TxSyscalls; n != 1 {
		t.Error("rang for a loop that is awake")
	}
}

// A port drops and counts entries that an honest peer cannot have written. No cell gets a second
// owner.
func TestCorruptRings(t *testing.T) {
	a, b := mustPair(t, Config{Frames: 64, MTU: 100})
	var frames [64]dataplane.Frame
	descriptor := func(cell, length uint64) uint64 { return length<<32 | cell }
	for _, bad := range []uint64{
		descriptor(64, 10), descriptor(1<<32-1, 10), descriptor(3, 0), descriptor(4, 101),
		descriptor(5, 1<<32-1),
	} {
		before := b.Counters().RxMalformed
		a.sent.push(bad)
		a.sent.publish()
		if n := b.RxBurst(frames[:]); n != 0 || b.Counters().RxMalformed != before+1 {
			t.Errorf("descriptor %#x: %d frames, RxMalformed %d", bad, n,
				b.Counters().RxMalformed-before)
		}
	}
	a.sent.push(descriptor(7, 10)) // the same cell twice
	a.sent.push(descriptor(7, 10))
	a.sent.publish()
	if n := b.RxBurst(frames[:]); n != 1 || b.Counters().RxMalformed != 6 {
		t.Errorf("a cell sent twice: %d frames, RxMalformed %d", n, b.Counters().RxMalformed)
	}

	taken := a.Alloc(frames[:10])
	if taken != 10 {
		t.Fatalf("Alloc gave %d", taken)
	}
	mine := frames[0].Cell - a.frames
	for _, bad := range []uint64{64, 1 << 40, mine, uint64(a.free[0])} {
		before := a.Counters().RxMalformed
		free := len(a.free)
		b.returned.push(bad)
		b.returned.publish()
		a.reclaim()
		if a.Counters().RxMalformed <= before || len(a.free) != free {
			t.Errorf("return of %#x: %d cells free, were %d, RxMalformed %d", bad, len(a.free),
				free, a.Counters().RxMalformed-before)
		}
	}

	for _, word := range []uint64{indexWord(1, a.sent.next+65),
		indexWord(1+1, a.sent.next+1), ^uint64(0)} {
		before := b.Counters().RxMalformed
		a.me.sent.Store(word)
		if n := b.RxBurst(frames[20:]); n != 0 || b.Counters().RxMalformed != before+1 {
			t.Errorf("index %#x: %d frames, RxMalformed %d", word, n,
				b.Counters().RxMalformed-before)
		}
	}
}

func TestIndicesWrap(t *testing.T) {
	a, b := mustPair(t, Config{Frames: 64, MTU: 256})
	const near = ^uint32(0) - 100
	for _, p := range []*Port{a, b} {
		for _, r := range []*outRing{&p.sent, &p.returned} {
			r.next, r.published = near, near
			r.index.Store(indexWord(1, near))
		}
		for _, r := range []*inRing{&p.arrived, &p.reclaimed} {
			r.next, r.seen = near, near
		}
	}
	done := make(chan struct{})
	time.AfterFunc(5*time.Minute, func() { close(done) })
	var wg sync.WaitGroup
	for _, p := range []*Port{a, b} {
		wg.Go(func() {
			if err := flood(p, 1000, done); err != nil {
				t.Error(err)
			}
		})
	}
	wg.Wait()
	if a.sent.next > near {
		t.Error("the index did not wrap")
	}
}
