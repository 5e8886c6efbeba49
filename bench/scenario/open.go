package scenario

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"wirepaxos/bench"
	"wirepaxos/paxos"
)

// The number of closed-loop runs whose median is the peak rate. Open-loop rates are fractions of
// that peak.
const (
	peakRuns      = 3
	quickPeakRuns = 1
)

// openClients have 1,024 values in flight at most, each.
const openClients = 4

func openLoop() *Scenario {
	return &Scenario{
		Name:  "open",
		Title: "an open loop at shares of the peak: latency from the time at which a value was due",
		x:     "rate_per_s",
		Short: "Latency at given rates: an open loop at 10 to 90 % of the peak",
		Long: `First a closed loop of 4 clients with 512 values of 64 bytes in flight each measures the peak of each
transport. Then values are due at 10, 25, 50, 75 and 90 % of that, at random times (Poisson), whether
or not there are answers. A latency counts from the time at which a value was due. Where values that
were due could not be submitted any more (behind), latencies are a lower bound. Rates are the same in
all rounds.`,
		Example: "  wirepaxos bench open\n" +
			"  wirepaxos bench open --quick --transport afxdp --idle spin",
		points: func(o *Options) (points []*point) {
			shares := []int{10, 25, 50, 75, 90}
			if o.Quick {
				shares = []int{10, 50, 90}
			}
			for _, share := range shares {
				for _, t := range o.over("afxdp", "udp") {
					c := o.defaults(t)
					c.Load.Clients, c.Load.Outstanding = openClients, paxos.SessionSpan
					points = append(points, &point{name: fmt.Sprintf("%s-%dpct", t, share),
						series: titles[t], trial: c, share: float64(share) / 100})
				}
			}
			return points
		},
		run: runOpen,
		takes: func(o *Options) float64 {
			if !slices.ContainsFunc(openLoop().points(o),
				func(p *point) bool { return o.only.MatchString(p.name) }) {
				return 0
			}
			return float64(len(o.over("afxdp", "udp"))*o.peakRuns()) * o.peak("udp").seconds()
		},
	}
}

func (o *Options) peakRuns() int {
	if o.Quick {
		return quickPeakRuns
	}
	return peakRuns
}

// peak returns the closed loop that measures a transport's peak rate.
func (o *Options) peak(transport string) *point {
	c := o.defaults(transport)
	c.Load.Clients, c.Load.Outstanding = openClients, 512
	return &point{name: transport + "-peak", series: titles[transport], trial: c}
}

// runOpen measures the peak of each transport, and then the points at their shares of it.
func runOpen(ctx context.Context, r *runner, s *bench.Scenario) error {
	points := r.pointsOf(r.current)
	var peaks []*point
	for _, t := range r.over("afxdp", "udp") {
		if slices.ContainsFunc(points,
			func(p *point) bool { return p.series == titles[t] && r.able(p) }) {
			peaks = append(peaks, r.peak(t))
		}
	}
	r.of += len(peaks) * r.peakRuns()
	measured := r.measure(ctx, peaks, r.peakRuns())
	hidden := bench.Suite{Scenarios: []bench.Scenario{{Name: s.Name, Points: measured}}}
	r.failed = append(r.failed, hidden.Problems()...)
	for _, m := range measured {
		peak := m.Over((*bench.Run).Rate)
		s.Notes = append(s.Notes, fmt.Sprintf("%s: the rates are shares of %.0f values/s, the "+
			"median of %d closed-loop runs of 4 clients with 512 outstanding each.", m.Series,
			peak.Median, peak.N))
		for _, p := range points {
			if p.series == m.Series {
				p.offer(peak.Median*p.share, m.Failed)
			}
		}
	}
	s.Points = r.measure(ctx, points, r.roundsOf(r.current))
	return nil
}

// offer sets the rate of an open loop. Without one the point is not run, and why is its failure.
func (p *point) offer(rate float64, why string) {
	p.trial.Load.Rate = rate
	if rate == 0 {
		p.failures = maxFailures
		p.measured.Failed = strings.TrimSuffix("the peak could not be measured: "+why, ": ")
	}
}
