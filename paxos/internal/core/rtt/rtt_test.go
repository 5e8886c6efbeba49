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

func TestStallFilter(t *testing.T) {
	const ms = 1_000_000
	type sample struct {
		at, took int64 // in ms
		admitted bool
	}
	for name, c := range map[string]struct {
		estimate int64
		samples  []sample
	}{
		"a queue":          {1, []sample{{250, 250, true}}},
		"a far path":       {300, []sample{{1200, 1200, true}, {2500, 1300, false}}},
		"no estimate":      {0, []sample{{1000, 1000, true}, {9000, 8000, false}}},
		"one stall":        {1, []sample{{900, 900, false}, {900, 800, false}, {901, 500, false}}},
		"a later stall":    {1, []sample{{900, 900, false}, {901, 1, true}, {2000, 900, false}}},
		"a slower path":    {1, []sample{{300, 300, false}, {400, 300, false}, {600, 300, true}}},
		"a stall after it": {1, []sample{{300, 300, false}, {600, 300, true}, {9600, 9000, false}}},
	} {
		var f StallFilter
		for _, s := range c.samples {
			if f.Admit(s.at*ms, s.took*ms, c.estimate*ms) != s.admitted {
				t.Errorf("%s: want %+v", name, s)
			}
		}
	}
}
