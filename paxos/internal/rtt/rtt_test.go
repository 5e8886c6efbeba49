package rtt

import "testing"

// The figures follow the formulas of RFC 9002, section 5.3.
func TestEstimator(t *testing.T) {
	var e Estimator
	for _, c := range []struct{ sample, smoothed, timeout int64 }{
		{800, 800, 800 + 4*400}, {800, 800, 800 + 4*300}, {1600, 900, 900 + 4*425},
		{100, 800, 800 + 4*518},
	} {
		if e.Add(c.sample); e.Smoothed() != c.smoothed || e.Timeout(0) != c.timeout {
			t.Errorf("%+v: it has %d and %d", c, e.Smoothed(), e.Timeout(0))
		}
	}
	if e.Restart(10); e.Smoothed() != 10 || e.Timeout(1000) != 1010 {
		t.Errorf("after a restart it has %d and %d", e.Smoothed(), e.Timeout(1000))
	}
}
