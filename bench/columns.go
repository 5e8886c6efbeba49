package bench

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
)

// column is a column in a table with a row for each Point (benchmark configuration).
type column struct {
	head  string
	cell  func(p *Point) string
	short func(p *Point) string // for a table that is too wide; nil: as cell
}

// columns returns the columns common to all scenarios, plus those specific to s.
func (s *Scenario) columns(points []*Point) []column {
	columns := []column{{cell: func(p *Point) string { return p.Series }}}
	if s.X != "" {
		columns = append(columns, column{head: strings.ReplaceAll(s.X, "_", " "),
			cell: func(p *Point) string { return p.Config.text(s.X) }})
	}
	rate := ranged("values/s", grouped, (*Run).Rate)
	p50 := ranged("p50 µs", decimals, medianUs)
	p99 := ranged("p99 µs", decimals, p99Us)
	p999 := ranged("p99.9 µs", decimals, func(r *Run) float64 { return r.LatencyUs.P999 })
	name, _, _ := strings.Cut(s.Name, "-") // of "peers-1000"
	switch name {
	case "cpu":
		return append(append(columns, rate), costColumns...)
	case "stages":
		return append(append(columns, rate, p50), stageColumns(points)...)
	case "peers":
		columns = append(columns, rate, p50, p99, cpuColumn)
		if len(points) > 0 && points[0].Config.RatePerS > 0 {
			break
		}
		for _, c := range []column{
			ofFloor(points),
			versusPeers("rate / best peer", points, (*Run).Rate),
			versusPeers("best peer's p50 / p50", points, perMedianUs),
		} {
			if slices.ContainsFunc(points, func(p *Point) bool { return c.cell(p) != "" }) {
				columns = append(columns, c)
			}
		}
	case SweepScenario:
		load := column{head: "load", cell: func(p *Point) string { return p.Config.LoadText() }}
		columns = append(columns, load, rate, p50, p99, p999)
	case "paper":
		columns = append(columns, rate, p50, p99)
	case "hops":
		hops := column{head: "hops", cell: func(p *Point) string {
			return fmt.Sprint(p.Config.WireHops)
		}}
		frames := median("frames/value", fine, perValue(func(c *Costs) float64 {
			return known(c.Frames)
		}))
		columns = append(columns, hops, frames, rate, p50, p99)
	case "durable":
		columns = append(columns, rate, p50, median("write µs", decimals, diskWriteUs), column{
			head: "disk bytes", cell: func(p *Point) string {
				return Spread{Median: p.logged().Median, N: 1}.text(fine)
			}})
	case "loss":
		mean := ranged("mean µs", decimals, func(r *Run) float64 { return r.LatencyUs.Mean })
		columns = append(columns, rate, ofLossless(points), mean, p50, p99)
	case "sizes":
		columns = append(columns, rate, column{head: "Mbit/s", cell: func(p *Point) string {
			bits := 8 * float64(p.Config.ValueSize)
			return grouped(p.Over((*Run).Rate).Median * bits / 1e6)
		}}, p50, p99)
	default:
		columns = append(columns, rate, p50, p99, p999)
	}
	columns = append(columns, occasionalColumns(points, name != "peers")...)
	if s.IsOfClient() {
		columns = append(columns, faultColumns(points)...)
	}
	return columns
}

// faultColumns returns the columns of pauses and of the NICs' drops, if any point has some.
func faultColumns(points []*Point) (columns []column) {
	if slices.ContainsFunc(points, func(p *Point) bool { return p.pausesCell() != "0" }) {
		columns = append(columns, column{head: "pauses (total)", cell: (*Point).pausesCell})
	}
	if slices.ContainsFunc(points, func(p *Point) bool { return p.nicDrops() > 0 }) {
		columns = append(columns, column{head: "NIC drops", cell: func(p *Point) string {
			return grouped(float64(p.nicDrops()))
		}})
	}
	return columns
}

// Rate returns the values/s of a run.
func (r *Run) Rate() float64 { return r.ValuesPerS }

// medianUs returns the median latency, or the mean for a system that reports no percentiles.
func medianUs(r *Run) float64 {
	if r.LatencyUs.P50 == 0 {
		return r.LatencyUs.Mean
	}
	return r.LatencyUs.P50
}

// p99Us returns the 99th percentile, or NaN for a system that reports no percentiles.
func p99Us(r *Run) float64 { return cmp.Or(r.LatencyUs.P99, math.NaN()) }

func steal(r *Run) float64 { return r.StealPercent }

// perMedianUs returns the inverse of the median latency, so that higher is better.
func perMedianUs(r *Run) float64 { return 1 / medianUs(r) }

// versusPeers returns a column with our ratio to the best other system under the same load. Ratios
// are taken within a round, so that noise affects both sides.
func versusPeers(head string, points []*Point, figure func(*Run) float64) column {
	return column{head: head, cell: func(p *Point) string {
		best := bestPeer(p, points, figure)
		if best == nil {
			return ""
		}
		return Ratio(p, best, figure).text(decimals)
	}}
}

// ofFloor returns a column with our values/s as a share of the no-protocol baseline's, over the
// same transport and in the same round.
func ofFloor(points []*Point) column {
	return column{head: "of floor", cell: func(p *Point) string {
		for _, q := range points {
			a, b := &p.Config, &q.Config
			if a.isOurs() && b.System == FloorSystem && a.Transport == b.Transport &&
				a.Outstanding == b.Outstanding {
				s := Ratio(p, q, (*Run).Rate)
				return Spread{Median: s.Median, N: min(1, s.N)}.text(percent)
			}
		}
		return ""
	}}
}

// bestPeer returns the other system with the highest figure under the load of our point p, or nil.
func bestPeer(p *Point, points []*Point, figure func(*Run) float64) (best *Point) {
	for _, q := range points {
		if p.Config.isOurs() && !q.Config.isOurs() && q.Config.System != FloorSystem &&
			q.Config.Outstanding == p.Config.Outstanding &&
			(best == nil || q.Over(figure).Median > best.Over(figure).Median) {
			best = q
		}
	}
	return best
}

// ofLossless returns a column with a point's values/s in percent of its series' lossless rate.
func ofLossless(points []*Point) column {
	return column{head: "of lossless", cell: func(p *Point) string {
		for _, q := range points {
			if q.Series == p.Series && q.Config.DropPercent == 0 {
				return whole(100*p.Over((*Run).Rate).Median/q.Over((*Run).Rate).Median) + " %"
			}
		}
		return "-"
	}}
}

// stageColumns have the median of each stage that a run sampled, in their order.
func stageColumns(points []*Point) (columns []column) {
	head := func(stage *Stage) string {
		if stage.From == stage.To {
			return "in all"
		}
		return "to " + stage.To
	}
	var heads []string
	for _, p := range points {
		for k := range p.Runs {
			for j := range p.Runs[k].Stages {
				heads = addNew(heads, head(&p.Runs[k].Stages[j]))
			}
		}
	}
	for _, h := range heads {
		columns = append(columns, median(h, decimals, func(r *Run) float64 {
			for i := range r.Stages {
				if stage := &r.Stages[i]; head(stage) == h && stage.Samples > 0 {
					return stage.LatencyUs.P50
				}
			}
			return math.NaN()
		}))
	}
	return columns
}

// occasionalColumns returns the columns that appear only if a run has data for them. If floor is
// set, they may include the baseline network latency without the protocol, and the ratio to it.
func occasionalColumns(points []*Point, floor bool) (columns []column) {
	add := func(isThere func(*Run) bool, more ...column) {
		if slices.ContainsFunc(points, func(p *Point) bool {
			return slices.ContainsFunc(p.Runs, func(r Run) bool { return isThere(&r) })
		}) {
			columns = append(columns, more...)
		}
	}
	add(func(r *Run) bool { return floor && r.Wire != nil },
		median("echo µs", decimals, func(r *Run) float64 { return r.wire().FloorUs }),
		median("p50 / echo", decimals, func(r *Run) float64 { return r.wire().RatioFloor }))
	add(func(r *Run) bool { return !floor && r.Figures[TrimmedMB] > 0 },
		median("trimmed MB", whole,
			func(r *Run) float64 { return cmp.Or(r.Figures[TrimmedMB], math.NaN()) }))
	add(func(r *Run) bool { return r.Behind > 0 },
		median("values behind", grouped, func(r *Run) float64 { return float64(r.Behind) }))
	add(func(r *Run) bool { return r.StealPercent >= minStealPercent },
		median("steal %", whole, steal))
	return columns
}

// wire returns the run's baseline network latency; NaN if none was measured.
func (r *Run) wire() Wire {
	if r.Wire == nil {
		return Wire{FloorUs: math.NaN(), RatioFloor: math.NaN()}
	}
	return *r.Wire
}

var cpuColumn = median("CPU µs/value", fine, perValue(func(c *Costs) float64 {
	return known(c.CPUS) * 1e6
}))

var switchesPerValue = perValue(func(c *Costs) float64 { return known(c.Voluntary, c.Involuntary) })

// costColumns returns the columns of resource usage.
var costColumns = []column{
	ranged("switches/s", grouped, perSecond(func(c *Costs) float64 {
		return known(c.Voluntary, c.Involuntary)
	})),
	ranged("of loops/s", grouped, perSecond(func(c *Costs) float64 {
		return known(c.LoopVoluntary, c.LoopInvoluntary)
	})),
	median("switches/value", fine, switchesPerValue),
	median("syscalls/value", fine, perValue(func(c *Costs) float64 { return known(c.Syscalls) })),
	cpuColumn,
	median("allocs/M", grouped, perValue(func(c *Costs) float64 {
		return known(c.Allocations) * 1e6
	})),
	median("GC/M", fine, perValue(func(c *Costs) float64 { return known(c.GCCycles) * 1e6 })),
}

// known returns the sum of counts; NaN if one of them was not taken.
func known[N int64 | float64](counts ...N) (all float64) {
	for _, n := range counts {
		if n < 0 {
			return math.NaN()
		}
		all += float64(n)
	}
	return all
}

// perValue divides a cost by the number of values.
func perValue(cost func(*Costs) float64) func(*Run) float64 {
	return func(r *Run) float64 {
		if r.Costs.Values == 0 {
			return math.NaN()
		}
		return cost(&r.Costs) / float64(r.Costs.Values)
	}
}

// perSecond divides a cost by the time that its values took.
func perSecond(cost func(*Costs) float64) func(*Run) float64 {
	each := perValue(cost)
	return func(r *Run) float64 { return each(r) * r.ValuesPerS }
}

// ranged returns a column of medians, each with the minimum and maximum of the runs.
func ranged(head string, format func(float64) string, figure func(*Run) float64) column {
	return column{head: head, cell: func(p *Point) string { return p.Over(figure).text(format) },
		short: median(head, format, figure).cell}
}

// median is a column of medians alone.
func median(head string, format func(float64) string, figure func(*Run) float64) column {
	return column{head: head, cell: func(p *Point) string {
		s := p.Over(figure)
		return Spread{Median: s.Median, N: min(1, s.N)}.text(format)
	}}
}
