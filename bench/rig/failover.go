package rig

import (
	"context"
	"fmt"
	"slices"
	"time"

	"wirepaxos/bench"
	"wirepaxos/dataplane"
	"wirepaxos/internal/wait"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
)

// Failover timeouts, generous enough for a slow, shared machine.
const (
	failoverBound = 20 * time.Second // for delivery to resume, and for agreement on a leader
	failoverPause = 10 * time.Millisecond
	// A new membership takes effect only after a window of instances, which takes many round trips.
	rejoinRoundTrips = 300
)

// Strike injects a fault: it kills the leader's process with -9, or pauses it for the window. It
// returns once delivery has resumed, a killed process has restarted, all proposers follow one
// leader and all acceptors vote. An outage that begins within the window is attributed to the
// fault. Strike returns nil if the load ends first.
func (c *Cluster) Strike(ctx context.Context, kill bool,
	window time.Duration) (*bench.Failover, error) {
	e, err := c.inject(ctx, kill, int64(window))
	return e, ended(ctx, err)
}

// KillLeader is Strike with a kill.
func (c *Cluster) KillLeader(ctx context.Context, window time.Duration) (*bench.Failover, error) {
	return c.Strike(ctx, true, window)
}

func (c *Cluster) killLeader(ctx context.Context, window int64) (*bench.Failover, error) {
	return c.inject(ctx, true, window)
}

func (c *Cluster) pauseLeader(ctx context.Context, window int64) (*bench.Failover, error) {
	return c.inject(ctx, false, window)
}

func (c *Cluster) inject(ctx context.Context, kill bool, window int64) (*bench.Failover, error) {
	phase, err := c.begun(ctx)
	if err != nil {
		return nil, err
	}
	led, was, err := c.agreed(ctx)
	if err != nil {
		return nil, err
	}
	e := bench.Failover{How: "paused", Role: bench.RoleProposer, Node: uint16(was.ID),
		Ballot: was.Ballot}
	at := dataplane.Now() // CLOCK_MONOTONIC, as the client's process reads it
	if kill {
		e.How = "killed"
		led.Kill()
	} else {
		led.Pause()
	}
	e.AtS = float64(at-phase.Began) / 1e9
	stalls, err := c.outage(ctx, at, window)
	if err != nil {
		return nil, fmt.Errorf("after node %d was %s: %w", e.Node, e.How, err)
	}
	next, err := c.tookOver(led, at)
	if err != nil {
		return nil, err
	}
	if !kill {
		led.Resume()
	} else if err := led.Start(); err != nil {
		return nil, err
	}
	_, leads, err := c.agreed(ctx)
	if err != nil || stalls == nil {
		return nil, err
	}
	// Values went on without an election: a pause was short, or one had just ended.
	if next == nil || next.SinceNs > stalls.Last {
		next = &control.LeadershipChange{Leader: leads.ID, Ballot: leads.Ballot, SinceNs: at}
	}
	measure(&e, at, window, next, stalls)
	c.failovers = append(c.failovers, e)
	if kill {
		c.restarts++
		err = c.allVote(ctx, []*Process{led}) // a replica lost its vote
	}
	return &e, err
}

// killAcceptor kills the next acceptor's process with -9 and restarts it. It returns once all
// acceptors vote and delivery has resumed, or returns nil if the load ends first.
func (c *Cluster) killAcceptor(ctx context.Context, window int64) (*bench.Failover, error) {
	all := c.File.FirstAcceptors()
	id := all[c.acceptors%len(all)].ID
	c.acceptors++
	at := slices.IndexFunc(c.Processes,
		func(p *Process) bool { return slices.Contains(p.Nodes, id) })
	e := bench.Failover{Role: bench.RoleAcceptor, Node: id}
	return c.killVoters(ctx, window, e, c.Processes[at])
}

// killAll kills all processes but the client's with -9, and starts them again. It returns as
// killAcceptor does.
func (c *Cluster) killAll(ctx context.Context, window int64) (*bench.Failover, error) {
	servers := slices.DeleteFunc(slices.Clone(c.Processes),
		func(p *Process) bool { return p.IsClient })
	return c.killVoters(ctx, window, bench.Failover{Role: bench.RoleAll}, servers...)
}

// killVoters kills processes, starts them again, and waits until every acceptor votes.
func (c *Cluster) killVoters(ctx context.Context, window int64, e bench.Failover,
	victims ...*Process) (*bench.Failover, error) {
	phase, err := c.begun(ctx)
	if err != nil {
		return nil, err
	}
	at := dataplane.Now()
	for _, p := range victims {
		p.Kill()
	}
	for _, p := range victims {
		if err := p.Start(); err != nil {
			return nil, err
		}
	}
	if err := c.allVote(ctx, victims); err != nil {
		return nil, err
	}
	back := dataplane.Now() - at
	window = max(window, back)
	stalls, err := c.outage(ctx, at, window)
	if err != nil {
		return nil, fmt.Errorf("after %s was killed: %w", e.Who(), err)
	}
	if stalls == nil {
		return nil, nil
	}
	e.How, e.AtS, e.VotesMs = "killed", float64(at-phase.Began)/1e9, float64(back)/1e6
	e.StallMs = stalls.Longest(at, window).Ms()
	c.failovers = append(c.failovers, e)
	c.restarts += len(victims)
	return &e, nil
}

// allVote waits until every acceptor votes. The leader's view may be stale after a kill, so the
// restarted acceptors must first report that they vote and hear a leader.
func (c *Cluster) allVote(ctx context.Context, killed []*Process) error {
	silent := func(a control.AcceptorStatus) bool {
		return !a.Votes || a.Hears == paxos.Ballot(0).String()
	}
	limit := failoverBound + rejoinRoundTrips*c.Config.Path.RTT
	for bound := time.Now().Add(limit); ; {
		for len(killed) > 0 {
			all, err := killed[0].Status() // a starting process does not answer yet
			if err != nil || slices.ContainsFunc(all[0].Acceptors, silent) {
				break
			}
			killed = killed[1:]
		}
		if _, by := c.leader(); len(killed) == 0 && by != nil && by.Members.AllVote() {
			return nil
		}
		if time.Now().After(bound) {
			return bench.Failed("not every acceptor votes again within %v:\n%s", limit,
				c.warnings())
		}
		if err := c.sleep(ctx, failoverPause); err != nil {
			return err
		}
	}
}

// outage waits until a value is delivered after the window. It returns nil if the load ends first.
func (c *Cluster) outage(ctx context.Context, at, window int64) (*bench.StallReport, error) {
	socket := c.client().Socket
	pause := time.Duration(at+window-dataplane.Now()) + time.Millisecond
	for ; ; pause = failoverPause {
		if err := wait.Sleep(ctx, pause); err != nil {
			return nil, err
		}
		finished, stalls := false, &bench.StallReport{}
		if err := control.Ask(socket, "stalls", stalls); err != nil {
			return nil, err
		}
		if _, over := stalls.Outage(at, window); over {
			return stalls, nil
		}
		if err := control.Ask(socket, "finished", &finished); err != nil || finished {
			return nil, err
		}
		if dataplane.Now()-at > window+int64(failoverBound) {
			return nil, bench.Failed("no value was delivered for %v:\n%s", failoverBound,
				c.warnings())
		}
	}
}

// measure fills in the new leader and the times of a failover.
func measure(e *bench.Failover, at, window int64, next *control.LeadershipChange,
	stalls *bench.StallReport) {
	since := func(to int64) float64 { return max(0, float64(to-at)/1e6) }
	outage, _ := stalls.Outage(at, window)
	e.Next, e.NextBy = uint16(next.Leader), next.Ballot
	e.FirstMs, e.LeadsMs, e.ValueMs = since(stalls.Next(at)), since(next.SinceNs),
		since(stalls.Next(next.SinceNs))
	e.OutageMs, e.StallMs = float64(outage)/1e6, stalls.Longest(at, window).Ms()
}

// tookOver returns the first leadership change after at to a proposer outside the victim, or nil.
func (c *Cluster) tookOver(victim *Process, at int64) (first *control.LeadershipChange, err error) {
	err = c.proposers(victim, func(_ *Process, p *control.ProposerStatus) {
		for i := range p.Changes {
			l := &p.Changes[i]
			if l.Leader == p.ID && l.SinceNs > at && (first == nil || l.SinceNs < first.SinceNs) {
				first = l
			}
		}
	})
	return first, err
}

// proposers calls look with the status of every proposer outside skip. It fails if a process does
// not answer.
func (c *Cluster) proposers(skip *Process, look func(*Process, *control.ProposerStatus)) error {
	for _, p := range c.Processes {
		if p == skip || !c.File.Nodes[p.Nodes[0]-1].Roles.Has(cluster.Proposer) {
			continue
		}
		s := &control.Status{}
		if err := control.Ask(p.Socket, "status", s); err != nil {
			return err
		}
		for i := range s.Proposers {
			look(p, &s.Proposers[i])
		}
	}
	return nil
}

// Leader waits until all proposers follow one leader, and returns its process.
func (c *Cluster) Leader(ctx context.Context) (*Process, error) {
	led, _, err := c.agreed(ctx)
	return led, err
}

// agreed waits until one proposer leads and all others follow it.
func (c *Cluster) agreed(ctx context.Context) (*Process, *control.ProposerStatus, error) {
	for bound := time.Now().Add(failoverBound); ; {
		led, by := c.leader()
		if led != nil {
			return led, by, nil
		}
		if time.Now().After(bound) {
			return nil, nil, bench.Failed("the proposers do not agree on a leader within %v:\n%s",
				failoverBound, c.warnings())
		}
		if err := c.sleep(ctx, failoverPause); err != nil {
			return nil, nil, err
		}
	}
}

// leader returns the leader's process if all proposers agree on it. It returns nil while any of
// them is still starting and does not answer.
func (c *Cluster) leader() (led *Process, by *control.ProposerStatus) {
	follows := map[paxos.NodeID]int{}
	all := 0
	err := c.proposers(nil, func(q *Process, p *control.ProposerStatus) {
		all++
		follows[p.Leader]++
		if p.Leads {
			led, by = q, p
		}
	})
	if err != nil || led == nil || follows[by.ID] != all {
		return nil, nil
	}
	return led, by
}

// EndLoad stops submitting. The load ends once all outstanding values are answered.
func (c *Cluster) EndLoad() error {
	_, err := ask[bool](c.client(), "stop")
	c.loadEnded.Store(err == nil)
	return err
}
