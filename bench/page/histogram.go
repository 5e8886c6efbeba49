package page

import (
	"fmt"
	"math"

	"github.com/HdrHistogram/hdrhistogram-go"

	"wirepaxos/bench"
)

// A histogram shows the latencies up to this percentile. The rest would leave no space for them,
// and the plot of percentiles has it.
const shownPercentile = 99

// Bounds of a histogram's bins. A width is the logarithm of a bin's end over its start.
const (
	minBins, maxBins = 40, 400
	minBinWidth      = 0.002 // twice the resolution of the recorded latencies
)

// histogram plots the latencies of points with the same load, all their runs together. A point
// without percentiles has no line. The legend has the medians of the runs, as the tables do.
func histogram(points []*bench.Point) (*chart, error) {
	outstanding := points[0].Config.Outstanding
	c := &chart{name: fmt.Sprint("histogram-", outstanding),
		xLabel: fmt.Sprintf("%s, up to the highest %dth percentile", latencyAxis, shownPercentile),
		title:  fmt.Sprintf("Latency histogram, %d outstanding", outstanding)}
	var all []*hdrhistogram.Histogram
	for _, p := range points {
		h, err := p.Histogram()
		if err != nil {
			return nil, err
		}
		if h.TotalCount() == 0 {
			continue
		}
		far := p.Over(func(r *bench.Run) float64 { return r.LatencyUs.P999 })
		all = append(all, h)
		c.lines = append(c.lines, line{label: fmt.Sprintf(
			"%s: p50 %v, p99 %v, p99.9 %v µs", p.Series, one(latency(p).Median),
			one(tail(p).Median), one(far.Median))})
	}
	if len(all) == 0 {
		return c, nil
	}
	b, peak := binsFor(all), 0.0
	for i, h := range all {
		c.lines[i].marks = b.outline(h)
		for _, m := range c.lines[i].marks {
			peak = max(peak, m.y.Median)
		}
	}
	c.x, c.y = spanScale(b.startUs(0), b.startUs(b.count)), newScale([]float64{peak})
	c.yLabel = fmt.Sprintf("%% of values, in bins that are %.2g %% wide", 100*math.Expm1(b.width))
	return c, nil
}

// bins divides a range of latencies into bins of equal width on a logarithmic axis.
type bins struct {
	fromNs, width float64
	count         int
}

// binsFor returns bins that show the shape of the narrowest histogram. All have values.
func binsFor(all []*hdrhistogram.Histogram) bins {
	const margin = 1.02
	lo, hi, width := math.Inf(1), 0.0, math.Inf(1)
	for _, h := range all {
		at := func(percentile float64) float64 {
			return float64(max(h.ValueAtPercentile(percentile), h.Min(), 1))
		}
		lo, hi = min(lo, at(0)/margin), max(hi, at(shownPercentile)*margin)
		// The rule of Freedman and Diaconis: few values get wider bins.
		width = min(width, 2*math.Log(at(75)/at(25))/math.Cbrt(float64(h.TotalCount())))
	}
	span := math.Log(hi / lo)
	width = max(min(width, span/minBins), span/maxBins, minBinWidth)
	return bins{lo, width, int(math.Ceil(span / width))}
}

func (b bins) startUs(bin int) float64 { return b.fromNs * math.Exp(float64(bin)*b.width) / 1e3 }

// outline returns the corners of the bins of h. A bucket of h that lies in two bins is shared
// between them, since otherwise a smooth distribution would look like a comb.
func (b bins) outline(h *hdrhistogram.Histogram) (marks []mark) {
	shares := make([]float64, b.count+1) // the last stays 0
	place := func(ns int64) float64 { return math.Log(float64(ns)/b.fromNs) / b.width }
	for _, bar := range h.Distribution() {
		from, to := place(max(bar.From, 1)), place(max(bar.To, 1)+1)
		for bin := max(0, int(from)); bar.Count > 0 && bin < b.count && float64(bin) < to; bin++ {
			part := (min(to, float64(bin+1)) - max(from, float64(bin))) / (to - from)
			shares[bin] += 100 * part * float64(bar.Count) / float64(h.TotalCount())
		}
	}
	before := 0.0
	for bin, share := range shares {
		if x := one(b.startUs(bin)); share > 0 || before > 0 {
			marks = append(marks, mark{x: x, y: one(before)}, mark{x: x, y: one(share)})
		}
		before = share
	}
	return marks
}

// one returns the spread of a single figure.
func one(figure float64) bench.Spread { return bench.SpreadOf([]float64{figure}) }
