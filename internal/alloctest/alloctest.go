// Package alloctest counts the allocations of one goroutine. testing.AllocsPerRun counts those of
// the whole process, to which the runtime and other goroutines add. So use this package if other
// goroutines run, such as the watcher of an open port, or if the runs are few or long.
//
// Allocations on stacks of 32 frames or more count whatever their goroutine. A replica's applier
// has such a stack, so beside a busy replica take the mean of many short runs instead.
package alloctest

import (
	"runtime"
	"slices"
	"strings"
)

// PerRun is testing.AllocsPerRun for the calling goroutine alone. It reads the heap profile, in
// which tiny objects that share 16 bytes count once. Parallel tests must not call it.
func PerRun(runs int, f func()) int {
	f()
	before, rate := profiled(), runtime.MemProfileRate
	runtime.MemProfileRate = 1
	defer func() { runtime.MemProfileRate = rate }()
	for range runs {
		runtime.GC() // so that a run's first tiny object begins a block, and counts
		measure(f)
	}
	return (profiled() - before) / runs
}

// measure marks the stacks that count.
//
//go:noinline
func measure(f func()) { f() }

// profiled returns the number of objects that were ever allocated below measure. A truncated stack
// may lack that frame, and counts too.
func profiled() (objects int) {
	runtime.GC() // publishes the profile
	var records []runtime.MemProfileRecord
	for n, fits := 0, false; !fits; {
		records = make([]runtime.MemProfileRecord, 2*n)
		n, fits = runtime.MemProfile(records, true)
	}
	for _, r := range records {
		if len(r.Stack()) == len(r.Stack0) || slices.ContainsFunc(r.Stack(), isMeasure) {
			objects += int(r.AllocObjects)
		}
	}
	return objects
}

func isMeasure(pc uintptr) bool {
	return strings.HasSuffix(runtime.FuncForPC(pc).Name(), "/alloctest.measure")
}
