package bench

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// RunsScenario names the scenario in which ReadSuites collects the files of single runs.
const RunsScenario = "runs"

// IsOfClient reports whether a client measured the scenario, on a cluster of any machines.
func (s *Scenario) IsOfClient() bool { return s.Name == RunsScenario || s.Name == SweepScenario }

// addFile adds the file of a client to the suite. That is a Report, the Point of a floor's client,
// or a sweep. It reports false for any other file.
func (s *Suite) addFile(path, name string) (bool, error) {
	text, err := ReadText(path)
	if err != nil {
		return false, err
	}
	var r Report
	var sweep Suite
	file := Scenario{Name: RunsScenario, Title: "one run from each file", Points: make([]Point, 1)}
	switch p := &file.Points[0]; {
	case json.Unmarshal(text, &r) == nil && r.Load != "":
		r.measured, err = mergeEncoded(newHistogram(), r.HistogramV2)
		if err == nil {
			*p, err = r.Point("wirepaxos")
		}
		if err != nil {
			return false, fmt.Errorf("bench: %s has no readable histogram: measure again with "+
				"this version", path)
		}
		s.Machine = r.Machine
	case json.Unmarshal(text, &sweep) == nil && sweep.Schema == SuiteSchema &&
		len(sweep.Scenarios) == 1 && sweep.Scenarios[0].Name == SweepScenario:
		file, s.Machine = sweep.Scenarios[0], sweep.Machine
	case json.Unmarshal(text, p) != nil || len(p.Runs) == 0:
		return false, nil
	}
	if info, err := os.Stat(path); err == nil {
		s.Began = info.ModTime() // a run records no date
	}
	suffix := ""
	if r.Outage {
		suffix, file.Notes = ", outage", []string{r.failure().Error()}
	}
	s.addSeries(&file, name, suffix)
	return true, nil
}

// addSeries adds the points of a file to the scenario of their kind, as one series.
func (s *Suite) addSeries(file *Scenario, name, suffix string) {
	at := slices.IndexFunc(s.Scenarios, func(sc Scenario) bool { return sc.Name == file.Name })
	if at < 0 {
		at, s.Scenarios = len(s.Scenarios), append(s.Scenarios,
			Scenario{Name: file.Name, Title: file.Title})
	}
	sc := &s.Scenarios[at]
	prefix := fmt.Sprint("file-", len(sc.bySeries())+1) // by which `bench compare` pairs points
	for _, p := range file.Points {
		p.Name = prefix
		if file.Name == SweepScenario {
			p.Name += ", " + p.Config.LoadText()
		}
		p.Series = fmt.Sprintf("%s (%s, %s)%s", name, p.Config.System, p.Config.Transport, suffix)
		sc.Points = append(sc.Points, p)
	}
	for _, note := range file.Notes {
		sc.Notes = append(sc.Notes, name+": "+note)
	}
}

// bySeries returns the points of each file.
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
	r.Config(&p.Config)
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
		if p.Config.Storage != "" {
			line += fmt.Sprintf(", storage %s, idle %s", p.Config.Storage, p.Config.Idle)
		}
		lines = append(lines, line)
	}
	return lines
}
