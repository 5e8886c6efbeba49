package wal

import (
	"math"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"wirepaxos/dataplane"
)

// endTask ends a log from a cycle.
type endTask struct {
	log            *Log
	entered, ended atomic.Bool
}

func (e *endTask) Deadline() int64 { return math.MaxInt64 }

func (e *endTask) Cycle(int64) int {
	e.entered.Store(true)
	e.ended.Store(e.log.End())
	return 0
}

// End and History run on the loop, and wait while the writer has the lock. If that parked the
// pinned loop, the process would crash.
func TestLoopWaitsForTheWriter(t *testing.T) {
	task := &endTask{log: newShared(t).Log}
	loop, err := dataplane.NewLoop(dataplane.LoopConfig{Core: dataplane.NoCore,
		Idle: dataplane.IdleBlock}, task)
	if err != nil {
		t.Fatal(err)
	}
	task.log.mu.Lock()
	result := make(chan error)
	go func() { result <- loop.Run() }()
	for !task.entered.Load() {
		time.Sleep(time.Millisecond)
	}
	runtime.GC() // the loop that waits does not hold up a collection
	if task.ended.Load() {
		t.Error("End did not wait for the lock")
	}
	task.log.mu.Unlock()
	loop.Stop()
	if err := <-result; err != nil || !task.ended.Load() {
		t.Errorf("ended: %v, %v", task.ended.Load(), err)
	}
}
