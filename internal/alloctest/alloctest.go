// Package alloctest counts the allocations of one goroutine. testing.AllocsPerRun counts those of
// the whole process, to which the runtime and other goroutines add. So use this package if other
// goroutines run, such as the watcher of an open port, or if the runs are few or long.
package alloctest

import (
	"fmt"
	"iter"
	"runtime"
	"runtime/pprof"
	"strings"
)

// PerRun is testing.AllocsPerRun for the calling goroutine alone. It reads the heap profile, in
// which tiny objects that share 16 bytes count once. Parallel tests must not call it.
func PerRun(runs int, f func()) int {
	f()
	before := profiled()
	sampleAll(runs, f)
	return (profiled() - before) / runs
}

// sampleAll runs f while the heap profile takes every allocation.
func sampleAll(runs int, f func()) {
	rate := runtime.MemProfileRate
	runtime.MemProfileRate = 1
	defer func() { runtime.MemProfileRate = rate }()
	for range runs {
		runtime.GC() // so that a run's first tiny object begins a block, and counts
		measure(f)
	}
}

// measure marks the stacks that count.
//
//go:noinline
func measure(f func()) { f() }

// maxFrames is the depth at which package pprof truncates a stack. runtime.MemProfile does so at 32
// frames, which ordinary goroutines exceed.
const maxFrames = 128

// profiled returns the number of objects that were ever allocated below measure. A truncated stack
// may lack that frame, and counts too.
func profiled() (sum int) {
	for record, objects := range Records(Profile()) {
		addresses, frames, _ := strings.Cut(record, "\n")
		isTruncated := strings.Count(addresses, " 0x") >= maxFrames
		if isTruncated || strings.Contains(frames, "/alloctest.measure+") {
			sum += objects
		}
	}
	return sum
}

// Profile returns the heap profile of the process, as text.
func Profile() string {
	runtime.GC() // a profile ends with the last collection
	var text strings.Builder
	_ = pprof.Lookup("allocs").WriteTo(&text, 1) // a Builder returns no error
	return text.String()
}

// Records yields each stack of a Profile, with the number of objects that were ever allocated on
// it.
func Records(profile string) iter.Seq2[string, int] {
	return func(yield func(string, int) bool) {
		_, records, _ := strings.Cut(profile, "\n") // behind the sums
		for record := range strings.SplitSeq(records, "\n\n") {
			var objects, other int
			_, err := fmt.Sscanf(record, "%d: %d [%d:", &other, &other, &objects)
			if err != nil { // the statistics at the end
				continue
			}
			if !yield(record, objects) {
				return
			}
		}
	}
}
