// Package rtt smooths round trips. Links, leaders, learners and clients each measure their own: a
// frame to its acknowledgement, an Accept to its quorum, and so on.
package rtt

// Estimator is the moving average and mean deviation of RFC 9002, section 5.3, in nanoseconds. The
// zero value has no estimate.
type Estimator struct {
	smoothed, deviation int64
	stalls              StallFilter
}

// Admit reports whether a sample that ends now is a round trip, rather than the stall of a process.
// Call it once for each sample, before any use of the sample.
func (e *Estimator) Admit(now, sample int64) bool { return e.stalls.Admit(now, sample, e.smoothed) }

// Add records a sample. The first one becomes the estimate.
func (e *Estimator) Add(sample int64) {
	if e.smoothed == 0 {
		e.Restart(sample)
		return
	}
	d := sample - e.smoothed
	e.deviation += (max(d, -d) - e.deviation) / 4
	e.smoothed += d / 8
}

// Restart replaces the estimate, for a caller that knows the earlier samples to be misleading.
func (e *Estimator) Restart(estimate int64) { e.smoothed, e.deviation = estimate, estimate/2 }

// Smoothed returns the estimate, or 0 if there is none.
func (e *Estimator) Smoothed() int64 { return e.smoothed }

// Timeout returns the estimate plus four deviations, or plus margin if that is more.
func (e *Estimator) Timeout(margin int64) int64 { return e.smoothed + max(4*e.deviation, margin) }
