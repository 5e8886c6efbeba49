package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"wirepaxos/bench"
	"wirepaxos/bench/rig"
	"wirepaxos/bench/scenario"
	"wirepaxos/cmd/internal/cli"
	"wirepaxos/cmd/internal/usage"
	"wirepaxos/paxos/cluster"
)

func newBenchFailover() *cobra.Command {
	o := scenario.NewFailoverConfig()
	var kills int
	var verbose bool
	var json, hgrm string
	var c *cobra.Command
	c = &cobra.Command{
		Use:   "failover",
		Short: "Measure failover time by killing the leader repeatedly",
		Long: `Runs a cluster under load, with each proposer in its own process. It kills the
leader with -9, waits until values are delivered again, restarts it, and waits
until it follows the new leader. It repeats that --kills times, and prints a
histogram of the outages.` + usage.More +
			`It reports three times, all counted from just before the signal: until another
proposer leads; until the client's first reply after that, which the histogram
shows; and until the end of the longest outage that begins within a second,
whatever its cause. Replies to values that were chosen before the kill end none
of these; first_ms in the JSON has the first such reply.

It ends with the histogram and the check of the demo: nothing lost, doubled or reordered. Exit status 0
only if that holds. Ctrl-C keeps the failovers so far, and the exit status is then 1.`,
		Example: `  wirepaxos bench failover
  wirepaxos bench failover --transport udp --leader-timeout 50ms --json f.json`,
		Args: cobra.NoArgs,
		RunE: cli.Interruptible(func(ctx context.Context) error {
			if err := checkResultFiles(c.Flags()); err != nil {
				return err
			}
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
		"values in flight per client")
	f.IntVarP(&o.Load.Clients, "clients", "n", o.Load.Clients, "number of client sessions")
	f.StringVar(&json, "json", "", "write the result to this file, as one JSON object")
	f.StringVar(&hgrm, "hgrm", "",
		"write the histogram of the times to the next delivered value to "+
			"this file, in HdrHistogram's percentile format")
	f.BoolVar(&verbose, "verbose", false, "show the log of every process")
	groupRunFlags(c, "kills leader-timeout heartbeat transport storage json")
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
	printLayout(p, true)
	fmt.Printf(
		"%v; heartbeat %v, leader timeout %v, client retry %v; the leader is killed %d times.\n",
		c.Load, c.Heartbeat, c.LeaderTimeout, p.File.Timing.ClientRetry, kills)
	r, err := scenario.Failovers(ctx, p, kills, func(n int, e *bench.Failover) {
		fmt.Printf("%4d of %d %v\n", n, kills, e)
	})
	if r == nil || r.Kills == 0 && err != nil {
		return err
	}
	var written error
	if hgrm != "" {
		written = r.WriteFailoverHgrm(hgrm)
	}
	if json != "" {
		written = errors.Join(written, r.WriteJSON(json))
	}
	fmt.Println()
	printed := r.FailoverText(os.Stdout)
	return cmp.Or(written, r.Conclude(os.Stdout), err, printed)
}
