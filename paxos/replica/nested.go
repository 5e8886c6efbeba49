package replica

import (
	"errors"
	"fmt"
	"reflect"
	"runtime"
	"sync/atomic"
)

// A state machine that calls Submit or Read of its own replica would wait for itself, on every
// replica. Such a call is refused before anything is sent.

var errNested = errors.New("the state machine has called its own replica, and would wait for " +
	"itself: call Submit and Read on another goroutine, and do not wait for that one")

// owners has the ids of the goroutines that run the state machine.
type owners struct{ applier, loop atomic.Uint64 }

// isCaller reports whether the calling goroutine is running this applier's state machine. Go tells
// a goroutine's id only in a stack trace, which takes microseconds, so two cheaper tests come
// first. The id is still needed, since a state machine may call a replica of another cluster.
func (a *applier) isCaller() bool {
	if !a.ring.pending() || !isApplying() {
		return false
	}
	id := goroutineID()
	return id == a.share.owners.applier.Load() || id == a.share.owners.loop.Load()
}

// isApplying reports whether applier.takeWhile is on the caller's stack.
func isApplying() bool {
	entry := reflect.ValueOf((*applier).takeWhile).Pointer()
	var callers [32]uintptr
	for skip, n := 0, len(callers); n == len(callers); skip += n {
		n = runtime.Callers(skip, callers[:])
		for _, pc := range callers[:n] {
			// FuncForPC may allocate, so it is asked only about addresses near that function.
			if pc-entry < 4096 && runtime.FuncForPC(pc).Entry() == entry {
				return true
			}
		}
	}
	return false
}

func goroutineID() (id uint64) {
	var trace [40]byte
	_, _ = fmt.Sscanf(string(trace[:runtime.Stack(trace[:], false)]), "goroutine %d", &id)
	return id
}
