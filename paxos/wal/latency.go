package wal

import "github.com/HdrHistogram/hdrhistogram-go"

const (
	periodNs  = 30e9  // a write counts in its own period of this length, and in the next
	longestNs = 600e9 // longer writes count as this long
)

// recentWrites has the latencies of the writes that ended in the last 30 to 60 seconds. Quantiles
// of all writes would hide a disk that has become slow, since a slow disk adds few samples.
type recentWrites struct {
	window *hdrhistogram.WindowedHistogram
	period int64 // of window.Current
}

const periodsKept = 2

func newRecentWrites() recentWrites {
	return recentWrites{window: hdrhistogram.NewWindowed(periodsKept, 1e3, longestNs, 2)}
}

// record adds a write that has ended now.
func (r *recentWrites) record(now, tookNs int64) {
	r.expire(now)
	_ = r.window.Current.RecordValue(min(tookNs, longestNs)) // it is in range
}

// read sets the latencies of s. They stay 0 if there was no recent write.
func (r *recentWrites) read(now int64, s *Stats) {
	r.expire(now)
	all := r.window.Merge()
	if all.TotalCount() == 0 {
		return
	}
	s.MedianNs = all.ValueAtPercentile(50)
	s.P99Ns = all.ValueAtPercentile(99)
	s.MaxNs = all.Max()
}

// expire drops the writes that are too old. Goroutines read the clock before they take the log's
// lock, so now may be earlier than in the last call.
func (r *recentWrites) expire(now int64) {
	period := max(r.period, now/periodNs)
	for range min(period-r.period, periodsKept) {
		r.window.Rotate()
	}
	r.period = period
}

// quickNs is the duration of a group commit up to which polling through it pays: a sleep and a
// wake-up then add about a sixth to a lone value's latency.
const quickNs = 200_000

// IsQuick reports whether group commits have lately been quick. Any goroutine may call it.
func (l *Log) IsQuick() bool { return l.progress.takesNs.Load() < quickNs }

// smoothDuration adds a group commit to the moving average. One stall cannot make a disk slow.
func (l *Log) smoothDuration(tookNs int64) {
	average := l.progress.takesNs.Load()
	l.progress.takesNs.Store(average + (min(tookNs, 4*quickNs)-average)/16)
}
