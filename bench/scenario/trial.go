package scenario

import (
	"context"
	"errors"
	"sync"
	"time"

	"wirepaxos/bench"
	"wirepaxos/bench/rig"
)

// trial is one run: a cluster is brought up for it, loaded once, checked and taken down. That takes
// 0.3 s for the two processes of the packed layout, and 1.2 s for ten. Nothing is kept for the next
// trial: runs are to be independent of each other.
type trial struct {
	rig.Config
	apart      int  // clusters side by side, each with this configuration; 0: one
	neighbours bool // a busy process on each core
	floor      bool // first measure the baseline latency with an echo
	needsLab   bool // needs a lab even if the transport is not AF_XDP

	disk string // parent directory of the WALs, whose latency is measured first; "": as in Config

	// drive starts the load in place of Cluster.Load, and returns Run.Figures; nil: there are none
	drive   func(context.Context, *rig.Cluster) (map[string]float64, error)
	instead func(context.Context) (*result, error) // runs another system; nil: wirepaxos runs
}

// config returns the requested configuration, as a suite records it.
func (t *trial) config() bench.Config {
	c, l := &t.Config, &t.Load
	groups := max(t.apart, 1) * c.Groups
	config := bench.Config{
		System: "wirepaxos", Transport: string(c.Transport), Layout: c.Layout,
		Batch: string(c.Batch), Idle: string(c.Idle), Storage: string(c.Storage),
		Acceptors: c.Acceptors, Proposers: c.Proposers, Learners: c.Learners, Groups: groups,
		ValueSize: l.Size, DropPercent: 100 * c.Drop, Clients: l.Clients * groups,
		Sealed: c.Sealed || c.Encrypted, Encrypted: c.Encrypted,
		Outstanding: l.Clients * l.Outstanding * groups,
	}
	if c.Transport == "afxdp" {
		config.Link = string(c.Link)
	}
	switch c.Multicast {
	case "false":
	case "true":
		config.Multicast = bench.MulticastOn
	default:
		config.Multicast = c.Multicast
	}
	if c.Groups > 1 {
		config.Together = "on"
	}
	if l.Rate > 0 {
		config.RatePerS, config.Arrivals, config.Outstanding = l.Rate*float64(groups), l.Arrivals, 0
	}
	return config
}

// result is the outcome of one run.
type result struct {
	run     bench.Run
	config  bench.Config
	cores   []bench.CoreUse
	sockets []bench.SocketUse
}

// trialBound is how long a trial may take besides its load.
const trialBound = 60 * time.Second

// try makes one run. The loads of clusters side by side begin as soon after each other as processes
// can be started.
func (t *trial) try(ctx context.Context) (r *result, err error) {
	if t.instead != nil {
		return t.instead(ctx)
	}
	if t.disk != "" {
		return t.tryOnDisk(ctx)
	}
	bound := t.Load.Duration + t.Load.Warmup + trialBound
	ctx, cancel := context.WithTimeoutCause(ctx, bound,
		bench.Failed("it did not end within %v", bound))
	defer cancel()
	plans := make([]*rig.Plan, max(t.apart, 1))
	for g := range plans {
		plans[g], err = t.Plan()
		if err != nil {
			return nil, err
		}
	}
	if err := rig.SideBySide(plans); err != nil {
		return nil, err
	}
	var echo *rig.EchoResult
	if t.floor {
		echo, err = plans[0].Echo(ctx, t.Load.Duration, t.Load.Clients*t.Load.Outstanding)
		if err != nil {
			return nil, err
		}
	}
	var clusters []*rig.Cluster
	defer func() {
		for _, c := range clusters {
			err = errors.Join(err, c.Stop())
		}
	}()
	for _, p := range plans {
		c, err := p.Start(ctx)
		if err != nil {
			return nil, err
		}
		clusters = append(clusters, c)
	}
	neighbours := 0
	if t.neighbours {
		n, end, err := startNeighbours()
		defer end()
		if err != nil {
			return nil, err
		}
		neighbours = n
	}
	figures, err := t.load(ctx, clusters)
	if err != nil {
		return nil, err
	}
	r, err = t.check(ctx, clusters, echo)
	if err == nil {
		r.config.Neighbours, r.run.Figures = neighbours, figures
	}
	return r, err
}

func (t *trial) load(ctx context.Context, clusters []*rig.Cluster) (map[string]float64, error) {
	if t.drive != nil {
		return t.drive(ctx, clusters[0])
	}
	for _, c := range clusters {
		if err := c.Load(ctx); err != nil {
			return nil, err
		}
	}
	return nil, nil
}

// check waits for the loads of all clusters at the same time: each is measured by itself.
func (t *trial) check(ctx context.Context, clusters []*rig.Cluster,
	echo *rig.EchoResult) (*result, error) {
	reports, faults := make([]*bench.Report, len(clusters)), make([]error, len(clusters))
	var checking sync.WaitGroup
	for i, c := range clusters {
		checking.Go(func() { reports[i], faults[i] = c.Check(ctx) })
	}
	checking.Wait()
	if err := errors.Join(faults...); err != nil {
		return nil, err
	}
	r := &result{config: t.config()}
	r.config.Driver = clusters[0].Driver()
	if lab := clusters[0].Lab; lab != nil && t.Bridge {
		r.config.MTU, r.config.Joined = t.MTU, bench.JoinedByBridge
		if lab.Direct() {
			r.config.Joined = bench.JoinedDirectly
		}
	}
	var runs []bench.Run
	for i, report := range reports {
		if echo != nil {
			echo.Under(report, clusters[i].Plan)
		}
		run, err := report.Run(0)
		if err != nil {
			return nil, err
		}
		runs = append(runs, run)
		r.cores = append(r.cores, report.Cores...)
		r.sockets = append(r.sockets, report.Sockets...)
	}
	reports[0].Config(&r.config)
	var err error
	r.run, err = bench.JoinRuns(runs)
	return r, err
}
