package dataplane

import (
	"testing"
	"time"
)

// One long cycle with work counts as busy time, and as the longest gap of its own period only.
func TestLoopTimes(t *testing.T) {
	for _, idle := range []IdleKind{IdleSpin, IdleBackoff} {
		task, long := &countingTask{}, time.Duration(0)
		task.each = func(int64) {
			time.Sleep(long)
			task.work, long = int(long), 0
		}
		loop := startLoop(t, LoopConfig{Core: NoCore, Idle: idle}, task)
		var first, second LoopTimes
		var stats LoopStats
		inspect := func(fn func()) {
			task.awaitCycles(t, 3)
			if err := loop.Inspect(fn); err != nil {
				t.Fatal(err)
			}
		}
		inspect(func() { first, long = loop.TakeTimes(), 5*time.Millisecond })
		if first.BusyNs != 0 {
			t.Errorf("%v: without work: %+v", idle, first)
		}
		inspect(func() {
			first, second, stats = loop.TakeTimes(), loop.TakeTimes(), loop.ReadStats()
		})
		if first.BusyNs < 5e6 || first.LongestGapNs < 5e6 || stats.LongestGapNs < 5e6 ||
			second != (LoopTimes{BusyNs: first.BusyNs}) {
			t.Errorf("%v: %+v, then %+v, and in all %d ns", idle, first, second, stats.LongestGapNs)
		}
		loop.Stop()
	}
}

// A saturated loop has no empty cycle, after which it would add up its busy time.
func TestStatsOfASaturatedLoop(t *testing.T) {
	task := &countingTask{}
	task.each = func(int64) { task.work = 1 }
	loop := startLoop(t, LoopConfig{Core: NoCore, Idle: IdleSpin}, task)
	task.awaitCycles(t, 3)
	stats, err := loop.Stats()
	if err != nil || stats.BusyNs <= 0 {
		t.Errorf("%v: %+v", err, stats)
	}
	loop.Stop()
}

// lateTask gives the loop a deadline, and is late itself, as if its process had been stopped.
type lateTask struct {
	countingTask
	late time.Duration
}

func (t *lateTask) Deadline() int64 {
	due := Now() + int64(time.Millisecond)
	time.Sleep(t.late)
	t.late = 0
	return due
}

// The time that a sleep lasts beyond its timeout counts, although it is no gap between cycles.
func TestOversleeping(t *testing.T) {
	task := &lateTask{late: 20 * time.Millisecond}
	loop := startLoop(t, LoopConfig{Core: NoCore, Idle: IdleBackoff}, task)
	task.awaitCycles(t, backoffSpins+backoffYields+3)
	var first, second LoopTimes
	take := func() { first, second = loop.TakeTimes(), loop.TakeTimes() }
	if err := loop.Inspect(take); err != nil {
		t.Fatal(err)
	}
	if first.OversleptNs < 19e6 || second.OversleptNs != 0 {
		t.Errorf("%+v, then %+v", first, second)
	}
	loop.Stop()
}
