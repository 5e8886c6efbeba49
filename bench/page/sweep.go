package page

import (
	"fmt"

	"wirepaxos/bench"
)

// sweepPlots draws the curves of all sweeps together, and then the latencies of their first steps.
func sweepPlots(sweeps []series) ([]*chart, error) {
	if len(sweeps) == 0 {
		return nil, nil
	}
	c := &chart{name: "curve", xLabel: "values/s", yLabel: "µs",
		title: "Latency against throughput: median (solid), 99th percentile (dashed)"}
	var firsts []series
	for _, s := range sweeps {
		l := line{label: s.name + ": " + s.extremes()}
		for _, p := range s.points {
			tip := fmt.Sprintf("%s, %s: %v values/s, p50 %v, p99 %v µs", s.name,
				p.Config.LoadText(), rate(p), latency(p), tail(p))
			l.marks = append(l.marks, mark{rate(p), latency(p), tip})
			l.dashed = append(l.dashed, mark{rate(p), tail(p), tip})
		}
		c.lines = append(c.lines, l)
		first := *s.points[0]
		first.Series += ", " + first.Config.LoadText()
		firsts = append(firsts, series{first.Series, []*bench.Point{&first}})
	}
	more, err := runPlots(firsts)
	return append([]*chart{c}, more...), err
}
