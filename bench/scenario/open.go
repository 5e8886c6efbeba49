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
		before: findRates,
		befores: func(r *runner,
			points []*point) int {
			return len(r.transportsOf(points)) * r.peakRuns()
		},
	}
}

func (o *Options) peakRuns() int {
	if o.Quick {
		return quickPeakRuns
	}
	return peakRuns
}

// transportsOf are the transports of the configurations that can be measured here.
func (r *runner) transportsOf(points []*point) (list []string) {
	for _, p := range points {
		if t := string(p.trial.Transport); r.able(p) && !slices.Contains(list, t) {
			list = append(list, t)
		}
	}
	return list
}

// findRates measures each transport's peak throughput and sets each configuration's offered load.
func findRates(ctx context.Context, r *runner, points []*point) (notes []string, err error) {
	peaks := map[string]*point{}
	for round := 1; round <= r.peakRuns(); round++ {
		for _, t := range r.transportsOf(points) {
			if peaks[t] == nil {
				c := r.defaults(t)
				c.Load.Clients, c.Load.Outstanding = openClients, 512
				peaks[t] = &point{name: t + "-peak", series: titles[t], trial: c}
			}
			if ctx.Err() != nil {
				return nil, context.Cause(ctx)
			}
			r.point(ctx, "open", peaks[t], round, r.peakRuns())
		}
	}
	for _, t := range r.transportsOf(points) {
		measured := &peaks[t].measured
		for i := range measured.Runs {
			for _, problem := range measured.Runs[i].Problems {
				r.failed = append(r.failed, fmt.Sprintf("open, %s-peak, round %d: %s", t,
					i+1, problem))
			}
		}
		peak := measured.Over(func(r *bench.Run) float64 { return r.ValuesPerS })
		notes = append(notes, fmt.Sprintf(
			"%s: the rates are shares of %.0f values/s, the median of %d closed-loop runs of 4 clients with 512 outstanding each.",
			titles[t], peak.Median, peak.N))
		for _, p := range points {
			if string(p.trial.Transport) != t {
				continue
			}
			p.trial.Load.Rate = peak.Median * p.share
			p.measured.Config = p.trial.config()
			if p.trial.Load.Rate == 0 {
				p.failures, p.measured.Failed = maxFailures,
					strings.TrimSuffix("the peak could not be measured: "+measured.Failed, ": ")
			}
		}
	}
	return notes, nil
}
