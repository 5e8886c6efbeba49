package main

import (
	"context"
	"math"
	"os"
	"runtime/debug"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"

	"wirepaxos/cmd/paxoskv/server"
	"wirepaxos/internal/sys"
)

// cgroupLimit returns the memory limit of the process's cgroup, or an error if it has none.
var cgroupLimit = memlimit.FromCgroup

// cgroupInterval is how often the limit is read again, since a container can be resized.
const cgroupInterval = 2 * time.Second

// runInCgroup is server.Run for a process that has its cgroup's memory to itself.
func runInCgroup(ctx context.Context, o server.Options) error {
	respectCgroup(ctx, o.MaxMemory, o.Warn)
	return server.Run(ctx, o)
}

// respectCgroup keeps Go's soft memory limit below that of the cgroup until ctx ends, unless
// GOMEMLIMIT is set. All replicas hold the same data, so the kernel would kill them together.
func respectCgroup(ctx context.Context, maxMemory uint64, warn func(string, ...any)) {
	limit, err := cgroupLimit()
	if err != nil {
		return
	}
	if maxMemory > limit/2 {
		warn("--max-memory is %d MB, and the memory limit of this process's cgroup is %d MB: "+
			"a full store may be killed. Set it to a third of the limit, or raise the limit",
			maxMemory>>20, limit>>20)
	}
	if os.Getenv("GOMEMLIMIT") != "" {
		return
	}
	debug.SetMemoryLimit(softLimit(limit, liveHeap()))
	go func() {
		for ticks := time.Tick(cgroupInterval); ; {
			select {
			case <-ticks:
			case <-ctx.Done():
				return
			}
			if limit, err := cgroupLimit(); err == nil {
				debug.SetMemoryLimit(softLimit(limit, liveHeap()))
			}
		}
	}()
}

// minHeadroom is the least space between the live heap and the soft limit. A replica's heap has
// 200 MB of buffers that are rarely resident, so in a small cgroup Go would collect without pause.
const minHeadroom = 64 << 20

// softLimit leaves a tenth of a cgroup's limit to the kernel and to memory outside Go's heap.
func softLimit(limit, live uint64) int64 {
	return int64(min(max(limit/10*9, live+minHeadroom), math.MaxInt64))
}

func liveHeap() uint64 { return sys.Metrics("/gc/heap/live:bytes")[0] }
