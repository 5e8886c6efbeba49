package server

import (
	"context"
	"io"
	"os"
	"runtime/metrics"
	"sync"
	"sync/atomic"
	"time"

	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/paxos/replica"
)

// By default Go lets garbage grow to the size of the live heap, which is wasteful for strings that
// are cheap to collect. Lowering GOGC does not help: near the heap goal, GC assists stalled the
// event loop for a second after a checkpoint began. So the goal stays high, and the server triggers
// collections itself.

// minGarbage is the amount of garbage that is always tolerated.
const minGarbage = 6 << 20

// emptyScanned is the scannable heap of a replica without keys.
const emptyScanned = 24 << 20

// garbageLimit returns how much garbage to tolerate, given the live and scannable heap bytes, and
// the store's. The heap of a small store is mostly buffers that are not resident.
func garbageLimit(live, scanned, data uint64) uint64 {
	return max(minGarbage, min(live/6, data/4), scanned-min(scanned, emptyScanned))
}

// Polling intervals of collectEarly for an idle heap, for a growing one, and during writes. One
// script can allocate hundreds of megabytes a second.
const (
	idleInterval    = time.Second
	growingInterval = 100 * time.Millisecond
	writingInterval = 10 * time.Millisecond
)

// gcScheduler wraps the store's state machine to keep garbage collections and checkpoints from
// overlapping. With GOMAXPROCS=2 the two together starve the event loop, for up to 600 ms.
// Deferring a collection costs little, since a checkpoint keeps most of the garbage alive.
type gcScheduler struct {
	*store.Store
	collecting sync.Mutex
	writing    atomic.Int32 // checkpoints
	applying   chan int     // wakes collectEarly, with the bytes of the store; it has room for one
	saved      atomic.Int64 // most bytes of the store in a checkpoint: see outlivedCheckpoint
}

var (
	_ replica.DeadlineMachine = (*gcScheduler)(nil)
	_ replica.ShortMachine    = (*gcScheduler)(nil)
	_ replica.VerifiedMachine = (*gcScheduler)(nil)
)

// Apply implements replica.Machine.
func (c *gcScheduler) Apply(command replica.Command) []byte {
	c.wakeCollector()
	return c.Store.Apply(command)
}

// Expire implements replica.DeadlineMachine.
func (c *gcScheduler) Expire(t replica.Tick) {
	c.wakeCollector()
	c.Store.Expire(t)
}

func (c *gcScheduler) wakeCollector() {
	if len(c.applying) < cap(c.applying) { // nobody else sends
		c.applying <- c.Bytes()
	}
}

// Digest implements replica.VerifiedMachine. Like a checkpoint, it excludes collections.
func (c *gcScheduler) Digest() func(io.Writer) error { return c.Checkpoint() }

// Checkpoint implements replica.Machine. Writing waits for a running collection to finish.
func (c *gcScheduler) Checkpoint() func(io.Writer) error {
	c.noteSaved()
	write := c.Store.CheckpointOnce()
	return func(w io.Writer) error {
		c.collecting.Lock()
		c.writing.Add(1)
		c.collecting.Unlock()
		defer c.writing.Add(-1)
		return write(w)
	}
}

// Restore implements replica.Machine.
func (c *gcScheduler) Restore(r io.Reader) error {
	defer c.noteSaved()
	return c.Store.Restore(r)
}

// noteSaved keeps the maximum, since a smaller state may be frozen only for a peer or a digest.
func (c *gcScheduler) noteSaved() { c.saved.Store(max(c.saved.Load(), int64(c.Bytes()))) }

// try calls collect and reports true. During a checkpoint it does so only if urgent is set.
func (c *gcScheduler) try(collect func(), urgent bool) bool {
	c.collecting.Lock()
	defer c.collecting.Unlock()
	if c.writing.Load() > 0 && !urgent {
		return false
	}
	collect()
	return true
}

// collectEarly calls collect whenever garbage exceeds garbageLimit, until ctx ends. It returns at
// once if GOGC or GOMEMLIMIT is set. During a large deletion it collects only if that is urgent:
// see shrinkage.isFalling.
func (c *gcScheduler) collectEarly(ctx context.Context, collect func()) {
	if os.Getenv("GOGC") != "" || os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/heap:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"}}
	var live, scanned, before uint64
	for data, lastData := 0, 0; ctx.Err() == nil; {
		metrics.Read(heap)
		if heap[0].Value.Uint64() != live { // later on the scannable bytes include garbage
			live, scanned = heap[0].Value.Uint64(), heap[1].Value.Uint64()
		}
		all := heap[2].Value.Uint64()
		limit, pause := garbageLimit(live, scanned, uint64(data)), idleInterval
		if limit < live && all > before+minGarbage/20 {
			pause = growingInterval
		}
		// A store that shrinks slowly beside many writes makes garbage as any other does.
		isDeleting := 4*(lastData-data) > max(0, int(all)-int(before))
		before, lastData = all, data
		begun := time.Now()
		urgent := all > live+live/4*3 // shortly before the runtime would collect
		mayWait := isDeleting && !urgent
		if limit < live && all > live+limit && !mayWait {
			c.try(collect, urgent)
		}
		// Collections of little garbage get a tenth of the time at most.
		time.Sleep(min(max(writingInterval, 9*time.Since(begun)), growingInterval))
		select {
		case data = <-c.applying:
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
}
