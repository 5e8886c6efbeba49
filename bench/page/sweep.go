package page

import (
	"fmt"
	"slices"
	"strings"

	"wirepaxos/bench"
)

// clientPlots draws the files of clients, each size of a sweep on its own. The plots of all sizes
// but the smallest have it in their names.
func clientPlots(sc *bench.Scenario) (all []*chart, err error) {
	for i, part := range sc.BySize() {
		plots, err := plotsOfSize(part)
		if err != nil {
			return nil, err
		}
		for _, c := range plots {
			if i > 0 {
				c.name += fmt.Sprint("-", part.Points[0].Config.ValueSize)
			}
			all = append(all, c)
		}
	}
	return all, nil
}

// plotsOfSize names the settings in each plot, since it may be published without the page.
func plotsOfSize(sc *bench.Scenario) ([]*chart, error) {
	draw := runPlots
	if sc.Name == bench.SweepScenario {
		draw = sweepPlots
	}
	all := seriesOf(sc)
	plots, err := draw(all)
	plots = append(plots, timelinePlots(all)...)
	caption := slices.DeleteFunc([]string{sc.SharedSettings(), sc.NetworkText()},
		func(text string) bool { return text == "" })
	for _, c := range plots {
		c.caption = caption
	}
	return plots, err
}

// sweepPlots draws the curves of all sweeps together, and then the latencies of their first steps.
func sweepPlots(sweeps []series) ([]*chart, error) {
	if len(sweeps) == 0 {
		return nil, nil
	}
	c := &chart{name: "curve", yLabel: latencyAxis,
		title: "Latency against throughput: median (solid), 99th percentile (dashed)"}
	var firsts []series
	var units []string
	for _, s := range sweeps {
		l := line{label: s.name + ": " + s.extremes()}
		for _, p := range s.points {
			tip := fmt.Sprintf("%s, %s: %v values/s, p50 %v, p99 %v µs", s.name,
				p.Config.LoadText(), rate(p), latency(p), tail(p))
			load, unit := fmt.Sprint(p.Config.Clients), "clients"
			if p.Config.RatePerS > 0 {
				load, unit = tick(p.Config.RatePerS)+"/s", "offered rate"
			}
			if !slices.Contains(units, unit) {
				units = append(units, unit)
			}
			l.marks = append(l.marks, mark{x: rate(p), y: latency(p), tip: tip, note: load})
			l.dashed = append(l.dashed, mark{x: rate(p), y: tail(p), tip: tip})
		}
		c.lines = append(c.lines, l)
		first := *s.points[0]
		first.Series += ", " + first.Config.LoadText()
		firsts = append(firsts, series{first.Series, []*bench.Point{&first}})
	}
	c.xLabel = "values/s (beside the points: " + strings.Join(units, " or ") + ")"
	more, err := runPlots(firsts)
	return append([]*chart{c}, more...), err
}
