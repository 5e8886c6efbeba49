package main

import (
	"fmt"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/bench"
	"wirepaxos/internal/sys"
)

// usage is what a process has used since its start.
type usage struct {
	CPUS        float64 `json:"cpu_s"`
	Voluntary   int64   `json:"voluntary"`
	Involuntary int64   `json:"involuntary"`
	Objects     int64   `json:"objects"`
	Bytes       int64   `json:"bytes"`
	GCCycles    int64   `json:"gc_cycles"`
}

// readUsage reads the counters of all threads of this process, and of Go's runtime.
func readUsage() (usage, error) {
	var r unix.Rusage
	if err := unix.Getrusage(unix.RUSAGE_SELF, &r); err != nil {
		return usage{}, fmt.Errorf("getrusage: %w", err)
	}
	m := sys.Metrics("/gc/heap/allocs:objects", "/gc/heap/allocs:bytes",
		"/gc/cycles/total:gc-cycles")
	cpu := time.Duration(r.Utime.Nano() + r.Stime.Nano())
	return usage{
		CPUS: cpu.Seconds(), Voluntary: r.Nvcsw, Involuntary: r.Nivcsw, Objects: int64(m[0]),
		Bytes: int64(m[1]), GCCycles: int64(m[2]),
	}, nil
}

// unknownCosts returns costs of which nothing was counted.
func unknownCosts(values uint64) bench.Costs {
	return bench.Costs{
		Values: values, CPUS: -1, Voluntary: -1, Involuntary: -1, LoopVoluntary: -1,
		LoopInvoluntary: -1, Syscalls: -1, Allocations: -1,
		AllocatedBytes: -1, GCCycles: -1, Frames: -1, FrameBytes: -1, LogBytes: -1, Retries: -1,
		Drops: -1,
	}
}

// costs returns what all processes used during the measurement.
func costs(begin, end []*answer, values uint64) bench.Costs {
	c := unknownCosts(values)
	c.CPUS, c.Voluntary, c.Involuntary = 0, 0, 0
	c.Allocations, c.AllocatedBytes, c.GCCycles = 0, 0, 0
	for i := range begin {
		b, e := &begin[i].Usage, &end[i].Usage
		c.CPUS += e.CPUS - b.CPUS
		c.Voluntary += e.Voluntary - b.Voluntary
		c.Involuntary += e.Involuntary - b.Involuntary
		c.Allocations += e.Objects - b.Objects
		c.AllocatedBytes += e.Bytes - b.Bytes
		c.GCCycles += e.GCCycles - b.GCCycles
	}
	return c
}
