package bench

import "github.com/HdrHistogram/hdrhistogram-go"

// Account measures a load, whichever system answers it. Times are nanoseconds of one clock. It is
// not safe for concurrent use.
type Account struct {
	From     int64  // a value that began earlier belongs to the warm-up
	Last     int64  // when the last measured value was answered
	Warmup   uint64 // answered values of the warm-up
	measured *hdrhistogram.Histogram
}

// NewAccount allocates an account whose measurement begins at from.
func NewAccount(from int64) *Account { return &Account{From: from, measured: newHistogram()} }

// Answer counts n values that were submitted, or due, at began. It returns their latency.
func (a *Account) Answer(began, now int64, n int) (tookNs int64) {
	tookNs = min(max(now-began, 0), highestNs)
	if began < a.From {
		a.Warmup += uint64(n)
		return tookNs
	}
	a.Last = now
	record(a.measured, tookNs, int64(n))
	return tookNs
}

// Values returns the number of measured values.
func (a *Account) Values() uint64 { return uint64(a.measured.TotalCount()) }

// DurationNs returns the time that the rate refers to, if values were submitted until end. Even the
// fastest answer comes one latency after that, so only a longer wait extends the measurement.
func (a *Account) DurationNs(end int64) int64 {
	return max(0, max(end, a.Last-a.measured.Min())-a.From)
}

// Add adds the values of another client of the same load.
func (a *Account) Add(o *Account) {
	a.Last, a.Warmup = max(a.Last, o.Last), a.Warmup+o.Warmup
	a.measured.Merge(o.measured)
}

// Fill sets the values and latencies of a result that has its duration. slots is the number of
// values that a closed loop keeps outstanding, and 0 for an open loop.
func (a *Account) Fill(r *ClientResult, slots int) (err error) {
	return a.fill(r, slots, newHistogram())
}

// fill is Fill with a histogram of further latencies, which it changes.
func (a *Account) fill(r *ClientResult, slots int, all *hdrhistogram.Histogram) (err error) {
	r.Values, r.Warmup = a.Values(), a.Warmup
	if r.Values > 0 {
		r.IntervalNs = int64(float64(r.DurationNs) * float64(slots) / float64(r.Values))
	}
	all.Merge(a.measured)
	r.HistogramV2, err = encodeHistogram(all)
	return err
}
