package page

import (
	"cmp"
	"fmt"
	"html"
	"math"
	"slices"
	"strings"

	"wirepaxos/bench"
)

// event is a time that a chart marks across its whole height.
type event struct {
	from, to float64 // equal for a moment
	tip      string
	grey     bool
	label    string // written beside it, unless an earlier event's label is in the way
}

// timelinePlots draws the latency and the rate of each single run against time.
func timelinePlots(runs []series) (plots []*chart) {
	for _, p := range pointsOf(runs) {
		for _, t := range p.Runs[0].Timelines {
			if len(t.Intervals) == 0 {
				continue
			}
			name := p.Series
			if t.Group != 0 {
				name += fmt.Sprint(", group ", t.Group)
			}
			c := timelinePlot(t)
			c.name = fmt.Sprint("timeline-", len(plots)+1)
			c.title = "Latency and rate over time: " + name
			plots = append(plots, c)
		}
	}
	return plots
}

// timelinePlot draws each interval as a step. The latencies have gaps where no value was answered.
func timelinePlot(t *bench.Timeline) *chart {
	percentiles := []float64{100, 99, 50}
	c := &chart{yLabel: latencyAxis, events: eventsOf(t),
		lines: []line{{label: "maximum"}, {label: "99th percentile"}, {label: "median"}},
		below: &chart{yLabel: "values/s", lines: make([]line, 1)}}
	var latencies, rates []float64
	for _, i := range t.Intervals {
		rate := float64(i.Values) / (i.ToS - i.FromS)
		rates = append(rates, rate)
		c.below.lines[0].step(&i, rate)
		if i.Histogram.PackedHistogram == nil || i.Histogram.TotalCount() == 0 {
			continue
		}
		for k, ns := range i.Histogram.ValueAtPercentilesSlice(percentiles) {
			us := float64(ns) / 1e3
			latencies = append(latencies, us)
			c.lines[k].step(&i, us)
		}
	}
	first, last := t.Intervals[0], t.Intervals[len(t.Intervals)-1]
	c.x, c.y = timeScale(last.ToS), newScale(latencies)
	c.below.x, c.below.y = c.x, newScale([]float64{slices.Max(rates)})
	c.xLabel = fmt.Sprintf("seconds, in intervals of %.4g s; red: no answer came; "+
		"grey: the client did not run", first.ToS-first.FromS)
	return c
}

// step adds a level for an interval. It is joined to the one before, if that ends where it begins.
func (l *line) step(i *bench.TimelineInterval, y float64) {
	at := func(x float64) mark {
		return mark{x: bench.Spread{Median: x}, y: bench.Spread{Median: y}}
	}
	begin := at(i.FromS)
	begin.afterGap = len(l.marks) > 0 && l.marks[len(l.marks)-1].x.Median != i.FromS
	l.marks = append(l.marks, begin, at(i.ToS))
}

// timeScale returns a linear scale from 0 to exactly the end of a run.
func timeScale(endS float64) *scale {
	s := newScale([]float64{endS})
	s.hi = endS
	s.ticks = slices.DeleteFunc(s.ticks, func(v float64) bool { return v > endS })
	return s
}

// labelledPauses is the number of pauses that get a label. The others have only a tooltip.
const labelledPauses = 3

// eventsOf returns the pauses, the longest first, and then the changes of leader.
func eventsOf(t *bench.Timeline) (events []event) {
	pauses := slices.SortedStableFunc(slices.Values(t.Pauses),
		func(a, b bench.Pause) int { return cmp.Compare(b.Ms, a.Ms) })
	for i, p := range pauses {
		e := event{from: p.AtS, to: p.AtS + p.Ms/1e3, tip: "no answer for " + t.Describe(p),
			grey: p.IsOfClient()}
		if i < labelledPauses {
			e.label = "pause of " + timeTick(1e3*math.Round(p.Ms))
			if p.IsOfClient() {
				e.label = "client's " + e.label
			}
		}
		events = append(events, e)
	}
	for _, l := range t.Leaders {
		label := fmt.Sprintf("node %d leads", l.Node)
		events = append(events, event{from: l.AtS, to: l.AtS, label: label,
			tip: fmt.Sprintf("%s at %.2f s", label, l.AtS)})
	}
	return events
}

// drawEvents marks events between two heights. The labels of spans are in a row above the plot, and
// those of moments in the row above that.
func drawEvents(b *strings.Builder, events []event, x *scale, top, bottom float64) {
	const minWidth, letterWidth = 1.5, 7
	type box struct{ row, from, to float64 }
	var taken []box
	for _, e := range events {
		from, to := x.at(e.from), x.at(e.to)
		tip := html.EscapeString(e.tip)
		row := top - 5
		if e.from == e.to {
			row -= lineStep
			fmt.Fprintf(b, `<path d="M%.1f %gV%g" stroke="#8e1f62" class="c3" `+
				`stroke-dasharray="4 3"><title>%s</title></path>`, from, top, bottom, tip)
		} else {
			fill := "#e0301e"
			if e.grey {
				fill = "#808890"
			}
			fmt.Fprintf(b, `<rect x="%.1f" y="%g" width="%.1f" height="%g" fill="%s" `+
				`fill-opacity="0.25"><title>%s</title></rect>`, from, top, max(to-from, minWidth),
				bottom-top, fill, tip)
		}
		half := letterWidth * float64(len(e.label)) / 2
		middle := min(max((from+to)/2, left+half), width-half)
		own := box{row, middle - half, middle + half}
		overlaps := func(o box) bool { return o.row == row && o.from < own.to && own.from < o.to }
		if e.label != "" && !slices.ContainsFunc(taken, overlaps) {
			taken = append(taken, own)
			write(b, middle, row, "middle", e.label)
		}
	}
}

// The height of a chart's lower panel, and the space between the two.
const belowHeight, panelGap = 110, 40

// drawBelow draws a chart without a legend as the lower panel of another, from a height on.
func (c *chart) drawBelow(b *strings.Builder, top float64) {
	c.y.from, c.y.to = top+belowHeight, top
	write(b, 10, top-14, "start", c.yLabel)
	drawGrid(b, c.x, c.y)
	b.WriteString(`<g class="c5" stroke="#25282d">`)
	drawCurve(b, `stroke-width="1.5"`, c.lines[0].marks, c.x, c.y)
	b.WriteString("</g>")
}
