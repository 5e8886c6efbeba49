package bench

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// SweepScenario names the scenario of a sweep: a point for each load that one client put on a
// running cluster. ReadSuites collects the sweeps of all files in one such scenario.
const SweepScenario = "sweep"

// NewSweep returns a suite whose only scenario is a sweep without steps.
func NewSweep(command string) *Suite {
	return &Suite{Schema: SuiteSchema, Command: command, Began: time.Now(), Machine: ReadMachine(),
		Scenarios: []Scenario{{Name: SweepScenario, Title: "latency against throughput",
			Command: command}}}
}

// A closed loop is saturated once flatSteps steps in a row have each stayed below minGain times the
// best rate before them. A single such step may be noise.
const (
	flatSteps = 2
	minGain   = 1.1
)

// Saturated reports whether a higher load than that of a sweep's last step would deliver no more.
func (s *Scenario) Saturated() bool {
	_, saturated := s.LastGain()
	return saturated
}

// LastGain returns the index of a sweep's last step that delivered clearly more than all before
// it, and whether the later steps show saturation. It passes over disturbed runs.
func (s *Scenario) LastGain() (step int, saturated bool) {
	best, flat := 0.0, 0
	for i, p := range s.Points {
		p.Runs = slices.DeleteFunc(slices.Clone(p.Runs), func(r Run) bool { return r.Disturbed() })
		if len(p.Runs) == 0 {
			continue
		}
		if slices.ContainsFunc(p.Runs, func(r Run) bool { return r.FellBehind() }) {
			return i, true
		}
		rate := p.Over((*Run).Rate).Median
		keptUp := p.Config.RatePerS > 0 && p.roundsBehind() == 0 // its steps may lie close together
		flat++
		if rate >= minGain*best || keptUp {
			step, flat = i, 0
		}
		best = max(best, rate)
	}
	return step, flat >= flatSteps
}

// Disturbed reports whether the client itself stood still for more of a run than a step must gain.
// Such a run says nothing about the limit of the cluster.
func (r *Run) Disturbed() bool {
	return slices.ContainsFunc(r.Timelines, func(t *Timeline) bool {
		return t.ClientMs/1e3 > (minGain-1)*r.DurationS
	})
}

// TakeSteal sets the steal time of a client's suite to that of its worst run.
func (s *Suite) TakeSteal() {
	for i := range s.Scenarios {
		for _, p := range s.Scenarios[i].Points {
			s.StealPercent = max(s.StealPercent, p.Over(steal).Max)
		}
	}
}

// CompareLoads orders the steps of a sweep: by their offered rates, or else by their clients.
func CompareLoads(a, b *Config) int {
	if a.RatePerS > 0 {
		return cmp.Compare(a.RatePerS, b.RatePerS)
	}
	return cmp.Compare(a.Clients, b.Clients)
}

// FellBehind reports whether an open loop left enough values unsent to decide its 99th percentile.
func (r *Run) FellBehind() bool { return r.Behind > r.Values/100 }

// Improves reports whether the repetition of an open loop kept up, or delivered clearly more.
func (r *Run) Improves(before *Run) bool {
	return !r.FellBehind() || r.Rate() >= minGain*before.Rate()
}

// A loop that is busy for more than fullShare of the time limits the rate, if all others stay below
// spareShare.
const fullShare, spareShare = 0.9, 0.7

// ClientWasLimit reports whether the client's loop had no time left while all servers had some.
func (p *Point) ClientWasLimit() bool {
	full := false
	for i := range p.Nodes {
		n := &p.Nodes[i]
		if n.Activity == nil {
			return false
		}
		busy := shareOf(n.Activity.BusyNs, n.Activity.Ns)
		if n.isClient() {
			full = busy > fullShare
		} else if busy >= spareShare {
			return false
		}
	}
	return full
}

// LoadText describes the load: "16 clients", "2 clients x 8", "2,000 values/s offered".
func (c *Config) LoadText() string {
	switch {
	case c.RatePerS > 0:
		return grouped(c.RatePerS) + " values/s offered"
	case c.Clients > 0 && c.Outstanding > c.Clients:
		return fmt.Sprintf("%s x %d", count(c.Clients, "client"), c.Outstanding/c.Clients)
	}
	return count(c.Clients, "client")
}
