// Package garbage keeps one command from outrunning Go's collector.
//
// Go's memory limit is soft. The collector runs beside the command, and counts everything that is
// allocated meanwhile as live. A script that drops large strings in a loop then overshoots the
// limit by more than a small container has to spare.
package garbage

import (
	"runtime"
	"sync/atomic"

	"wirepaxos/internal/sys"
)

// interval is how many bytes a command allocates between two looks at the heap.
const interval = 4 << 20

// Pacer paces the allocations of one goroutine. Its zero value is ready for use.
type Pacer struct {
	bytes       int    // since the last look
	collectedAt uint64 // all bytes that the process had allocated at the last forced collection
}

// Allocate notes that the command is about to allocate n bytes. It first waits for a collection if
// they would exceed Go's memory limit. It has no other effect, so replicas may differ in it.
func (p *Pacer) Allocate(n int) {
	p.bytes += n
	if p.bytes >= interval {
		p.makeRoom(n)
	}
}

func (p *Pacer) makeRoom(n int) {
	p.bytes = 0
	m := sys.Metrics("/gc/gomemlimit:bytes", "/memory/classes/total:bytes",
		"/memory/classes/heap/released:bytes", "/memory/classes/heap/free:bytes",
		"/gc/heap/live:bytes", "/gc/heap/allocs:bytes")
	limit, inUse := m[0], m[1]-m[2]-m[3]
	live, allocated := m[4], m[5]
	// If the live heap alone exceeds the limit, collections must not take all the time.
	isDue := allocated+uint64(n)-p.collectedAt >= live/16
	if isDue && inUse+uint64(max(n, interval)) > limit {
		p.collectedAt = allocated
		runtime.GC()
		if relieve := relief.Load(); relieve != nil {
			(*relieve)(max(n, interval))
		}
	}
}

var relief atomic.Pointer[func(int)]

// OnShortage names a function that follows each forced collection, until stop is called. It may
// free more memory for an allocation of so many bytes.
func OnShortage(relieve func(bytes int)) (stop func()) {
	relief.Store(&relieve)
	return func() { relief.CompareAndSwap(&relieve, nil) }
}
