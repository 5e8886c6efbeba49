package rig

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"wirepaxos/bench"
	"wirepaxos/internal/wait"
	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
)

// Status returns the status of each loop of the process.
func (p *Process) Status() ([]*control.Status, error) {
	return control.AskAll[*control.Status](p.Socket, "status")
}

// ask asks a process that should run, and returns what each of its loops answers.
func ask[T any](p *Process, request string) ([]T, error) {
	each, err := control.AskAll[T](p.Socket, request)
	if err != nil && p.Ended() {
		return nil, p.Failure()
	}
	return each, err
}

// askEach asks all processes that were started.
func askEach[T any](c *Cluster, request string) (all []T, err error) {
	for _, p := range c.Processes {
		if !p.Started() {
			continue
		}
		each, err := ask[T](p, request)
		if err != nil {
			return nil, err
		}
		all = append(all, each...)
	}
	return all, nil
}

// Statuses returns the status of all processes.
func (c *Cluster) Statuses() ([]*control.Status, error) {
	return askEach[*control.Status](c, "status")
}

// Finished reports whether the load has ended in all groups.
func (c *Cluster) Finished() (bool, error) {
	over, err := ask[bool](c.client(), "finished")
	return err == nil && !slices.Contains(over, false), err
}

// watch returns an error if a process has ended, or ctx has.
func (c *Cluster) watch(ctx context.Context) error {
	for _, p := range c.Processes {
		if p.Started() && p.Ended() {
			return ended(ctx, p.Failure())
		}
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return nil
}

// watchPause is the interval of liveness checks while the load runs.
const watchPause = 200 * time.Millisecond

// sleep waits, unless ctx ends or a process does.
func (c *Cluster) sleep(ctx context.Context, d time.Duration) error {
	for end := time.Now().Add(d); ; {
		if err := c.watch(ctx); err != nil {
			return err
		}
		left := time.Until(end)
		if left <= 0 {
			return nil
		}
		_ = wait.Sleep(ctx, min(left, watchPause)) // watch reports the end of ctx
	}
}

// Wait waits for a time, or until the load has ended: then over is true.
func (c *Cluster) Wait(ctx context.Context, d time.Duration) (over bool, err error) {
	for end := time.Now().Add(d); !over && err == nil && time.Now().Before(end); {
		if err = c.sleep(ctx, min(watchPause, time.Until(end))); err == nil {
			over, err = c.Finished()
		}
	}
	return over, err
}

// Check waits until the load has ended and the learners have delivered everything, compares their
// deliveries with the client's acknowledgements, and returns the report. Lost values appear in the
// report, not as an error.
func (c *Cluster) Check(ctx context.Context) (*bench.Report, error) {
	results, costs, err := c.await(ctx)
	if err != nil {
		return nil, ended(ctx, err)
	}
	all, err := c.gather(ctx, results)
	if err != nil {
		return nil, ended(ctx, err)
	}
	all.costs = costs
	return all.report()
}

// await waits for the end of the load in all groups and returns its results. It skips resource
// usage if faults were injected.
func (c *Cluster) await(ctx context.Context) (results []bench.ClientResult, costs *bench.Costs,
	err error) {
	if len(c.failovers) == 0 && c.intruder == nil {
		costs, err = c.measureCosts(ctx)
		if err != nil {
			return nil, nil, err
		}
	}
	for over := false; !over; {
		over, err = c.Finished()
		if err != nil {
			return nil, nil, err
		}
		if !over {
			if err := c.sleep(ctx, settlePause); err != nil {
				return nil, nil, err
			}
		}
	}
	results, err = ask[bench.ClientResult](c.client(), "result")
	if err == nil {
		err = unready(results, c.warnings)
	}
	return results, costs, err
}

// unready returns an error, with the processes' health warnings, if a client timed out on its first
// value.
func unready(results []bench.ClientResult, warnings func() string) error {
	for i := range results {
		if results[i].Values+results[i].Warmup == 0 {
			why := strings.TrimSpace(warnings())
			if why == "" {
				why = "does the cluster run, with a majority of acceptors that vote?"
			}
			return bench.Failed("no value was delivered in time (--ready):\n  %s", why)
		}
	}
	return nil
}

// How long learners have to reach the high watermark once the load has ended.
const (
	settleBound = 15 * time.Second
	settlePause = 50 * time.Millisecond
)

// gather waits for the learners, and collects what everyone counted, for each group.
func (c *Cluster) gather(ctx context.Context, results []bench.ClientResult) (*outcomes, error) {
	all, err := c.settle(ctx)
	if err != nil {
		return nil, err
	}
	o := &outcomes{}
	if c.intruder != nil {
		o.hostile, err = c.countHostile(all)
		if err != nil {
			return nil, err
		}
	}
	for i, f := range c.File.Split() {
		in := &outcome{
			file: f, plan: c.Plan, stateDir: c.stateIn(c.Dir), cpu: c.cpu,
			results: results[i : i+1],
			earlier: c.Earlier, failovers: c.failovers, restarts: c.restarts,
			tallies: map[paxos.NodeID]bench.TallyReport{},
			statuses: slices.DeleteFunc(slices.Clone(all),
				func(s *control.Status) bool { return s.Group != f.Group }),
		}
		accounts, err := askEach[map[paxos.NodeID]bench.TallyReport](c,
			control.ForGroup("tally", f.Group))
		if err != nil {
			return nil, err
		}
		for _, reports := range accounts {
			for id, t := range reports {
				in.tallies[id] = t
			}
		}
		if c.Config.Stages > 0 {
			in.stages, err = c.stages(f.Group)
			if err != nil {
				return nil, err
			}
		}
		o.groups = append(o.groups, in)
	}
	return o, nil
}

// stages merges the trace records of all loops of a group.
func (c *Cluster) stages(group uint16) ([]bench.Stage, error) {
	each, err := askEach[stageReply](c, control.ForGroup("stages", group))
	if err != nil {
		return nil, err
	}
	phase, err := ask[bench.Phase](c.client(), control.ForGroup("phase", group))
	if err != nil {
		return nil, err
	}
	var all []bench.StageNote
	for _, r := range each {
		all = append(all, r.Notes...)
	}
	return bench.JoinStages(all, paxos.Quorum(len(c.File.FirstAcceptors())), phase[0].From), nil
}

// settle waits until no learner has anything left to deliver and, if any were killed, all acceptors
// vote. It returns the final statuses.
func (c *Cluster) settle(ctx context.Context) (all []*control.Status, err error) {
	for bound := time.Now().Add(settleBound); ; {
		all, err = c.Statuses()
		if err != nil || time.Now().After(bound) ||
			settled(all) && (c.restarts == 0 || slices.ContainsFunc(all, allVote)) {
			return all, err
		}
		if err := c.sleep(ctx, settlePause); err != nil {
			return nil, err
		}
	}
}

// allVote reports whether s is the leader's status and shows every acceptor voting.
func allVote(s *control.Status) bool {
	return slices.ContainsFunc(s.Proposers,
		func(p control.ProposerStatus) bool { return p.Leads && p.Members.AllVote() })
}

// settled reports whether every learner has delivered all instances known in its group.
func settled(all []*control.Status) bool {
	high := map[uint16]paxos.Instance{}
	for _, s := range all {
		for _, p := range s.Proposers {
			if p.Leads {
				high[s.Group] = max(high[s.Group], p.Next)
			}
		}
		for _, l := range s.Learners {
			high[s.Group] = max(high[s.Group], l.High)
		}
	}
	for _, s := range all {
		for _, l := range s.Learners {
			if l.Watermark < high[s.Group] {
				return false
			}
		}
	}
	return true
}

// warnings returns the processes' explanations of why there is no progress.
func (c *Cluster) warnings() string {
	var b strings.Builder
	for _, p := range c.Processes {
		all, err := p.Status()
		if err != nil {
			fmt.Fprintf(&b, "  %s: %v\n", p.Name, err)
		}
		for _, s := range all {
			for _, p := range s.Proposers {
				fmt.Fprintf(&b, "  %s: leads %v, leader %d, ballot %s\n", runs(s), p.Leads,
					p.Leader, p.Ballot)
			}
			for _, t := range s.Trouble {
				fmt.Fprintf(&b, "  %s: %s\n", runs(s), t)
			}
		}
	}
	return strings.TrimSuffix(b.String(), "\n")
}

// Ports describes every port of every process, one per line.
func (c *Cluster) Ports() (lines []string, err error) {
	for _, p := range c.Processes {
		each, err := ask[*control.Status](p, "status")
		if err != nil {
			return nil, err
		}
		for _, s := range each {
			group := ""
			if len(c.File.Groups) > 0 {
				group = fmt.Sprintf(", group %d", s.Group)
			}
			for i := range s.Ports {
				lines = append(lines, p.Name+group+": "+control.DescribePort(&s.Ports[i]))
			}
		}
	}
	return lines, nil
}
