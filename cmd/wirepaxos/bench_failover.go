package main

import (
	"context"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"wirepaxos/bench"
	"wirepaxos/bench/rig"
	"wirepaxos/bench/scenario"
	"wirepaxos/paxos/cluster"
)

func newBenchFailover() *cobra.Command {
	o := scenario.NewFailoverConfig()
	var kills int
	var verbose bool
	var json, hgrm string
	c := &cobra.Command{
		Use:   "failover",
		Short: "Kill the leader with -9 again and again: how long until values go on",
		Long: `Runs proposers, acceptors, learners and a client under load, each proposer as a process of its own. It
kills the process of the proposer that leads with -9, waits until values go on, starts it again, waits
until it follows the new leader, and so on --kills times.

It tells three times, each from just before the signal on: when another proposer leads; when the client
has its first answer from then on, which is the next delivered value and in the histogram; and the end of
the longest time without an answer that begins within a second, whatever its cause. Values that were
chosen already are still answered for a moment after the kill, and end none of these; in the JSON,
first_ms has the first of them.

It ends with the histogram and the check of the demo: nothing lost, doubled or reordered. Exit status 0
only if that holds.`,
		Example: `  wirepaxos bench failover
  wirepaxos bench failover --transport udp --leader-timeout 50ms --json failover.json`,
		Args: cobra.NoArgs,
		RunE: interruptible(func(ctx context.Context) error {
			if verbose {
				o.Verbose = os.Stderr
			}
			return runFailover(ctx, o, kills, json, hgrm)
		}),
	}
	f := c.Flags()
	f.IntVar(&kills, "kills", 30, "how often the leader is killed")
	f.StringVar((*string)(&o.Transport), "transport", "afxdp", "afxdp or udp")
	addCluster(f, &o)
	addLoops(f, &o)
	addStorage(f, &o)
	f.IntVarP(&o.Load.Size, "size", "v", o.Load.Size, "bytes of a value, 1 to what fits a frame")
	f.IntVarP(&o.Load.Outstanding, "outstanding", "o", o.Load.Outstanding,
		"values in flight at once, of each client")
	f.IntVarP(&o.Load.Clients, "clients", "n", o.Load.Clients, "clients, each a session of its own")
	f.StringVar(&json, "json", "", "write the result to this file, as one JSON object")
	f.StringVar(&hgrm, "hgrm", "",
		"write the histogram of the times to the next delivered value to "+
			"this file, in HdrHistogram's percentile format")
	f.BoolVar(&verbose, "verbose", false, "show what every process tells")
	return c
}

func runFailover(ctx context.Context, c rig.Config, kills int, json, hgrm string) error {
	p, err := scenario.PlanFailovers(c, kills)
	if err != nil {
		return flagged(err)
	}
	if lab := rig.NoLab(); lab != nil && c.Transport == cluster.TransportAFXDP {
		return noAFXDP(lab, "--transport udp does")
	}
	tellShape(p)
	fmt.Printf(
		"%v; heartbeat %v, leader timeout %v, client retry %v; the leader is killed %d times.\n",
		c.Load, c.Heartbeat, c.LeaderTimeout, p.File.Timing.ClientRetry, kills)
	r, err := scenario.Failovers(ctx, p, kills, func(n int, e *bench.Failover) {
		fmt.Printf("%4d of %d %v\n", n, kills, e)
	})
	if err != nil {
		return err
	}
	fmt.Println()
	if err := r.FailoverText(os.Stdout); err != nil {
		return err
	}
	if hgrm != "" {
		if err := r.WriteFailoverHgrm(hgrm); err != nil {
			return err
		}
	}
	if json != "" {
		if err := r.WriteJSON(json); err != nil {
			return err
		}
	}
	return r.Conclude(os.Stdout)
}
