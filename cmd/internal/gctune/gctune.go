// Package gctune tunes the garbage collector of a program.
package gctune

import (
	"runtime/debug"

	"wirepaxos/internal/sys"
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
	debug.SetMemoryLimit(int64(sys.Metrics("/memory/classes/total:bytes")[0]) + GarbageRoom)
	debug.SetGCPercent(-1)
}
