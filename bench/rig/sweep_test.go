//go:build system || long

package rig

import (
	"io"
	"strings"
	"testing"

	"wirepaxos/bench"
	"wirepaxos/paxos"
)

// sweepRates sweeps a made-up cluster that delivers at most capacity values/s, and at most 1,500
// for each client. It returns the highest rate and the sweep's verdict.
func sweepRates(t *testing.T, capacity float64) (best float64, verdict string) {
	s := &LoadSweep{Result: bench.NewSweep(""), Progress: io.Discard}
	l := NewLoad()
	l.Rate, l.Outstanding = 1000, paxos.SessionSpan
	err := s.plan(l, paxos.MaxSessions)
	for err == nil && !s.over {
		if s.next().Clients > s.maxClients {
			t.Fatalf("%d clients, and sessions for %d", s.next().Clients, s.maxClients)
		}
		rate := min(s.next().Rate, capacity, 1500*float64(s.next().Clients))
		r := &bench.Report{Equal: true, Clients: s.next().Clients, RatePerS: s.next().Rate,
			Arrivals: l.Arrivals, Values: uint64(rate), ValuesPerS: rate,
			Behind: uint64(s.next().Rate - rate)}
		r.Waited = r.Behind
		err = s.add("wirepaxos", r)
	}
	if err != nil {
		t.Fatal(err)
	}
	sc := &s.Result.Scenarios[0]
	for i, p := range sc.Points {
		if want := float64(int(1000) << i); p.Config.RatePerS != want {
			t.Errorf("step %d offers %v values/s, want %v", i+1, p.Config.RatePerS, want)
		}
		best = max(best, p.Runs[0].ValuesPerS)
	}
	return best, sc.Notes[0]
}

func TestSweepOfRatesFindsTheLimitOfTheCluster(t *testing.T) {
	best, verdict := sweepRates(t, 20000)
	if best != 20000 || !strings.HasPrefix(verdict, "saturated") {
		t.Errorf("%v values/s: %s", best, verdict)
	}
	best, verdict = sweepRates(t, 1e9)
	if !strings.Contains(verdict, "its limit of 65536 values in flight") {
		t.Errorf("%v values/s: %s", best, verdict)
	}
}

func TestSweepDoublesUpToItsLimits(t *testing.T) {
	for _, c := range []struct{ size, sessions, last int }{
		{64, 16384, 4096}, {64, 100, 32}, {1 << 16, 16384, 1024}, {64, 1, 1},
	} {
		s, l := &LoadSweep{Result: bench.NewSweep(""), Progress: io.Discard}, NewLoad()
		l.Size = c.size
		err := s.plan(l, c.sessions)
		for err == nil && !s.over { // the cluster is never saturated
			err = s.add("wirepaxos", &bench.Report{Equal: true, Clients: s.next().Clients,
				Values: 1, ValuesPerS: float64(s.next().Clients)})
		}
		points := s.Result.Scenarios[0].Points
		if err != nil || 1<<(len(points)-1) != c.last || s.maxClients != c.last ||
			points[len(points)-1].Config.Clients != c.last {
			t.Errorf("%+v: %d steps up to %d clients, %v", c, len(points), s.maxClients, err)
		}
	}
}
