package server

import (
	"math"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"time"

	"wirepaxos/internal/sys"
)

// This file gives the memory and the disk space of deleted data back to the system.

// An idle Go process collects only every two minutes, and releases memory slowly. So the server
// polls the store's size, and collects when a large deletion or large growth has stopped.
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

// isFalling reports whether a large deletion is under way, and if so notes the size. A collection
// would then scan keys that are about to go, and keep reads waiting behind a starved deletion. A
// slow decline does not count, so the wait ends after minutes at most.
func (s *shrinkage) isFalling(bytes int) bool {
	if s.last-bytes < max(minShrink/8, s.peak/256) {
		return false
	}
	s.last = bytes
	return true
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

// returnSpace polls the store's size until the server ends.
func (s *Server) returnSpace() {
	var sizes shrinkage
	collects := os.Getenv("GOGC") != "off"
	for due := false; s.ended.Err() == nil; s.sleep(shrinkInterval) {
		bytes, _ := s.memory()
		if sizes.isFalling(bytes) {
			continue
		}
		if s.gcScheduler.outlivedCheckpoint(bytes) {
			s.replica.RequestCheckpoint()
			// A replica that has caught up with a deletion may never have polled the larger size.
			sizes.peak = math.MaxInt
		}
		due = sizes.poll(bytes) || due
		if due && collects {
			due = !s.returnMemory(sizes.polls > 0)
		}
	}
}

// outlivedCheckpoint reports, once, that the store has shrunk by a third since a checkpoint. The
// checkpoints of a long deletion then add up to at most twice the data.
func (c *gcScheduler) outlivedCheckpoint(bytes int) bool {
	saved := c.saved.Load()
	return saved-int64(bytes) >= max(minShrink, saved/3) && c.saved.CompareAndSwap(saved, 0)
}

// returnMemory collects and releases free memory. After a shrink it first moves scattered data
// together. It reports false if a checkpoint is in its way.
func (s *Server) returnMemory(shrunk bool) bool {
	if shrunk && s.gcScheduler.try(runtime.GC, false) && isFragmented() {
		s.defragment()
	}
	return s.gcScheduler.try(debug.FreeOSMemory, false)
}

// isFragmented reports whether the heap's spans in use have much free space.
func isFragmented() bool {
	heap := sys.Metrics("/memory/classes/heap/unused:bytes", "/gc/heap/live:bytes")
	return heap[0] >= max(minShrink, heap[1]/6)
}

// defragment copies all data once, and leaves the store to clients for two thirds of the time. It
// pauses during a checkpoint or an export, which would keep the originals alive.
func (s *Server) defragment() {
	f := s.Store.NewDefragmenter()
	for more := true; more && s.ended.Err() == nil; {
		pause := growingInterval
		if s.gcScheduler.writing.Load() == 0 && s.exports.Load() == 0 {
			s.replica.Peek(func() {
				begun := time.Now()
				more = f.Step()
				pause = min(2*time.Since(begun), pause)
			})
		}
		time.Sleep(pause)
	}
}
