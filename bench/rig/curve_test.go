//go:build system || long

package rig

import (
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"wirepaxos/bench"
	"wirepaxos/paxos"
)

// runSweep sweeps a made-up cluster. measure fills in a report; try counts the runs of its load.
func runSweep(t *testing.T, s *LoadSweep, first Load,
	measure func(r *bench.Report, try int)) *bench.Scenario {
	t.Helper()
	s.Result, s.Progress = bench.NewSweep(""), io.Discard
	tries := map[Load]int{}
	err := s.plan(first, paxos.MaxSessions)
	for err == nil && !s.over {
		l := s.next()
		r := &bench.Report{Equal: true, Clients: l.Clients, RatePerS: l.Rate, ValueSize: l.Size,
			Arrivals: l.Arrivals, Values: 1000, ValuesPerS: l.Rate, DurationS: 1}
		tries[l]++
		measure(r, tries[l])
		err = s.add("wirepaxos", r)
	}
	if err != nil {
		t.Fatal(err)
	}
	return &s.Result.Scenarios[0]
}

// The cluster delivers 1,000 values/s for each client, up to 256 clients.
func TestNoSingleRunEndsASweep(t *testing.T) {
	isMiddle := func(r *bench.Report) bool { return r.Clients == 8 || r.Clients == 16 }
	for name, spoil := range map[string]func(r *bench.Report, try int){
		"nothing": func(*bench.Report, int) {},
		"two slow steps": func(r *bench.Report, try int) {
			if isMiddle(r) && try == 1 {
				r.ValuesPerS = 100
			}
		},
		"a client that always stands still in two steps": func(r *bench.Report, _ int) {
			if isMiddle(r) {
				r.ValuesPerS, r.Timeline = 100, &bench.Timeline{ClientMs: 900}
			}
		},
		"a lucky step": func(r *bench.Report, try int) {
			if r.Clients == 4 && try == 1 {
				r.ValuesPerS = 20_000
			}
		},
	} {
		sc := runSweep(t, &LoadSweep{}, NewLoad(), func(r *bench.Report, try int) {
			r.ValuesPerS = 1000 * float64(min(r.Clients, 256))
			spoil(r, try)
		})
		last := sc.Points[len(sc.Points)-1].Config.Clients
		if last != 1024 || len(sc.Points) != 11 || !strings.HasPrefix(sc.Notes[0], "saturated") {
			t.Errorf("with %s: %d steps up to %d clients, %q", name, len(sc.Points), last, sc.Notes)
		}
	}
}

// openLoop returns the first load of a sweep of rates.
func openLoop() Load {
	l := NewLoad()
	l.Rate, l.Outstanding = 1000, paxos.SessionSpan
	return l
}

// kneeAt makes the 99th percentile 2 ms above a rate. From 100,000 values/s on, values fall behind.
func kneeAt(r *bench.Report, knee float64) {
	r.LatencyUs.P99 = 50
	if r.RatePerS > knee {
		r.LatencyUs.P99 = 2000
	}
	if r.RatePerS > 100_000 {
		r.ValuesPerS, r.Behind = 100_000, 1000
	}
}

func TestBisectionFindsTheRateWithinTheLimit(t *testing.T) {
	for _, c := range []struct {
		knee, hiccupAt float64 // the first run at that rate has a long tail
		steps          []int
	}{
		{knee: 23_456}, {knee: 90_000}, {knee: 23_456, hiccupAt: 4000},
		{knee: 30_000, hiccupAt: 22_600}, {knee: 23_456, steps: []int{10_000, 80_000}}, {knee: 0},
	} {
		s := &LoadSweep{P99: time.Millisecond, Steps: c.steps}
		sc := runSweep(t, s, openLoop(), func(r *bench.Report, try int) {
			kneeAt(r, c.knee)
			if r.RatePerS == c.hiccupAt && try == 1 {
				r.LatencyUs.P99 = 5000
			}
		})
		got := sc.Setups()[0].RatesWithinLimit()
		if len(got) != 1 || got[0] > c.knee || got[0] < c.knee/resolution {
			t.Errorf("%+v: found %v", c, got)
		}
		byLoad := func(a, b bench.Point) int { return bench.CompareLoads(&a.Config, &b.Config) }
		if !slices.IsSortedFunc(sc.Points, byLoad) {
			t.Errorf("%+v: the steps do not ascend", c)
		}
	}
}

func TestSweepRunsEachSizeInEachRound(t *testing.T) {
	var names []string
	s := &LoadSweep{Steps: []int{1000, 2000}, Sizes: []int{64, 512}, Rounds: 2,
		Keep: func(name string, _ *bench.Report) error {
			names = append(names, name)
			return nil
		}}
	sc := runSweep(t, s, openLoop(), func(r *bench.Report, try int) {
		r.StealPercent = float64(10 * try)
	})
	if len(names) != 8 || names[2] != "512-bytes-round-1-1000-per-s" ||
		names[7] != "512-bytes-round-2-2000-per-s" {
		t.Errorf("the steps are %q", names)
	}
	for _, part := range sc.BySize() {
		if len(part.Points) != 2 || len(part.Points[1].Runs) != 2 || len(part.Setups()) != 1 {
			t.Errorf("a size has the points %+v", part.Points)
		}
	}
	if s.Result.StealPercent != 20 {
		t.Errorf("the steal time is %v %%, want that of the worst run", s.Result.StealPercent)
	}
}
