package rtt

import "cmp"

const (
	// A sample is an outlier if it exceeds MinOutlier, and outlierFactor times the estimate.
	MinOutlier    = 250e6
	outlierFactor = 4

	// initialEstimate stands in before the first sample (RFC 9002, section 6.2.2).
	initialEstimate = 333e6
)

// StallFilter keeps the stalls of a process out of an estimate. A stall of either end delays only
// the requests that were sent before it ended, while a slower path delays later ones too. So an
// outlier counts only if its request was sent after a similar outlier had been seen. The estimate
// follows a sudden rise one round trip late. The zero value is ready for use.
type StallFilter struct {
	outlier, seenAt int64 // the outlier that awaits confirmation; 0: none
}

// Admit reports whether a sample that ends now is a round trip. estimate is 0 if there is none.
func (f *StallFilter) Admit(now, sample, estimate int64) bool {
	switch {
	case sample <= max(MinOutlier, outlierFactor*cmp.Or(estimate, initialEstimate)):
		f.outlier = 0
		return true
	case sample > outlierFactor*f.outlier:
		f.outlier, f.seenAt = sample, now
		return false
	}
	return now-sample >= f.seenAt
}
