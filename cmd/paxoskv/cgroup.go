package main

import (
	"context"
	"math"
	"math/bits"
	"os"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"wirepaxos/cmd/paxoskv/internal/server"
	"wirepaxos/paxos/cluster"
)

// cgroupLimit returns the memory limit of the process's cgroup, or an error if it has none.
var cgroupLimit = memlimit.FromCgroup

// cgroupInterval is how often the limit is read again, since a container can be resized.
const cgroupInterval = 2 * time.Second

// The footprint is read again before it can be halfway to killedPercent of the limit at
// fastestGrowth, and at most every minSampleInterval.
const (
	killedPercent     = 95
	fastestGrowth     = 1 << 20 // bytes a millisecond
	minSampleInterval = 10 * time.Millisecond
)

// smallestCgroup holds a replica whose rings are full, beside a third of it in data.
const smallestCgroup = 256 << 20

// runInCgroup is server.Run for a process that shares its cgroup only with other replicas.
func runInCgroup(ctx context.Context, o server.Options) error {
	memory := server.ProcessMemory() / int64(max(o.Sharers, 1))
	o.File.ValueBytes = fitValueBytes(o.File.ValueBytes, memory)
	o.Gauge = respectCgroup(ctx, o.MaxMemory, uint64(max(o.Sharers, 1)), o.Warn)
	return server.Run(ctx, o)
}

// A replica has two rings of value_bytes, which fill whenever it applies or writes more slowly than
// its clients send. Each gets this share of its memory.
const ringShare = 32

// fitValueBytes lowers the default of value_bytes for a small replica, and keeps any other value.
func fitValueBytes(configured, memory int64) int64 {
	if configured != cluster.New().ValueBytes {
		return configured
	}
	share := max(memory, smallestCgroup) / ringShare
	return min(configured, 1<<(bits.Len64(uint64(share))-1))
}

// respectCgroup sets Go's soft memory limit to what the cgroup has left until ctx ends, unless
// GOMEMLIMIT is set. All replicas hold the same data, so the kernel would kill them together.
// Without a cgroup's limit, the machine's memory takes its place. With GOMEMLIMIT the result
// is nil.
func respectCgroup(ctx context.Context, maxMemory, sharers uint64,
	warn func(string, ...any)) server.Gauge {
	limit, err := cgroupLimit()
	if err == nil {
		warnOfLimit(limit, maxMemory, warn)
	} else {
		limit = uint64(server.ProcessMemory())
	}
	limit /= sharers
	if os.Getenv("GOMEMLIMIT") != "" {
		return nil
	}
	debug.SetMemoryLimit(readFootprint().softLimit(limit))
	g := &gauge{spare: make(chan int64, 1)}
	g.limit.Store(limit)
	go followCgroup(ctx, g, sharers)
	return g
}

// gauge implements server.Gauge.
type gauge struct {
	limit atomic.Uint64
	spare chan int64
}

func (g *gauge) Spare() <-chan int64 { return g.spare }

func (g *gauge) Lacks(bytes int) int64 {
	aim := int64(g.limit.Load() / 100 * residentPercent)
	return readFootprint().neededResident() + int64(bytes) - aim
}

func warnOfLimit(limit, maxMemory uint64, warn func(string, ...any)) {
	if maxMemory > limit/2 && maxMemory != server.AutoMemory {
		warn("--max-memory is %d MB, and the memory limit of this process's cgroup is %d MB: "+
			"a full store may be killed. Set it to a third of the limit, or raise the limit",
			maxMemory>>20, limit>>20)
	}
	if limit < smallestCgroup {
		warn("the memory limit of this process's cgroup is %d MB: it may be killed while another "+
			"replica is down or catches up. Raise the limit to %d MB",
			limit>>20, smallestCgroup>>20)
	}
}

// followCgroup adjusts the soft limit to the cgroup's limit and to the footprint, until ctx ends.
func followCgroup(ctx context.Context, g *gauge, sharers uint64) {
	var collections uint64
	var lastSoft int64 = math.MaxInt64
	resizes := time.Tick(cgroupInterval)
	for pause := minSampleInterval; ; {
		select {
		case <-ctx.Done():
			return
		case <-resizes:
			if resized, err := cgroupLimit(); err == nil {
				g.limit.Store(resized / sharers)
			}
		case <-time.After(pause):
		}
		f, limit := readFootprint(), g.limit.Load()
		if f.collections != collections && len(g.spare) == 0 { // only those measure the heap
			collections = f.collections
			g.spare <- f.spare(limit)
		}
		// Go counts an allocation before its pages are resident, so one sample can be too high.
		sampled := f.softLimit(limit)
		soft := min(sampled, lastSoft)
		lastSoft = sampled
		change := soft - debug.SetMemoryLimit(-1)
		if max(change, -change) > int64(limit/128) { // each change stops the world
			debug.SetMemoryLimit(soft)
		}
		free := int64(limit/100*killedPercent) - f.resident
		untilFull := time.Duration(free/2/fastestGrowth) * time.Millisecond
		pause = max(untilFull, minSampleInterval)
	}
}
