package dataplane

import "runtime/metrics"

// LoopStats are a loop's counters since Run began.
type LoopStats struct {
	Cycles     uint64
	BusyCycles uint64 // cycles that found work
	BusyNs     int64  // time in those cycles, as in LoopTimes
	Work       uint64 // sum of the cycles' work counts
	Yields     uint64 // yields by the idle strategy
	Naps       uint64 // sleeps

	LongestGapNs int64 // longest time between two cycles, excluding sleeps and Inspect callbacks
	Away         Away  // stalls: gaps of at least 100 µs between two cycles

	Inspections uint64 // completed Inspect calls
	InspectedNs int64  // total time spent in them

	// While a loop sleeps in Go's netpoller (LoopConfig.Parks), each sleep counts as a voluntary
	// switch, and each stall as Away.Others.
	VoluntarySwitches   uint64 // context switches because the loop's thread blocked
	InvoluntarySwitches uint64 // context switches because it was preempted
	GCCycles            uint64 // of the whole process

	Nice          int    // of the loop's thread
	FIFO          bool   // the loop's thread runs under SCHED_FIFO
	FIFOGivenBack uint64 // times that it left SCHED_FIFO because other threads starved

	// NotQuiet says what DedicateCores could not do for this loop.
	NotQuiet string `json:",omitempty"`
}

// Stats returns the loop's counters through Inspect, or their final values if the loop has ended.
func (l *Loop) Stats() (LoopStats, error) {
	var stats LoopStats
	err := l.Inspect(func() { stats = l.readStats() })
	if err == nil {
		return stats, nil
	}
	select {
	case <-l.ended:
		return l.stats, nil
	default:
		return LoopStats{}, err
	}
}

// ReadStats returns the loop's counts. Call it on the loop, as within Inspect, or after its end.
func (l *Loop) ReadStats() LoopStats {
	select {
	case <-l.ended:
		return l.stats
	default:
		return l.readStats()
	}
}

// readStats must run on the loop's own thread.
func (l *Loop) readStats() LoopStats {
	if l.times.from != 0 { // else a driver with its own clock calls Turn
		l.times.count(Now(), l.stats.BusyCycles)
	}
	stats := l.stats
	stats.BusyNs = l.times.busyNs
	stats.LongestGapNs = max(stats.LongestGapNs, l.times.earlierGapNs)
	stats.Yields, stats.Naps = l.idle.yields, l.idle.naps
	if l.monitor != nil {
		l.monitor.read(&stats)
	} else {
		stats.VoluntarySwitches, stats.InvoluntarySwitches = l.thread.gaps.switches()
		stats.GCCycles = l.readGCCycles()
		stats.Nice, _ = readNice(0) // it cannot fail for the calling thread
	}
	stats.GCCycles -= l.gcAtStart
	if l.fifo != nil {
		stats.FIFO, stats.FIFOGivenBack = l.fifo.held.Load(), l.fifo.givenBack.Load()
	}
	return stats
}

const gcCycles = "/gc/cycles/total:gc-cycles"

// readGCCycles returns the garbage collections of this process so far.
func (l *Loop) readGCCycles() uint64 {
	sample := l.gcSample[:]
	sample[0].Name = gcCycles
	metrics.Read(sample)
	return sample[0].Value.Uint64()
}
