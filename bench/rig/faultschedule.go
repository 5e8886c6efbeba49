package rig

import (
	"context"
	"fmt"
	"math"
	"time"

	"wirepaxos/bench"
	"wirepaxos/paxos/cluster"
)

// Strikes schedules injected faults under load. Each field is the delay from recovery after one
// fault to the next of that kind; 0 means never.
type Strikes struct {
	KillLeader   time.Duration // kill the leader's process with -9, and start it again
	PauseLeader  time.Duration // stop the leader's process for a while
	KillAcceptor time.Duration // kill the next acceptor's process with -9, and start it again
	KillAll      time.Duration // kill all processes but the client's at once, and start them again
	HangDisk     time.Duration // let the disk of the next acceptor or learner hang for a while
}

// Any reports whether any fault is scheduled.
func (s *Strikes) Any() bool { return *s != Strikes{} }

// faultKind is one kind of injected fault.
type faultKind struct {
	flag    string // of wirepaxos
	every   time.Duration
	refuses func(*Config, time.Duration) string // why it cannot be injected, or ""
	inject  func(c *Cluster, ctx context.Context, window int64) (*bench.Failover, error)
	due     time.Time // of the next one
}

// kinds returns the enabled kinds of faults.
func (s *Strikes) kinds() (kinds []faultKind) {
	for _, k := range []faultKind{
		{flag: "kill-leader-every", every: s.KillLeader, refuses: keepsLeader,
			inject: (*Cluster).killLeader},
		{flag: "pause-leader-every", every: s.PauseLeader, refuses: keepsLeader,
			inject: (*Cluster).pauseLeader},
		{flag: "kill-acceptor-every", every: s.KillAcceptor, refuses: keepsAcceptor,
			inject: (*Cluster).killAcceptor},
		{flag: "kill-all-every", every: s.KillAll, refuses: keepsAll, inject: (*Cluster).killAll},
		{flag: "hang-disk-every", every: s.HangDisk, refuses: keepsDisks,
			inject: (*Cluster).hangDisk},
	} {
		if k.every != 0 {
			kinds = append(kinds, k)
		}
	}
	return kinds
}

// check rejects faults that the configuration does not support.
func (s *Strikes) check(c *Config) error {
	for _, k := range s.kinds() {
		why := k.refuses(c, k.every)
		switch l := &c.Load; {
		case c.Groups > 1:
			return fmt.Errorf("groups %d: a process has the roles of several groups, and --%s is "+
				"about one: leave one out", c.Groups, k.flag)
		case c.Transport == cluster.TransportMem:
			why = "with --transport mem: that is one process, and no role's own: " +
				"use --transport afxdp or udp"
		case why == "" && l.Duration > 0 && k.every >= l.Duration+l.Warmup:
			why = fmt.Sprintf("the run is over by then: take a longer --duration than %v",
				l.Duration)
		}
		if why != "" {
			return fmt.Errorf("%s %v: %s", k.flag, k.every, why)
		}
	}
	return nil
}

// minFaultGap leaves a killed process time to restart before the next fault.
const minFaultGap = 300 * time.Millisecond

func keepsLeader(c *Config, every time.Duration) string {
	// Allow for a failover and a restart.
	minimum := 8*c.LeaderTimeout + 4*c.Path.RTT + minFaultGap
	switch {
	case c.Layout == LayoutReplicas && c.Acceptors < 3:
		return fmt.Sprintf("with --acceptors %d: a replica votes too, and the others are no "+
			"majority: use --acceptors 3", c.Acceptors)
	case c.Proposers < 2:
		return fmt.Sprintf("with --proposers %d: nobody is left to take over: use --proposers 3",
			c.Proposers)
	case c.Layout == LayoutPacked:
		return "with --layout packed: proposers and client share a process there: use --layout " +
			LayoutReplicas
	case every < minimum:
		return fmt.Sprintf("until another leads and the first is back takes up to %v with a leader "+
			"timeout of %v: use a longer interval or set a shorter --leader-timeout", minimum,
			c.LeaderTimeout)
	}
	return ""
}

func keepsAcceptor(c *Config, every time.Duration) string {
	switch {
	case c.Layout != LayoutProcessPerRole && c.Layout != LayoutReplicas:
		return fmt.Sprintf("with --layout %s: acceptors have no processes of their own there: "+
			"use --layout %s", c.Layout, LayoutReplicas)
	case c.Storage == cluster.StorageMemory && c.Acceptors < 3:
		return fmt.Sprintf("with --storage memory and --acceptors %d: the others are no majority that "+
			"could let it back in: use --acceptors 3, or --storage wal", c.Acceptors)
	}
	return checkFaultGap(every)
}

func keepsAll(c *Config, every time.Duration) string {
	switch {
	case c.Layout == LayoutPacked:
		return "with --layout packed: the client is among them there: use --layout " +
			LayoutReplicas
	case c.Storage == cluster.StorageMemory:
		return "with --storage memory: nobody is left who knows what was promised: use --storage wal"
	}
	return checkFaultGap(every)
}

func checkFaultGap(every time.Duration) string {
	if every < minFaultGap {
		return fmt.Sprintf("until all vote again takes up to %v: use a longer interval",
			minFaultGap)
	}
	return ""
}

// StrikeAll injects the scheduled faults, and stops early enough for delivery to resume before the
// load ends. It calls tell for each fault. If Config.Stranger is set, it runs the attacker instead.
func (c *Cluster) StrikeAll(ctx context.Context, tell func(*bench.Failover)) error {
	if c.Config.Stranger > 0 {
		return c.harm(ctx)
	}
	kinds, load, window := c.Config.Strikes.kinds(), &c.Config.Load, time.Second
	began := time.Now()
	for i := range kinds {
		kinds[i].due = began.Add(kinds[i].every)
		window = min(window, kinds[i].every/2)
	}
	last := began.Add(load.Warmup + load.Duration - window)
	if load.Duration == 0 {
		last = began.Add(math.MaxInt64)
	}
	for len(kinds) > 0 {
		next := &kinds[0]
		for i := range kinds {
			if kinds[i].due.Before(next.due) {
				next = &kinds[i]
			}
		}
		if next.due.After(last) {
			return nil
		}
		if over, err := c.Wait(ctx, time.Until(next.due)); err != nil || over {
			return err
		}
		e, err := next.inject(c, ctx, int64(window))
		if err != nil || e == nil {
			return ended(ctx, err)
		}
		tell(e)
		next.due = time.Now().Add(next.every)
	}
	return nil
}
