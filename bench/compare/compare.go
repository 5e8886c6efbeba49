// Package compare serves only the wirepaxos program: it compares two benchmark suites, A from
// before a change and B from after it.
//
// It compares each point (benchmark configuration) of A with the point of B that has the same
// scenario and name. A figure is better or worse if the ranges of its runs (min to max) do not
// overlap; "at least" is the gap between them. That needs two runs on each side. Whatever else
// differs between the suites or the points (machine, commit, mode of the sockets) is named beside
// the figures.
package compare

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"wirepaxos/bench"
)

// Verdict classifies the change in a figure.
type Verdict string

// The verdicts.
const (
	Better    Verdict = "better"
	Worse     Verdict = "worse"
	Noise     Verdict = "within noise"
	Same      Verdict = "the same" // in every run of both sides
	NoVerdict Verdict = "no verdict"
)

// Result is a comparison: one JSON object.
type Result struct {
	A       Side     `json:"a"`
	B       Side     `json:"b"`
	Unlike  []string `json:"unlike"` // differences of machines, builds and commands
	Changes []Change `json:"changes"`
	OnlyA   []string `json:"only_a"` // points that B does not have
	OnlyB   []string `json:"only_b"`
	Left    []string `json:"left_out"` // files, scenarios, points and runs, and why
	// what spoiled runs that were compared
	Warnings []string `json:"warnings"`
}

// Side is one of the two suites.
type Side struct {
	Command string `json:"command"`
	Began   string `json:"began"`
	Quick   bool   `json:"quick"`
	bench.Machine
}

// Change is one figure of one benchmark configuration.
type Change struct {
	Scenario string       `json:"scenario"`
	Point    string       `json:"point"`
	Figure   string       `json:"figure"`
	A        bench.Spread `json:"a"`
	B        bench.Spread `json:"b"`
	Percent  *float64     `json:"percent"` // of the medians, from A to B; null where A's is 0
	Verdict  Verdict      `json:"verdict"`
	Gap      float64      `json:"gap_percent"` // gap between the ranges, in percent of A's median
	Note     string       `json:"note,omitempty"`
}

// Suites compares b with a.
func Suites(a, b *bench.Suite) *Result {
	r := &Result{A: sideOf(a), B: sideOf(b), Unlike: unlike(a, b), Changes: []Change{},
		OnlyA: []string{}, OnlyB: []string{}, Left: append(left("A", a), left("B", b)...)}
	r.Warnings = append(warnings("A", a), warnings("B", b)...)
	before, after := placesOf(a), placesOf(b)
	for _, p := range before {
		if q := find(after, p.name); q != nil {
			r.compare(&p, q)
		} else {
			r.OnlyA = append(r.OnlyA, p.name)
		}
	}
	for _, q := range after {
		if find(before, q.name) == nil {
			r.OnlyB = append(r.OnlyB, q.name)
		}
	}
	if slices.ContainsFunc(r.Changes, Change.mayBeChance) {
		r.Warnings = append(r.Warnings, fmt.Sprintf("some verdicts rest on fewer than %d runs in "+
			"all, whose ranges often miss each other by chance: measure more", enoughRuns))
	}
	return r
}

// enoughRuns is the number of runs on both sides together from which a verdict needs no warning.
// The ranges of equal set-ups then miss each other in 3 % of comparisons; with two a side, in 33 %.
const enoughRuns = 8

func (c Change) mayBeChance() bool {
	return (c.Verdict == Better || c.Verdict == Worse) && c.A.N+c.B.N < enoughRuns
}

func sideOf(s *bench.Suite) Side {
	return Side{Command: s.Command, Began: s.Began.UTC().Format("2006-01-02 15:04:05 UTC"),
		Quick: s.Quick, Machine: s.Machine}
}

// place is a comparable item of a suite: a point, a failover or a Go benchmark.
type place struct {
	name     string // scenario and point
	scenario string
	label    string
	config   bench.Config
	figures  []figure
}

// figure has a value for each run.
type figure struct {
	name       string
	moreIsGood bool
	runs       []float64
}

func placesOf(s *bench.Suite) (list []place) {
	for i := range s.Scenarios {
		sc := &s.Scenarios[i]
		for k := range sc.Points {
			p := sc.Points[k].Sound()
			p.Runs = slices.DeleteFunc(p.Runs, endedInOutage)
			list = append(list, place{sc.Name + ": " + p.Name, sc.Name, p.Name, p.Config, []figure{
				{"values/s", true, over(p, func(r *bench.Run) float64 { return r.ValuesPerS })},
				{"p50 µs", false, over(p, func(r *bench.Run) float64 { return r.LatencyUs.P50 })},
				{"p99 µs", false, over(p, func(r *bench.Run) float64 { return r.LatencyUs.P99 })},
			}})
		}
		for _, u := range sc.Setups() {
			if limit := u.LimitText(); limit != "" {
				list = append(list, place{sc.Name + ": " + u.Name + ", " + limit, sc.Name, u.Name,
					bench.Config{}, []figure{{limit, true, u.RatesWithinLimit()}}})
			}
		}
		for k := range sc.Failovers {
			p := &sc.Failovers[k]
			next := figure{name: "next value ms"}
			for j := range p.Failovers {
				if len(p.Problems) == 0 {
					next.runs = append(next.runs, p.Failovers[j].ValueMs)
				}
			}
			list = append(list, place{sc.Name + ": " + p.Name, sc.Name, p.Name, p.Config,
				[]figure{next}})
		}
		for k := range sc.Micro {
			m := &sc.Micro[k]
			allocs := slices.Repeat([]float64{m.AllocsPerOp}, len(m.NsPerOp))
			list = append(list, place{sc.Name + ": " + m.Name, sc.Name, m.Name, bench.Config{},
				[]figure{{"ns/op", false, m.NsPerOp}, {"allocs/op", false, allocs}}})
		}
	}
	return list
}

// endedInOutage reports whether a run's latencies are only a lower bound.
func endedInOutage(r bench.Run) bool { return r.Outage }

// over returns a figure for each run. It skips zeros, which mean not measured.
func over(p *bench.Point, of func(*bench.Run) float64) (runs []float64) {
	for i := range p.Runs {
		if v := of(&p.Runs[i]); v != 0 {
			runs = append(runs, v)
		}
	}
	return runs
}

func find(list []place, name string) *place {
	for i := range list {
		if list[i].name == name {
			return &list[i]
		}
	}
	return nil
}

// compare adds a change for each figure that both items have.
func (r *Result) compare(p, q *place) {
	note := strings.Join(p.config.Differences(&q.config), "; ")
	for i := range p.figures {
		a, b := &p.figures[i], &q.figures[i]
		if len(a.runs) == 0 || len(b.runs) == 0 {
			continue
		}
		c := judge(bench.SpreadOf(a.runs), bench.SpreadOf(b.runs), a.moreIsGood)
		c.Scenario, c.Point, c.Figure, c.Note = p.scenario, p.label, a.name, note
		r.Changes = append(r.Changes, c)
	}
}

// judge gives the verdict on two spreads.
func judge(a, b bench.Spread, moreIsGood bool) Change {
	c := Change{A: a, B: b, Verdict: Noise}
	if a.Median != 0 {
		percent := 100 * (b.Median - a.Median) / a.Median
		c.Percent = &percent
	}
	gap := max(b.Min-a.Max, a.Min-b.Max)
	switch {
	case a.N < 2 || b.N < 2:
		c.Verdict = NoVerdict
	case a.Min == a.Max && a == b:
		c.Verdict = Same
	case gap > 0 && b.Min > a.Max == moreIsGood:
		c.Verdict = Better
	case gap > 0:
		c.Verdict = Worse
	}
	if c.Verdict == Better || c.Verdict == Worse {
		c.Gap = 100 * gap / a.Median
		if math.IsInf(c.Gap, 0) {
			c.Gap = 0 // JSON has no infinity
		}
	}
	return c
}

// busyHostPercent is the steal time from which a comparison mentions it.
const busyHostPercent = 1

// unlike returns a line for each condition in which two suites differ.
func unlike(a, b *bench.Suite) []string {
	lines := []string{}
	for _, c := range []struct {
		what          string
		before, after any
	}{
		{"kernel", a.Kernel, b.Kernel}, {"CPU", a.CPU, b.CPU}, {"CPUs", a.CPUs, b.CPUs},
		{"governor", a.Governor, b.Governor}, {"Go", a.Go, b.Go}, {"version", a.Version, b.Version},
		{"commit", a.Commit, b.Commit}, {"command", a.Command, b.Command},
	} {
		if c.before != c.after {
			lines = append(lines, fmt.Sprintf("%s: A %v, B %v", c.what, orNone(c.before),
				orNone(c.after)))
		}
	}
	if a.StealPercent >= busyHostPercent || b.StealPercent >= busyHostPercent {
		lines = append(lines, fmt.Sprintf(
			"steal time: A %.1f %%, B %.1f %%", a.StealPercent, b.StealPercent))
	}
	if a.Quick || b.Quick {
		lines = append(lines, "quick: some runs were short: repeat without --quick before you decide")
	}
	return lines
}

func orNone(value any) any {
	if value == "" {
		return "(not known)"
	}
	return value
}

// warnings returns what spoiled the runs of a suite.
func warnings(side string, s *bench.Suite) []string {
	lines := []string{}
	for i := range s.Scenarios {
		for _, line := range s.Scenarios[i].Warnings() {
			lines = append(lines, side+": "+line)
		}
	}
	return lines
}

// left returns the parts of a suite that are not compared.
func left(side string, s *bench.Suite) []string {
	lines := []string{}
	add := func(scenario *bench.Scenario, format string, args ...any) {
		lines = append(lines, side+": "+scenario.Name+": "+fmt.Sprintf(format, args...))
	}
	for _, file := range s.LeftOut {
		lines = append(lines, side+": "+file)
	}
	for i := range s.Scenarios {
		sc := &s.Scenarios[i]
		if sc.Skipped != "" {
			add(sc, "skipped: %s", sc.Skipped)
		}
		for k := range sc.Points {
			p := &sc.Points[k]
			if p.Failed != "" {
				add(sc, "%s: %s", p.Name, p.Failed)
			}
			if n := len(p.Runs) - len(p.Sound().Runs); n > 0 {
				add(sc, "%s: %d of %d runs failed the check", p.Name, n, len(p.Runs))
			}
			sound := p.Sound().Runs
			if n := len(sound) - len(slices.DeleteFunc(sound, endedInOutage)); n > 0 {
				add(sc, "%s: %d of %d runs ended in an outage", p.Name, n, len(p.Runs))
			}
		}
		for k := range sc.Failovers {
			p := &sc.Failovers[k]
			for _, problem := range append([]string{p.Failed}, p.Problems...) {
				if problem != "" {
					add(sc, "%s: %s", p.Name, problem)
				}
			}
		}
	}
	return lines
}
