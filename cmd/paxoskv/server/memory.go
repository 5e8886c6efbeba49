package server

import (
	"context"
	"io"
	"os"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"wirepaxos/cmd/paxoskv/store"
	"wirepaxos/paxos/replica"
)

// By default Go lets garbage grow to the size of the live heap, which is wasteful for strings that
// are cheap to collect. Lowering GOGC does not help: near the heap goal, GC assists stalled the
// event loop for a second after a checkpoint began. So the goal stays high, and the server triggers
// collections itself.

// minGarbage is the amount of garbage that is always tolerated.
const minGarbage = 32 << 20

// garbageLimit returns how much garbage to tolerate, given the live and scannable heap bytes.
func garbageLimit(live, scanned uint64) uint64 { return max(minGarbage, live/6, scanned) }

// Polling intervals of collectEarly for a small or idle heap, and for a growing one.
const (
	idleInterval    = time.Second
	growingInterval = 100 * time.Millisecond
)

// gcScheduler wraps the store's state machine to keep garbage collections and checkpoints from
// overlapping. With GOMAXPROCS=2 the two together starve the event loop, for up to 600 ms.
// Deferring a collection costs little, since a checkpoint keeps most of the garbage alive.
type gcScheduler struct {
	*store.Store
	collecting sync.Mutex
	writing    atomic.Int32 // checkpoints
}

var (
	_ replica.ShortMachine    = (*gcScheduler)(nil)
	_ replica.VerifiedMachine = (*gcScheduler)(nil)
)

// Digest implements replica.VerifiedMachine. Like a checkpoint, it excludes collections.
func (c *gcScheduler) Digest() func(io.Writer) error { return c.Checkpoint() }

// Checkpoint implements replica.Machine. Writing waits for a running collection to finish.
func (c *gcScheduler) Checkpoint() func(io.Writer) error {
	write := c.Store.Checkpoint()
	return func(w io.Writer) error {
		c.collecting.Lock()
		c.writing.Add(1)
		c.collecting.Unlock()
		defer c.writing.Add(-1)
		return write(w)
	}
}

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
// once if GOGC or GOMEMLIMIT is set.
func (c *gcScheduler) collectEarly(ctx context.Context, collect func()) {
	if os.Getenv("GOGC") != "" || os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/heap:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"}}
	for before := uint64(0); ctx.Err() == nil; {
		metrics.Read(heap)
		live, all := heap[0].Value.Uint64(), heap[2].Value.Uint64()
		limit, pause := garbageLimit(live, heap[1].Value.Uint64()), idleInterval
		if limit < live && all > before+minGarbage/100 {
			pause = growingInterval
		}
		before = all
		if limit < live && all > live+limit {
			c.try(collect, all > live+live/4*3) // urgent shortly before the runtime would collect
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
		}
	}
}

// An idle Go process collects only every two minutes, and releases memory slowly. So the server
// polls the store's size, and collects after a large deletion or when large growth has stopped.
const (
	shrinkInterval = 2 * time.Second
	minShrink      = 8 << 20 // bytes, and a quarter of the store at least
)

// collectAfter lists the polls after a shrink at which to collect. At the first, a running
// checkpoint may still reference the deleted keys.
var collectAfter = []int{1, 6, 20}

// shrinkage decides from the history of the store's size when to collect.
type shrinkage struct {
	peak  int // peak bytes since the last shrink
	polls int // since the last shrink, inclusive; 0 if there was none
	last  int // bytes at the last poll
	kept  int // bytes at the last collection
}

// poll reports whether to collect now.
func (s *shrinkage) poll(bytes int) bool {
	s.peak = max(s.peak, bytes)
	if s.peak-bytes >= max(minShrink, s.peak/4) {
		s.peak, s.polls = bytes, 1
	} else if s.polls > 0 {
		s.polls++
	}
	rests := bytes == s.last && bytes-s.kept >= max(minShrink, s.kept/4)
	collect := rests || slices.Contains(collectAfter, s.polls)
	s.last = bytes
	if collect {
		s.kept = bytes
	}
	return collect
}

// returnMemory gives the memory of deleted keys back to the system, until the server ends.
func (s *Server) returnMemory() {
	if os.Getenv("GOGC") == "off" {
		return
	}
	var sizes shrinkage
	for due := false; s.ended.Err() == nil; s.sleep(shrinkInterval) {
		if bytes, _ := s.memory(); sizes.poll(bytes) || due {
			due = !s.gcScheduler.try(debug.FreeOSMemory, false)
		}
	}
}
