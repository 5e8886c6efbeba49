package main

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"strings"

	"wirepaxos/internal/sys"
)

// footprint is the memory of this process in bytes, as the kernel and as Go count it. Go does not
// count the rings outside its heap, and the kernel does not count pages that were never touched.
type footprint struct {
	resident int64 // counts towards the cgroup's limit, and cannot be reclaimed
	managed  int64 // counts towards Go's soft limit
	needed   int64 // the part of managed that a collection would not free

	collections uint64 // so far
}

func readFootprint() footprint {
	m := sys.Metrics("/memory/classes/total:bytes", "/memory/classes/heap/released:bytes",
		"/memory/classes/heap/free:bytes", "/memory/classes/heap/objects:bytes",
		"/gc/heap/live:bytes", "/gc/cycles/total:gc-cycles")
	managed := int64(m[0] - m[1])
	overhead := managed - int64(m[2]+m[3])
	return footprint{resident: cmp.Or(residentBytes(), managed), managed: managed,
		needed: overhead + int64(m[4]), collections: m[5]}
}

// residentBytes returns the anonymous and shared memory of this process, or 0 without /proc. It
// includes swap, or each page that the kernel swaps out would raise the soft limit.
func residentBytes() (bytes int64) {
	status, _ := os.ReadFile("/proc/self/status")
	for line := range strings.Lines(string(status)) {
		name, value, _ := strings.Cut(line, ":")
		if name == "RssAnon" || name == "RssShmem" || name == "VmSwap" {
			var kB int64
			_, _ = fmt.Sscan(value, &kB)
			bytes += kB << 10
		}
	}
	return bytes
}

const (
	// residentPercent is the share of a cgroup's limit that the process aims at. A tenth is for the
	// kernel, and the rest for growth between two samples.
	residentPercent = 85
	// neededPercent is the share that the process may need. Garbage and a command get the rest.
	neededPercent = 72
	// Garbage may take a sixteenth of the limit beyond that, up to maxHeadroom. In a cgroup that is
	// nearly full Go would otherwise collect without pause. It has to before the process is killed.
	maxHeadroom = 64 << 20
)

// softLimit returns the limit for Go that keeps the whole process within a cgroup's limit.
func (f footprint) softLimit(cgroup uint64) int64 {
	limit := int64(min(cgroup, math.MaxInt64))
	free := limit/100*residentPercent - f.resident
	untilKilled := limit/100*killedPercent - f.neededResident()
	headroom := min(limit/16, maxHeadroom, max(untilKilled/2, limit/128))
	return max(f.managed+free, f.needed+headroom)
}

// spare returns by how much the memory that the process needs may still grow in a cgroup.
func (f footprint) spare(cgroup uint64) int64 {
	return int64(min(cgroup, math.MaxInt64))/100*neededPercent - f.neededResident()
}

// neededResident returns the resident memory without the garbage.
func (f footprint) neededResident() int64 { return f.resident - (f.managed - f.needed) }
