package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"wirepaxos/bench"
	"wirepaxos/dataplane"
	"wirepaxos/internal/wait"
)

// leaderPause is the poll interval while waiting for a leader.
const leaderPause = 5 * time.Millisecond

// run waits for a leader, lets the client load it, and returns the run with its costs.
func (c *cluster) run(ctx context.Context, cfg *runConfig) (*bench.Run, error) {
	before, err := c.leader(ctx)
	if err != nil {
		return nil, err
	}
	if cfg.links != nil {
		err := cfg.links.Set(c.lab, hostName(before.Leader), hostName(c.clientID()))
		if err != nil {
			return nil, err
		}
	}
	client := c.processes[cfg.nodes]
	load, err := client.ask(ctx,
		command{Load: &cfg.loadConfig, Front: c.fronts[before.Leader-1], TLS: c.tls}, 2*answerBound)
	if err != nil {
		return nil, err
	}
	wait.Sleep(ctx, time.Duration(load.Begin-dataplane.Now()))
	begin, err := c.askAll(ctx)
	if err != nil {
		return nil, err
	}
	var figures map[string]float64
	if cfg.links != nil {
		figures, err = cfg.links.Measure(ctx, c.lab, before.Leader-1, cfg.Duration)
		if err != nil {
			return nil, err
		}
	}
	result, err := client.ask(ctx, command{Wait: true}, cfg.Duration+drain+answerBound)
	if err != nil {
		return nil, err
	}
	end, err := c.askAll(ctx)
	if err != nil {
		return nil, err
	}
	run := result.Run
	run.Costs, run.Figures = costs(begin, end, run.Values), figures
	if after := end[before.Leader-1].Standing; after != before {
		run.Problems = append(run.Problems, fmt.Sprintf(
			"leadership changed: node %d in term %d, then node %d in term %d", before.Leader,
			before.Term, after.Leader, after.Term))
	}
	return run, nil
}

// leader waits until all nodes name one leader.
func (c *cluster) leader(ctx context.Context) (standing, error) {
	for bound := time.Now().Add(startBound); time.Now().Before(bound); time.Sleep(leaderPause) {
		all, err := c.askAll(ctx)
		if err != nil {
			return standing{}, err
		}
		first, nodes := all[0].Standing, all[:len(c.addresses)]
		if first.Leader != 0 &&
			!slices.ContainsFunc(nodes, func(a *answer) bool { return a.Standing != first }) {
			return first, nil
		}
	}
	return standing{}, fmt.Errorf("the nodes of %s did not agree on a leader within %v",
		c.peer.title, startBound)
}

// askAll returns the known leader and the resource usage of all processes. It asks them at the same
// time, since a busy one takes milliseconds to answer.
func (c *cluster) askAll(ctx context.Context) ([]*answer, error) {
	all, faults := make([]*answer, len(c.processes)), make([]error, len(c.processes))
	var asking sync.WaitGroup
	for i, p := range c.processes {
		asking.Go(func() { all[i], faults[i] = p.ask(ctx, command{}, answerBound) })
	}
	asking.Wait()
	return all, cmp.Or(faults...)
}
