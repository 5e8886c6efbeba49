//go:build system || long

package scenario

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"wirepaxos/bench"
	"wirepaxos/bench/rig"
)

// testRunner is a runner whose clusters are in this process.
func testRunner(t *testing.T, list []*Scenario, o Options) (*runner, *strings.Builder) {
	t.Helper()
	said := &strings.Builder{}
	o.Output, o.Idle = said, "block"
	o.Duration, o.Warmup = 100*time.Millisecond, 20*time.Millisecond
	o.CommandFor = func(name string) string { return name }
	r, err := newRunner(&o, list, nil)
	if err != nil {
		t.Fatal(err)
	}
	return r, said
}

// here is a point whose cluster is in this process.
func here(o *Options, name string, change func(*rig.Config)) *point {
	p := &point{name: name, series: name, trial: o.defaults("mem")}
	p.trial.OwnProcess = false
	change(&p.trial.Config)
	return p
}

// A failed run is reported and retried once, and the others still run. A failed correctness check
// fails the command.
func TestFailures(t *testing.T) {
	broken := []*Scenario{{Name: "broken", Title: "what breaks", points: func(o *Options) []*point {
		return []*point{
			here(o, "bad", func(c *rig.Config) { c.Layout = "heap" }),
			here(o, "good", func(c *rig.Config) { c.Load.Size = 8 }),
		}
	}}}
	r, said := testRunner(t, broken, Options{Rounds: 3})
	var f bench.Failure
	err := r.all(context.Background(), broken)
	if !errors.As(err, &f) || !strings.Contains(err.Error(), "of the runs") ||
		strings.Count(said.String(), "FAILED") != 2 {
		t.Errorf("%v\n%s", err, said)
	}
	points := r.suite.Scenarios[0].Points
	if len(points[0].Runs) != 0 || !strings.Contains(points[0].Failed, "layout heap") ||
		len(points[1].Runs) != 3 {
		t.Errorf("points %+v", points)
	}

	lossy := []*Scenario{{Name: "lossy", Title: "what loses",
		takes: func(*Options) float64 { return 1 },
		run: func(_ context.Context, _ *runner, s *bench.Scenario) error {
			s.Points = []bench.Point{{Name: "p",
				Runs: []bench.Run{{Round: 1, Problems: []string{"lost 3 values"}}}}}
			return nil
		}}}
	r, said = testRunner(t, lossy, Options{})
	if err := r.all(context.Background(), lossy); !errors.As(err, &f) ||
		!strings.Contains(err.Error(), "lossy, p, round 1: lost 3 values") ||
		!strings.Contains(said.String(), "PROBLEM: p, round 1: lost 3 values") {
		t.Errorf("%v\n%s", err, said)
	}
}

// A scenario either chooses its layouts, or all its clusters are in the one that was asked for.
func TestLayout(t *testing.T) {
	for _, s := range All() {
		if !s.HasClusters() {
			continue
		}
		others := false
		for _, layout := range []string{rig.LayoutReplicas, rig.LayoutPacked} {
			others = others || slices.ContainsFunc(s.points(&Options{Layout: layout}),
				func(p *point) bool { return p.trial.Layout != layout })
		}
		if others == s.HasLayout() {
			t.Errorf("%s: has --layout %v, and clusters in other layouts %v", s.Name,
				s.HasLayout(), others)
		}
	}
}

// Without a peak there are no rates, and the command fails.
func TestOpenLoopWithoutPeak(t *testing.T) {
	list := []*Scenario{openLoop()}
	r, said := testRunner(t, list, Options{Rounds: 1, Transports: []string{"mem"}})
	r.Idle = "never"
	var f bench.Failure
	if err := r.all(context.Background(), list); !errors.As(err, &f) ||
		!strings.Contains(err.Error(), "mem-peak") {
		t.Errorf("%v\n%s", err, said)
	}
	for _, p := range r.suite.Scenarios[0].Points {
		if len(p.Runs) != 0 ||
			!strings.Contains(p.Failed, "the peak could not be measured: round 2: ") {
			t.Errorf("point %+v", p)
		}
	}
}
