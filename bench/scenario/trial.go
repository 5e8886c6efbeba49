package scenario

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"wirepaxos/bench"
	"wirepaxos/bench/rig"
	"wirepaxos/internal/wait"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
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

	disk      string // parent directory of the WALs; "": as in Config
	probeDisk bool   // first measure its latency

	// drive starts the load in place of Cluster.Load, and returns Run.Figures; nil: there are none
	drive func(context.Context, *rig.Cluster) (map[string]float64, error)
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

// trialBound is how long a trial may take besides its load and its baselines.
const trialBound = 60 * time.Second

// bounded returns a context that ends if the trial takes too long.
func (t *trial) bounded(ctx context.Context) (context.Context, context.CancelFunc) {
	bound := 2*t.Load.Duration + t.Load.Warmup + trialBound
	return context.WithTimeoutCause(ctx, bound, bench.Failed("it did not end within %v", bound))
}

// clusters is the system wirepaxos: the clusters of one trial.
type clusters struct {
	ctx    context.Context // from start to stop; a lab ends with it
	cancel func()
	all    []*rig.Cluster
	echo   *rig.EchoResult // nil: not measured
	dir    string          // below trial.disk
	write  time.Duration   // of that disk
}

// start measures the trial's baselines first.
func (y *clusters) start(ctx context.Context, t *trial) (err error) {
	y.ctx, y.cancel = t.bounded(ctx)
	ctx, config := y.ctx, t.Config
	if t.disk != "" {
		y.dir, err = os.MkdirTemp(t.disk, "wirepaxos-")
		if err == nil && t.probeDisk {
			y.write, err = durableWrites(ctx, y.dir, t.Acceptors, t.Load.Duration)
		}
		config.StateDir = filepath.Join(y.dir, "state")
	}
	plans := make([]*rig.Plan, max(t.apart, 1))
	for g := 0; g < len(plans) && err == nil; g++ {
		plans[g], err = config.Plan()
	}
	if err == nil {
		err = rig.SideBySide(plans)
	}
	if err == nil && t.floor {
		y.echo, err = plans[0].Echo(ctx, t.Load.Duration, t.Load.Clients*t.Load.Outstanding)
	}
	if err != nil {
		return err
	}
	for _, p := range plans {
		c, err := p.Start(ctx)
		if err != nil {
			return err
		}
		y.all = append(y.all, c)
	}
	return awaitLevel(ctx, y.all[0])
}

// awaitLevel waits until durable replicas have left feature level 0, whose log has another format.
func awaitLevel(ctx context.Context, c *rig.Cluster) error {
	for c.Config.Storage == cluster.StorageWAL && c.Layout == rig.LayoutReplicas {
		all, err := c.Statuses()
		if err != nil || !slices.ContainsFunc(all, func(s *control.Status) bool {
			return s.Learners[0].Level.Library < paxos.LibraryLevel
		}) {
			return err
		}
		if err := wait.Sleep(ctx, pollPause); err != nil {
			return err
		}
	}
	return nil
}

// load begins the loads of clusters side by side as soon after each other as processes can be
// started. It waits for all at the same time: each is measured by itself.
func (y *clusters) load(_ context.Context, p *point) (one *bench.Point, err error) {
	ctx, t := y.ctx, &p.trial
	var figures map[string]float64
	for _, c := range y.all {
		if t.drive != nil {
			figures, err = t.drive(ctx, c)
		} else {
			err = c.Load(ctx)
		}
		if err != nil {
			return nil, err
		}
	}
	reports, faults := make([]*bench.Report, len(y.all)), make([]error, len(y.all))
	var checking sync.WaitGroup
	for i, c := range y.all {
		checking.Go(func() { reports[i], faults[i] = c.Check(ctx) })
	}
	checking.Wait()
	if err := errors.Join(faults...); err != nil {
		return nil, err
	}
	one = &bench.Point{Config: t.config()}
	reports[0].Config(&one.Config)
	one.Config.Driver = y.all[0].Driver()
	if lab := y.all[0].Lab; lab != nil && t.Bridge {
		one.Config.MTU, one.Config.Joined = t.MTU, bench.JoinedByBridge
		one.Config.Segmented = t.Segmented
		if lab.Direct() {
			one.Config.Joined = bench.JoinedDirectly
		}
	}
	runs := make([]bench.Run, len(reports))
	for i, report := range reports {
		if y.echo != nil {
			y.echo.Under(report, y.all[i].Plan)
		}
		runs[i], faults[i] = report.Run(0)
		one.Cores = append(one.Cores, report.Cores...)
		one.Sockets = append(one.Sockets, report.Sockets...)
	}
	run, err := bench.JoinRuns(runs)
	if t.Storage == cluster.StorageWAL && figures == nil {
		figures = trimmed(y.all[0])
	}
	run.Figures, run.DiskWriteUs = figures, float64(y.write)/float64(time.Microsecond)
	one.Runs = []bench.Run{run}
	return one, errors.Join(append(faults, err)...)
}

// trimmed returns a lower bound on how much checkpoints have freed of the median log.
func trimmed(c *rig.Cluster) map[string]float64 {
	var mb []float64
	all, _ := c.Statuses() // the check has just had them
	for _, s := range all {
		for _, l := range s.Learners {
			log := cmp.Or(l.Log, &control.LogStatus{})
			mb = append(mb, max(0, float64(log.Bytes)-float64(log.InUse))/1e6)
		}
	}
	return map[string]float64{bench.TrimmedMB: bench.SpreadOf(mb).Median}
}

func (y *clusters) stop() (err error) {
	defer y.cancel()
	for _, c := range y.all {
		err = errors.Join(err, c.Stop())
	}
	return errors.Join(err, os.RemoveAll(y.dir))
}
