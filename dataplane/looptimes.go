package dataplane

// LoopTimes says where a loop's time went.
type LoopTimes struct {
	// BusyNs is the time in cycles that found work, since Run began. Each series of such cycles
	// includes its stalls, and the empty cycle before it unless the loop paused after that.
	BusyNs int64
	// CoreWaitNs is the time for which the thread of a pinned loop was runnable while other threads
	// had its core. It is 0 if the loop is not pinned, or the kernel does not count it.
	CoreWaitNs int64
	// LongestGapNs is as in LoopStats, but since the last TakeTimes.
	LongestGapNs int64
	// OversleptNs is the longest time by which a sleep outlasted its timeout since the last
	// TakeTimes, as it does if the process is stopped. It includes the cycle before the sleep.
	OversleptNs int64
}

// loopTimes is updated after empty cycles only, so it costs a busy loop nothing.
type loopTimes struct {
	from         int64  // when the current series of busy cycles began, or the next one may begin
	counted      uint64 // LoopStats.BusyCycles at that time
	busyNs       int64
	earlierGapNs int64 // the longest gap before the last TakeTimes
	oversleptNs  int64
}

// count ends a series of busy cycles, if there is one.
func (t *loopTimes) count(now int64, busyCycles uint64) {
	if busyCycles != t.counted {
		t.busyNs, t.counted = t.busyNs+now-t.from, busyCycles
	}
	t.from = now
}

// TakeTimes returns the loop's times, and begins a new period for the longest gap. Call it on the
// loop, as within Inspect. After DedicateCores, CoreWaitNs may be 100 ms old.
func (l *Loop) TakeTimes() LoopTimes {
	l.times.count(Now(), l.stats.BusyCycles)
	t := LoopTimes{BusyNs: l.times.busyNs, LongestGapNs: l.stats.LongestGapNs}
	t.OversleptNs, l.times.oversleptNs = l.times.oversleptNs, 0
	l.times.earlierGapNs, l.stats.LongestGapNs = max(l.times.earlierGapNs, t.LongestGapNs), 0
	if l.monitor != nil {
		t.CoreWaitNs = l.monitor.coreWaitNs.Load()
	} else if g := &l.thread.gaps; g.tracks && l.cfg.Core != NoCore {
		t.CoreWaitNs = readyNs(g.schedstat, g.text[:])
	}
	return t
}
