//go:build linux

package loopsurvey

import (
	"math"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/internal/stalltest"
	"wirepaxos/internal/tier"
)

type idleTask struct{}

func (idleTask) Cycle(int64) int { return 0 }
func (idleTask) Deadline() int64 { return math.MaxInt64 }

// A survey says why Go's scheduler preempts a pinned loop. Here other goroutines wait for a core.
func TestSurveySaysWhyACoreIsNotQuiet(t *testing.T) {
	tier.System(t)
	cores, err := dataplane.Cores()
	if err != nil || len(cores.Allowed) < 2 {
		t.Skipf("needs two cores: %v", err)
	}
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	dataplane.DedicateCores()
	config := dataplane.LoopConfig{Core: cores.Allowed[0], Idle: dataplane.IdleSpin}
	loop, err := dataplane.NewLoop(config, idleTask{})
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error)
	go func() { ended <- loop.Run() }()
	defer func() {
		loop.Stop()
		<-ended
	}()
	var done atomic.Bool
	defer done.Store(true)
	for range 8 {
		go func() {
			for !done.Load() {
			}
		}()
	}
	stalltest.Await(t, "the reason", func() bool {
		var s Survey
		_ = loop.Inspect(func() { s.ReadLoop(loop) }) // empty until the loop runs
		return strings.Contains(s.Setup.NotQuiet, "preempts it every 10 ms")
	})
}
