package bench

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/HdrHistogram/hdrhistogram-go"

	"wirepaxos/paxos"
)

// The loop records each measured latency into the histogram of the current interval. At the first
// answer after that interval's end it turns to the next slot of a ring, which costs it a few
// stores. Another goroutine empties the finished slots into sparse histograms. Whenever a run
// outgrows maxIntervals, that goroutine doubles their length.

const (
	// firstIntervalNs is the length of the intervals of a run of up to a minute.
	firstIntervalNs = 100e6
	// maxIntervals bounds the memory of a run, and the size of its files.
	maxIntervals = 600
	// slotRing is the number of slots. If all are finished, the current interval gets longer.
	slotRing = 4
)

// intervals records the latencies of a load over time. Its times are nanoseconds since the begin
// of the measurement.
type intervals struct {
	// Owned by the loop.
	current *slot
	endNs   int64 // when the current slot is finished

	slots    [slotRing]slot
	finished atomic.Uint64 // slots that the loop has left
	emptied  atomic.Uint64 // of those

	mu       sync.Mutex // guards the rest
	lengthNs int64
	kept     []sparseInterval // by time; there are none for times without an answer
	scratch  *hdrhistogram.PackedHistogram
}

// slot is an interval that the loop records into.
type slot struct {
	fromNs, toNs int64
	latencies    *hdrhistogram.Histogram
}

// sparseInterval is a finished interval.
type sparseInterval struct {
	fromNs, toNs int64
	latencies    *hdrhistogram.PackedHistogram
}

func newIntervals() *intervals {
	v := &intervals{lengthNs: firstIntervalNs, scratch: newSparseHistogram(),
		kept: make([]sparseInterval, 0, maxIntervals)}
	for i := range v.slots {
		v.slots[i].latencies = newHistogram()
		v.slots[i].latencies.Reset() // so that the loop takes no page faults
	}
	v.current = &v.slots[0]
	return v
}

// record adds the latency of n values that were answered at atNs. Only the loop may call it.
func (v *intervals) record(atNs, tookNs, n int64) {
	if atNs >= v.endNs {
		v.turn(atNs)
	}
	record(v.current.latencies, tookNs, n)
}

// turn begins the interval of atNs, or extends the current one if no slot is free.
func (v *intervals) turn(atNs int64) {
	fromNs := atNs - atNs%firstIntervalNs
	next := v.finished.Load() + 1
	switch {
	case v.endNs == 0: // the first answer
		v.current.fromNs = fromNs
	case next-v.emptied.Load() < slotRing:
		v.finished.Store(next)
		v.current = &v.slots[next%slotRing]
		v.current.fromNs = fromNs
	}
	v.endNs = fromNs + firstIntervalNs
	v.current.toNs = v.endNs
}

// Collect takes over the finished intervals of the load's timeline. Call it at least ten times a
// second, on another goroutine than the loop's. The timeline is coarser where that fails.
func (l *Load) Collect() {
	l.intervals.mu.Lock()
	defer l.intervals.mu.Unlock()
	l.intervals.collect()
}

func (v *intervals) collect() {
	for n := v.emptied.Load(); n < v.finished.Load(); n++ {
		s := &v.slots[n%slotRing]
		v.lengthen(s.toNs)
		v.kept = v.appendTo(v.kept, v.pack(s))
		s.latencies.Reset()
		v.emptied.Store(n + 1)
	}
}

// pack returns a copy of a slot.
func (v *intervals) pack(s *slot) sparseInterval {
	v.scratch.Reset()
	v.scratch.MergeFrom(s.latencies)
	return sparseInterval{s.fromNs, s.toNs, v.scratch.Clone()}
}

// lengthen doubles the length of the intervals until at most maxIntervals reach toNs.
func (v *intervals) lengthen(toNs int64) {
	for toNs > maxIntervals*v.lengthNs {
		v.lengthNs *= 2
		short := v.kept
		v.kept = v.kept[:0]
		for _, i := range short {
			v.kept = v.appendTo(v.kept, i)
		}
		clear(short[len(v.kept):])
	}
}

// appendTo widens an interval to multiples of the present length, and adds it to the end of a
// list. It merges intervals that then overlap.
func (v *intervals) appendTo(list []sparseInterval, i sparseInterval) []sparseInterval {
	i.fromNs -= i.fromNs % v.lengthNs
	i.toNs = (i.toNs + v.lengthNs - 1) / v.lengthNs * v.lengthNs
	if len(list) == 0 || list[len(list)-1].toNs <= i.fromNs {
		return append(list, i)
	}
	last := &list[len(list)-1]
	last.toNs = i.toNs
	last.latencies.Merge(i.latencies)
	return list
}

// until returns a copy of all intervals, which covers the time up to endNs without gaps. The last
// one also gets the ages of the values that had no answer. Only the loop may call it.
func (v *intervals) until(endNs paxos.Time, ages *hdrhistogram.Histogram) []TimelineInterval {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.collect()
	v.lengthen(max(endNs, v.endNs))
	recorded := slices.Clone(v.kept)
	for i := range recorded {
		recorded[i].latencies = recorded[i].latencies.Clone()
	}
	if v.endNs > 0 {
		recorded = v.appendTo(recorded, v.pack(v.current))
	}
	var all []TimelineInterval
	for atNs := int64(0); atNs < endNs || len(recorded) > 0; {
		i := sparseInterval{atNs, atNs + v.lengthNs, newSparseHistogram()}
		if len(recorded) > 0 && recorded[0].fromNs == atNs {
			i, recorded = recorded[0], recorded[1:]
		}
		atNs = i.toNs
		if len(all) > 0 && endNs-i.fromNs < v.lengthNs/2 { // too short for a rate of its own
			all[len(all)-1].Histogram.Merge(i.latencies)
		} else {
			all = append(all, TimelineInterval{FromS: inSeconds(i.fromNs),
				Histogram: SparseHistogram{i.latencies}})
		}
		last := &all[len(all)-1]
		last.ToS = inSeconds(min(i.toNs, endNs))
		last.Values = uint64(last.Histogram.TotalCount())
	}
	if len(all) > 0 {
		all[len(all)-1].Histogram.MergeFrom(ages)
	}
	return all
}

func inSeconds(ns int64) float64 { return float64(ns) / 1e9 }
