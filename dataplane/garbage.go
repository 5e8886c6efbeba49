package dataplane

import (
	"math"
	"runtime/debug"
	"runtime/metrics"
)

const (
	gcPercent = 400 // collect when there is four times as much garbage as live memory

	// GarbageRoom is the heap headroom, in bytes, that CollectLate(true) allows for garbage.
	GarbageRoom = 1 << 30
)

// CollectLate tunes the garbage collector of a process that has allocated all its memory. Loops
// allocate nothing from then on, and the other goroutines little. If latest is true, garbage is
// collected only when it fills GarbageRoom.
func CollectLate(latest bool) {
	if !latest {
		debug.SetGCPercent(gcPercent)
		return
	}
	sample := []metrics.Sample{{Name: "/memory/classes/total:bytes"}}
	metrics.Read(sample)
	limit := int64(math.MaxInt64)
	if sample[0].Value.Kind() == metrics.KindUint64 {
		limit = int64(sample[0].Value.Uint64()) + GarbageRoom
	}
	debug.SetMemoryLimit(limit)
	debug.SetGCPercent(-1)
}
