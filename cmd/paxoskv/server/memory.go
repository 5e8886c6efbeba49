package server

import (
	"context"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"slices"
	"time"
)

// leastGarbage is how much garbage may always gather, if there is as much live memory.
const leastGarbage = 32 << 20

// garbagePercent returns the GOGC for a heap with so many live bytes, of which a collection has to
// scan some. Go lets garbage grow to the size of the heap. That is too much for a heap of strings,
// which costs little to collect. The result has few values, since each change stops the world.
func garbagePercent(live, scanned uint64) int {
	room := max(leastGarbage, live/6, scanned)
	return int(min(20*room/max(live, 1), 20) * 5)
}

// paceCollector sets GOGC after each collection until ctx ends. It does nothing if the environment
// has GOGC or GOMEMLIMIT.
func paceCollector(ctx context.Context, set func(percent int) int) {
	if os.Getenv("GOGC") != "" || os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	heap := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/scan/heap:bytes"}}
	var pace func(last int)
	pace = func(last int) {
		if ctx.Err() != nil {
			return
		}
		metrics.Read(heap)
		percent := garbagePercent(heap[0].Value.Uint64(), heap[1].Value.Uint64())
		if percent != last {
			set(percent)
		}
		runtime.AddCleanup(new(*byte), pace, percent) // the next collection frees it
	}
	pace(100)
}

// An idle process collects garbage only every two minutes, and returns memory slowly then. So the
// server looks at the store's size now and then, and collects when much was deleted.
const (
	shrinkPause = 2 * time.Second
	leastShrink = 8 << 20 // bytes, and a quarter of the store at least
)

// collectAfter has the looks after a shrink at which to collect. A checkpoint that is being written
// still holds the deleted keys at the first.
var collectAfter = []int{1, 6, 20}

// shrinkage tells from the sizes of the store when to collect.
type shrinkage struct {
	most  int // bytes since the last shrink
	looks int // since the last shrink, that one included; 0: there was none
}

// look reports whether to collect now.
func (s *shrinkage) look(bytes int) bool {
	s.most = max(s.most, bytes)
	if s.most-bytes >= max(leastShrink, s.most/4) {
		s.most, s.looks = bytes, 1
	} else if s.looks > 0 {
		s.looks++
	}
	return slices.Contains(collectAfter, s.looks)
}

// returnMemory gives the memory of deleted keys back to the system, until the server ends.
func (s *Server) returnMemory() {
	if os.Getenv("GOGC") == "off" {
		return
	}
	var sizes shrinkage
	for ; s.ended.Err() == nil; s.sleep(shrinkPause) {
		var bytes int
		if s.replica.Peek(func() { bytes = s.Store.Bytes() }); sizes.look(bytes) {
			debug.FreeOSMemory()
		}
	}
}
