package scenario

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"wirepaxos/bench"
	"wirepaxos/bench/rig"
	"wirepaxos/internal/wait"
	"wirepaxos/paxos/cluster"
)

// An outage that begins within outageWindow of a kill is attributed to it. The load then runs
// undisturbed for minQuiet to maxQuiet before the next kill.
const (
	outageWindow = time.Second
	minQuiet     = 200 * time.Millisecond
	maxQuiet     = 400 * time.Millisecond // random, so that kills do not synchronize with timers
	MaxKills     = 10_000
)

// NewFailoverConfig returns the default cluster of the failover benchmark. Its leader timeout is
// short enough for delivery to resume within 10 ms, and long enough that a leader waiting for a
// shared core is not suspected.
func NewFailoverConfig() rig.Config {
	c := rig.NewConfig()
	c.Layout, c.Proposers, c.Load.Outstanding = rig.LayoutProposersApart, 3, 8
	c.LeaderTimeout = 6 * time.Millisecond
	return c
}

// apart lists the layouts in which killing the leader spares the other proposers.
var apart = []string{rig.LayoutReplicas, rig.LayoutProposersApart, rig.LayoutProcessPerRole}

// PlanFailovers plans a cluster for the given number of leader kills, or rejects the configuration.
func PlanFailovers(c rig.Config, kills int) (*rig.Plan, error) {
	switch {
	case kills < 1 || kills > MaxKills:
		return nil, fmt.Errorf("kills %d: want 1 to %d", kills, MaxKills)
	case c.Proposers < 2:
		return nil, fmt.Errorf("proposers %d: nobody is left to take over: use --proposers 3",
			c.Proposers)
	case c.Transport == cluster.TransportMem:
		return nil, errors.New("transport mem is one process, and no proposer's own: " +
			"use --transport afxdp or udp")
	case !slices.Contains(apart, c.Layout):
		return nil, fmt.Errorf("layout %s: each proposer must have a host of its own: %s",
			c.Layout, strings.Join(apart, ", "))
	case c.LeaderTimeout > outageWindow/2:
		return nil, fmt.Errorf(
			"leader-timeout %v: an outage must begin within %v of the kill: use "+
				"%v at most", c.LeaderTimeout, outageWindow, outageWindow/2)
	}
	c.Load.Duration = 24 * time.Hour // the load is stopped after the last kill
	return c.Plan()
}

// Failovers runs the cluster of a plan under load and kills its leader repeatedly. tell gets each
// failover. If ctx ends, the report so far may come with the error, as from rig.Plan.Measure.
func Failovers(ctx context.Context, p *rig.Plan, kills int,
	tell func(n int, e *bench.Failover)) (*bench.Report, error) {
	return p.Measure(ctx, func(run context.Context, c *rig.Cluster) error {
		return KillLeaders(ctx, run, c, kills, tell)
	})
}

// Loaded is a cluster under load, on this machine or on others.
type Loaded interface {
	// KillLeader kills the leader's process, measures the outage that begins within the window,
	// and returns once the process is a full member again. It returns nil if the load ends first.
	KillLeader(ctx context.Context, window time.Duration) (*bench.Failover, error)
	// EndLoad stops submitting.
	EndLoad() error
}

// KillLeaders kills the leader repeatedly, and then ends the load. If ctx ends, it returns after
// the present kill and leaves the load to the caller. The end of run aborts that kill too.
func KillLeaders(ctx, run context.Context, c Loaded, kills int,
	tell func(n int, e *bench.Failover)) error {
	for n := range kills {
		if wait.Sleep(ctx, minQuiet+rand.N(maxQuiet-minQuiet)) != nil {
			return nil
		}
		e, err := c.KillLeader(run, outageWindow)
		if e == nil || err != nil {
			return err
		}
		tell(n+1, e)
	}
	return c.EndLoad()
}

// The number of kills when failover is part of a suite, and the estimated seconds per kill.
const (
	defaultKills, quickKills = 30, 5
	killTakes                = 1.8
)

func failover() *Scenario {
	return &Scenario{
		Name:  "failover",
		Title: "the leader's process is killed with -9 under load: how long until delivery resumes",
		takes: func(o *Options) float64 {
			const upAndDown = 3
			return float64(len(o.failoverTransports())) * (upAndDown + killTakes*float64(o.kills()))
		},
		run: runFailovers,
	}
}

func (o *Options) kills() (n int) {
	fill(&n, o.Quick, defaultKills, quickKills)
	return n
}

// failoverTransports are those whose leaders can be killed: over memory all are one process.
func (o *Options) failoverTransports() (list []string) {
	for _, t := range o.over("afxdp", "udp") {
		if t != "mem" && o.only.MatchString(t) {
			list = append(list, t)
		}
	}
	return list
}

func runFailovers(ctx context.Context, r *runner, s *bench.Scenario) error {
	list := r.failoverTransports()
	s.Command = fmt.Sprintf("wirepaxos bench failover --kills %d", r.kills())
	if len(list) > 0 {
		s.Command += " --transport " + strings.Join(list, "|")
	} else {
		s.Skipped = "leaders are killed over afxdp and udp, and neither was asked for"
	}
	for _, t := range list {
		p, err := r.failoverPoint(ctx, t)
		switch {
		case ctx.Err() != nil:
			if p.Kills > 0 {
				s.Failovers = append(s.Failovers, p)
			}
			return context.Cause(ctx)
		case err != nil:
			r.failed = append(r.failed, fmt.Sprintf("failover, %s: %v", t, err))
			p.Failed = err.Error()
			r.tell("failover "+t, "FAILED: %v", err)
		}
		s.Failovers = append(s.Failovers, p)
	}
	return nil
}

// failoverPoint kills the leaders of one cluster.
func (r *runner) failoverPoint(ctx context.Context, transport string) (bench.FailoverPoint, error) {
	t := trial{Config: NewFailoverConfig()}
	defaults := r.cluster(transport)
	t.Transport, t.Link, t.Idle = defaults.Transport, defaults.Link, defaults.Idle
	p := bench.FailoverPoint{Name: transport, Series: titles[transport], Config: t.config()}
	if r.lab != nil && transport == "afxdp" {
		p.Failed = "not measured: " + r.lab.Error()
		return p, nil
	}
	plan, err := PlanFailovers(t.Config, r.kills())
	if err != nil {
		return p, err
	}
	p.Config.Driver = plan.Driver()
	report, err := Failovers(ctx, plan, r.kills(), func(n int, e *bench.Failover) {
		r.passed(killTakes)
		r.tell(fmt.Sprintf("failover %s %d of %d", transport, n, r.kills()),
			"values went on after %.1f ms", e.ValueMs)
	})
	if report == nil {
		return p, err
	}
	p, failed := report.FailoverPoint(p.Name, p.Series, p.Config)
	return p, errors.Join(err, failed)
}
