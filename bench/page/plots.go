package page

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/HdrHistogram/hdrhistogram-go"

	"wirepaxos/bench"
)

// series is the points of one name, without the runs that failed the check, ascending by X.
type series struct {
	name   string
	points []*bench.Point
}

// maxLines is how many series one plot holds before they are split among several.
const maxLines = 6

// splitBy are the fields by whose values series are split among plots.
var splitBy = []string{"value_size", "batch", "layout"}

// plotsOf returns the plots of a scenario: none if nothing was measured, or only failovers and Go
// benchmarks.
func plotsOf(sc *bench.Scenario) (plots []*chart, err error) {
	if sc.IsOfClient() {
		return clientPlots(sc)
	}
	plots, err = deployedPlots(sc)
	if err != nil {
		return nil, err
	}
	panels := [][]series{seriesOf(sc)}
	names := []string{""}
	for _, field := range splitBy {
		if len(panels[0]) > maxLines && !isComparison(sc) {
			panels, names = split(panels[0], field)
		}
	}
	for i, panel := range panels {
		of := figures(panel, sc.X)
		curves, err := percentiles(panel, sc.X)
		if err != nil {
			return nil, err
		}
		for _, c := range append(of, curves...) {
			c.name = strings.Trim(names[i]+"-"+c.name, "-")
			plots = append(plots, c)
		}
	}
	return plots, nil
}

// isComparison reports whether a scenario measures other engines or the floor beside wirepaxos.
// Its series belong in one plot.
func isComparison(sc *bench.Scenario) bool {
	return strings.HasPrefix(sc.Name, "peers") || slices.ContainsFunc(sc.Points,
		func(p bench.Point) bool { return p.Config.System == bench.FloorSystem })
}

// runPlots draws single runs together, whatever their loads.
func runPlots(runs []series) ([]*chart, error) {
	plots, err := percentiles(runs, "")
	if len(plots) == 0 {
		return nil, err
	}
	c, err := histogram(pointsOf(runs))
	if err != nil {
		return nil, err
	}
	c.name, c.title = "histogram", "Latency histogram"
	return append([]*chart{c}, plots...), nil
}

func pointsOf(list []series) (points []*bench.Point) {
	for _, s := range list {
		points = append(points, s.points...)
	}
	return points
}

func seriesOf(sc *bench.Scenario) (list []series) {
	for i := range sc.Points {
		p := sc.Points[i].Sound()
		if len(p.Runs) == 0 {
			continue
		}
		unnamed := p.Config.System == "wirepaxos" && !strings.Contains(p.Series, "wirepaxos")
		if unnamed && !sc.IsOfClient() {
			p.Series = "wirepaxos, " + p.Series
		}
		at := slices.IndexFunc(list, func(s series) bool { return s.name == p.Series })
		if at < 0 {
			at = len(list)
			list = append(list, series{name: p.Series})
		}
		list[at].points = append(list[at].points, p)
	}
	for _, s := range list {
		slices.SortStableFunc(s.points, func(a, b *bench.Point) int {
			return cmp.Compare(number(a, sc.X), number(b, sc.X))
		})
	}
	return list
}

// split puts series that agree in a field into one panel. names are the field's values.
func split(all []series, field string) (panels [][]series, names []string) {
	for _, s := range all {
		value := fmt.Sprint(s.points[0].Config.Field(field))
		at := slices.Index(names, value)
		if at < 0 {
			at = len(names)
			names, panels = append(names, value), append(panels, nil)
		}
		panels[at] = append(panels[at], s)
	}
	return panels, names
}

// number returns a field as a number; 0 where it is a word or there is none.
func number(p *bench.Point, field string) float64 {
	switch v := p.Config.Field(field).(type) {
	case int:
		return float64(v)
	case float64:
		return v
	}
	return 0
}

func rate(p *bench.Point) bench.Spread {
	return p.Over(func(r *bench.Run) float64 { return r.ValuesPerS })
}

// latency returns the median, or as in the tables the mean of a system without percentiles.
func latency(p *bench.Point) bench.Spread {
	return p.Over(func(r *bench.Run) float64 { return cmp.Or(r.LatencyUs.P50, r.LatencyUs.Mean) })
}

// tail returns the 99th percentile; 0 for a system without percentiles.
func tail(p *bench.Point) bench.Spread {
	return p.Over(func(r *bench.Run) float64 { return r.LatencyUs.P99 })
}

// figures plots latency against throughput if x is a load parameter, else each of them against x.
func figures(panel []series, x string) []*chart {
	if x == "" || len(panel) == 0 {
		return nil
	}
	own := func(p *bench.Point) bench.Spread { return one(number(p, x)) }
	label := strings.ReplaceAll(x, "_", " ")
	if x == "clients" || x == "outstanding" {
		c := plot(panel, x, rate, latency)
		c.name, c.title = "median", "Median latency against throughput"
		c.yLabel = latencyAxis
		for i, s := range panel {
			c.lines[i].label += ": " + s.extremes()
		}
		var loads []string
		for _, p := range panel[0].points {
			loads = append(loads, fmt.Sprint(p.Config.Field(x)))
		}
		c.xLabel = fmt.Sprintf("values/s with %s %s", strings.Join(loads, ", "), label)
		return []*chart{c}
	}
	rates, latencies := plot(panel, x, own, rate), plot(panel, x, own, latency)
	rates.name, rates.title, rates.yLabel = "throughput", "Throughput by "+label, "values/s"
	latencies.name, latencies.title = "median", "Median latency by "+label
	latencies.yLabel = latencyAxis
	rates.xLabel, latencies.xLabel = label, label
	return []*chart{rates, latencies}
}

// extremes returns the latency under the lightest load and the highest rate, as the table has them.
func (s *series) extremes() string {
	first, unit, peak := s.points[0], "µs", 0.0
	if tail(first).Median == 0 {
		unit += " (mean)"
	}
	for _, p := range s.points {
		peak = max(peak, rate(p).Median)
	}
	return fmt.Sprintf("from %v %s, up to %v/s", one(latency(first).Median), unit, one(peak))
}

// plot has a line for each series.
func plot(panel []series, x string, across, up func(*bench.Point) bench.Spread) *chart {
	c := &chart{}
	for _, s := range panel {
		l := line{label: s.name}
		for _, p := range s.points {
			m := mark{x: across(p), y: up(p)}
			m.tip = fmt.Sprintf("%s, %s %v: %v, %v", s.name, x, p.Config.Field(x), m.x, m.y)
			l.marks = append(l.marks, m)
		}
		c.lines = append(c.lines, l)
	}
	return c
}

// percentiles plots the latencies of the first point of each series and, where there are several,
// of the last.
func percentiles(panel []series, x string) (plots []*chart, err error) {
	const nines = 5 // the axis reaches at least 99.999 %
	for _, last := range []bool{false, true} {
		c := &chart{name: "percentiles", title: "Latency by percentile", xLabel: "percentile",
			yLabel: latencyAxis, nines: nines}
		for _, s := range panel {
			p, label := s.points[0], s.name
			if last {
				p = s.points[len(s.points)-1]
				c.name = "percentiles-last"
			}
			if x != "" {
				label += fmt.Sprintf(", %s %v", strings.ReplaceAll(x, "_", " "), p.Config.Field(x))
			}
			h, err := p.Histogram()
			if err != nil {
				return nil, err
			}
			if h.TotalCount() == 0 || last && len(s.points) == 1 {
				continue // a system without percentiles
			}
			if len(p.Runs) > 1 {
				c.title = "Latency by percentile, of all runs together"
			}
			c.nines = max(c.nines, int(math.Ceil(math.Log10(float64(h.TotalCount())))))
			c.lines = append(c.lines, percentileLine(label, h))
		}
		if len(c.lines) > 0 {
			plots = append(plots, c)
		}
	}
	return plots, nil
}

// percentileLine returns the curve of a histogram. It ends at the maximum, since in a closed loop
// an outage may delay only one value.
func percentileLine(label string, h *hdrhistogram.Histogram) line {
	const steps = 12 // data points per nine
	l, end := line{label: label}, math.Log10(float64(h.TotalCount()))
	for i := 0; float64(i)/steps < end; i++ {
		n := float64(i) / steps
		us := float64(h.ValueAtPercentile(100*(1-math.Pow(10, -n)))) / 1e3
		m := mark{x: bench.Spread{Median: n}, y: bench.Spread{Median: us}}
		if i%steps == 0 {
			m.tip = fmt.Sprintf("%s: %s of the values took at most %.4g µs", label, percent(n), us)
		}
		l.marks = append(l.marks, m)
	}
	us := float64(h.Max()) / 1e3
	l.marks = append(l.marks, mark{x: bench.Spread{Median: end}, y: bench.Spread{Median: us},
		tip: fmt.Sprintf("%s: the slowest value took %.0f µs", label, us)})
	return l
}
