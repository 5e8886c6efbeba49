package alloctest

import (
	"runtime"
	"sync/atomic"
	"testing"
)

var sink atomic.Pointer[[64]byte]

func allocateAt(depth int) {
	if depth > 0 {
		allocateAt(depth - 1)
		return
	}
	sink.Store(new([64]byte))
}

func TestCountsOwnAllocations(t *testing.T) {
	if n := PerRun(5, func() { allocateAt(0); allocateAt(100); allocateAt(300) }); n != 3 {
		t.Errorf("%d allocations, want 3", n)
	}
}

func TestLeavesOutOtherGoroutines(t *testing.T) {
	asked := make(chan bool, 1)
	defer close(asked)
	go func() {
		for range asked {
			allocateAt(100) // deeper than the stacks of runtime.MemProfile
		}
	}()
	if n := PerRun(5, func() {
		sink.Store(nil)
		asked <- true
		for sink.Load() == nil {
			runtime.Gosched()
		}
	}); n != 0 {
		t.Errorf("%d allocations, want 0", n)
	}
}

var tinySink *byte

func TestCountsOneTinyObject(t *testing.T) {
	if n := PerRun(5, func() { tinySink = new(byte) }); n != 1 || tinySink == nil {
		t.Errorf("%d allocations, want 1", n)
	}
}
