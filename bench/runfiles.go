package bench

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"wirepaxos/paxos/loopsurvey"
)

// RunsScenario names the scenario in which ReadSuites collects the files of single runs.
const RunsScenario = "runs"

// IsOfClient reports whether a client measured the scenario, on a cluster of any machines.
func (s *Scenario) IsOfClient() bool { return s.Name == RunsScenario || s.Name == SweepScenario }

// asSuite decodes a file. A single run becomes a suite with one point.
func (f *resultFile) asSuite() (*Suite, error) {
	if f.kind == kindSuite {
		return f.suite()
	}
	s := &Suite{Scenarios: []Scenario{
		{Name: RunsScenario, Title: "one run from each file", Points: make([]Point, 1)}}}
	sc := &s.Scenarios[0]
	p := &sc.Points[0]
	if f.kind == kindPoint {
		err := f.decode(p)
		if err == nil && len(p.Runs) == 0 {
			err = fmt.Errorf("bench: %s %w", f.path, errNoResult)
		}
		return s, err
	}
	var r Report
	err := f.decode(&r)
	if err != nil {
		return nil, err
	}
	r.measured, err = mergeEncoded(newHistogram(), r.HistogramV2)
	if err == nil {
		*p, err = r.Point("wirepaxos")
	}
	if err != nil {
		return nil, fmt.Errorf("bench: %s has no readable histogram: measure again with this "+
			"version", f.path)
	}
	s.Machine, p.Runs[0].Timelines = r.Machine, r.timelines()
	if r.Outage {
		sc.Notes = append(sc.Notes, r.failure().Error())
	}
	if r.LatencyClamped > 0 {
		sc.Notes = append(sc.Notes, "the release that measured this counted "+
			count(int(r.LatencyClamped), "later answer")+" as one minute")
	}
	return s, nil
}

// addClient adds the scenario of a client's file to the suite. all has the paths of all files.
func (s *Suite) addClient(file *Suite, path string, all []string) {
	if file.Kernel != "" { // a floor's client names no machine
		steal := max(s.StealPercent, file.StealPercent)
		s.Machine, s.StealPercent = file.Machine, steal
	}
	if info, err := os.Stat(path); err == nil {
		s.Began = info.ModTime() // a run records no date
	}
	sc, suffix := &file.Scenarios[0], ""
	if sc.Name == RunsScenario && slices.ContainsFunc(sc.Points, endedInOutage) {
		suffix = ", outage"
	}
	s.addSeries(sc, runName(path, all), suffix, len(all) == 1)
	s.TakeSteal() // the sweeps of releases up to 0.11 have it only in their steps
	switch {
	case sc.Name != SweepScenario && len(sc.Hosts) == 0:
	case len(all) == 1:
		s.Command = file.Command
	default:
		s.Command = "several sweeps"
	}
}

func endedInOutage(p Point) bool {
	return slices.ContainsFunc(p.Runs, func(r Run) bool { return r.Outage })
}

// addSeries adds the points of a file to the scenario of their kind. They are one series with the
// file's name, unless the file names its own.
func (s *Suite) addSeries(file *Scenario, name, suffix string, alone bool) {
	at := slices.IndexFunc(s.Scenarios, func(sc Scenario) bool { return sc.Name == file.Name })
	if at < 0 {
		at, s.Scenarios = len(s.Scenarios), append(s.Scenarios,
			Scenario{Name: file.Name, Title: file.Title})
	}
	sc := &s.Scenarios[at]
	hasNames := slices.ContainsFunc(file.Points,
		func(p Point) bool { return p.Series != p.Config.System })
	for _, p := range file.Points {
		switch {
		case !hasNames:
			p.Series = name + suffix
		case alone:
			p.setup = p.Series
		default:
			p.setup, p.Series = p.Series, name+": "+p.Series
		}
		p.Name = p.Series
		if file.Name == SweepScenario {
			p.Name += ", " + p.Config.LoadText()
		}
		sc.Points = append(sc.Points, p)
	}
	prefix := name + ": "
	if alone {
		prefix = ""
	}
	sc.Sizes = append(sc.Sizes, file.Sizes...)
	for _, f := range file.Failovers {
		f.Name, f.Series = prefix+f.Name, prefix+f.Series
		sc.Failovers = append(sc.Failovers, f)
	}
	for _, h := range file.Hosts {
		h.Name = prefix + h.Name
		sc.Hosts = append(sc.Hosts, h)
	}
	for _, line := range file.Findings {
		sc.Findings = append(sc.Findings, prefix+line)
	}
	for _, series := range file.Incomplete {
		sc.Incomplete = append(sc.Incomplete, prefix+series)
	}
	if hasNames && alone {
		sc.Command, sc.Notes = file.Command, file.Notes
		return
	}
	for _, note := range file.Notes {
		sc.AddNote(name, note)
	}
}

// bySeries returns the points of each series.
func (s *Scenario) bySeries() (all [][]*Point) {
	for i := range s.Points {
		if i == 0 || s.Points[i].Series != s.Points[i-1].Series {
			all = append(all, nil)
		}
		all[len(all)-1] = append(all[len(all)-1], &s.Points[i])
	}
	return all
}

// Point returns a client's report as a point with one run, named after its Config.System.
func (r *Report) Point(system string) (Point, error) {
	p := Point{Name: system, Series: system, Nodes: r.Nodes, Config: Config{System: system,
		Clients: r.Clients, RatePerS: r.RatePerS, Arrivals: r.Arrivals}}
	if r.Arrivals == "" {
		p.Config.Outstanding = r.Clients * r.Outstanding
	}
	c := &p.Config
	r.Config(c)
	c.Key = r.Key
	c.BusyPoll = r.BusyPoll
	c.Driver = r.Driver
	c.Encrypted = r.Key == loopsurvey.KeyEncrypts
	c.Sealed = c.Encrypted || r.Key == loopsurvey.KeyAuthenticates
	run, err := r.Run(1)
	p.Runs, p.Cores, p.Sockets = []Run{run}, r.Cores, r.Sockets
	return p, err
}

// runName returns a short name for a file that tells it from the others.
func runName(path string, all []string) string {
	short := func(path string) string { return strings.TrimSuffix(filepath.Base(path), ".json") }
	alike := func(p string) bool { return p != path && short(p) == short(path) }
	if slices.ContainsFunc(all, alike) {
		return path
	}
	return short(path)
}

// runConditions returns a line for each file of a client.
func (s *Scenario) runConditions() (lines []string) {
	for _, points := range s.bySeries() {
		p := points[0]
		load := fmt.Sprint(p.Config.Outstanding, " outstanding")
		if s.Name == SweepScenario {
			load = count(len(points), "step")
		} else if p.Config.RatePerS > 0 {
			load = p.Config.LoadText()
		}
		line := fmt.Sprintf("%s: %d-byte values, %s, %.3g s, %s", p.Series, p.Config.ValueSize,
			load, p.Over(func(r *Run) float64 { return r.DurationS }).Median, p.Config.sockets())
		if settings := p.Config.settingsText(); settings != "" {
			line += ", " + settings
		}
		lines = append(lines, line)
	}
	return lines
}
