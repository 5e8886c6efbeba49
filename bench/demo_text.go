package bench

import (
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"github.com/HdrHistogram/hdrhistogram-go"

	"wirepaxos/internal/ratio"
)

// The size of the demo's screen, and of its histogram.
const (
	screenWidth  = 80
	demoRows     = 6
	demoBarWidth = 22
)

// demoText writes the result of `bench demo`. A series is a set-up, with a point for each
// transport.
func (s *Scenario) demoText(w io.Writer) error {
	var setups [][]*Point
	for _, p := range s.soundPoints() {
		if len(setups) == 0 || setups[len(setups)-1][0].Series != p.Series {
			setups = append(setups, nil)
		}
		last := &setups[len(setups)-1]
		*last = append(*last, p)
	}
	var b strings.Builder
	b.WriteString(wrapped("", s.Title, screenWidth))
	if len(setups) > 0 {
		writeTable(&b, demoTable(setups))
		demoVerdicts(&b, setups)
		if err := demoHistogram(&b, setups[0]); err != nil {
			return err
		}
	}
	if stolen := s.medianSteal(); stolen >= minStealPercent {
		fmt.Fprintf(&b, "Warning: the hypervisor took %.0f %% of the CPU time.\n", stolen)
	}
	for _, remark := range s.Remarks() {
		b.WriteString(wrapped("", remark, screenWidth))
	}
	_, err := io.WriteString(w, b.String())
	return err
}

func (s *Scenario) medianSteal() float64 {
	var all Point
	for i := range s.Points {
		all.Runs = append(all.Runs, s.Points[i].Runs...)
	}
	return all.Over(steal).Median
}

func demoTable(setups [][]*Point) [][]string {
	rows := rowsOf(slices.Concat(setups...), []column{
		{cell: func(p *Point) string { return p.Series }},
		{head: "over", cell: func(p *Point) string { return transportNames[p.Config.Transport] }},
		median("median µs", decimals, medianUs),
		median("p99 µs", decimals, p99Us),
		median("values/s", grouped, (*Run).Rate),
		median("switches*", decimals, switchesPerValue),
	})
	for i := len(rows) - 1; i > 1; i-- {
		if rows[i][0] == rows[i-1][0] {
			rows[i][0] = ""
		}
	}
	return rows
}

const (
	udpWins    = "UDP wins"
	whyUDPWins = "  (Unlike a wire, veth takes UDP's packets in batches, but AF_XDP's one by one.)\n"
)

// demoVerdicts says for each set-up which transport has won.
func demoVerdicts(b *strings.Builder, setups [][]*Point) {
	b.WriteString("  * context switches for each value, in all processes\n\n")
	var lines []string
	end := "\n"
	for _, points := range setups {
		if len(points) != 2 {
			continue
		}
		verdict := demoVerdict(points[0], points[1])
		lines = append(lines, fmt.Sprintf("  %-26s  %s\n", points[0].Series, verdict))
		if strings.HasSuffix(verdict, udpWins) && points[0].Config.Outstanding > 1 {
			end = whyUDPWins // in place of the empty line, since the screen is full
		}
	}
	if lines != nil {
		b.WriteString("AF_XDP divided by UDP within each round: median (95 % confidence interval)\n")
		b.WriteString(strings.Join(lines, "") + end)
	}
}

// demoVerdict judges a lone value by its latency, and a load by its rate.
func demoVerdict(afxdp, udp *Point) string {
	name := "latency"
	e := ratio.Of(RoundRatios(afxdp, udp, medianUs))
	wins := e.Median < 1
	if afxdp.Config.Outstanding > 1 {
		name = "values/s"
		e = ratio.Of(RoundRatios(afxdp, udp, (*Run).Rate))
		wins = e.Median > 1
	}
	verdict := udpWins
	switch {
	case e.Rounds < ratio.MinRounds:
		verdict = "too few rounds to tell"
	case !e.ShowsDifference():
		verdict = "no difference shown"
	case wins:
		verdict = "AF_XDP wins"
	}
	return fmt.Sprintf("%-8s %s  %s", name, strings.TrimPrefix(e.String(), "~"), verdict)
}

// demoHistogram draws the latencies of a set-up's transports side by side, on one scale. The last
// row has the whole tail, from twice the higher median on.
func demoHistogram(b *strings.Builder, points []*Point) error {
	var histograms []*hdrhistogram.Histogram
	low, high := math.Inf(1), 0.0
	head := "  from µs"
	for _, p := range points {
		h, err := p.Histogram()
		if err != nil {
			return err
		}
		histograms = append(histograms, h)
		low = min(low, float64(max(h.Min(), 1)))
		high = max(high, 2*float64(h.ValueAtPercentile(50)))
		head += fmt.Sprintf("  %-*s", demoBarWidth+8, transportNames[p.Config.Transport])
	}
	fmt.Fprintf(b, "Latencies of %s:\n%s\n", points[0].Series, strings.TrimRight(head, " "))
	factor := max(math.Pow(high/low, 1.0/(demoRows-1)), minPlotFactor)
	lines := make([]string, demoRows)
	for _, h := range histograms {
		for i, n := range countRows(h, low, factor, demoRows) {
			lines[i] += fmt.Sprintf("  %5.1f %% %-*s", 100*shareOf(n, h.TotalCount()), demoBarWidth,
				barOf(n, h.TotalCount(), demoBarWidth))
		}
	}
	for i, line := range lines {
		fromUs := low * math.Pow(factor, float64(i)) / 1e3
		fmt.Fprintf(b, "%9s%s\n", decimals(fromUs), strings.TrimRight(line, " "))
	}
	return nil
}
