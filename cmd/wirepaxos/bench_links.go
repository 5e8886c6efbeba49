package main

import (
	"context"
	"os"

	"github.com/spf13/cobra"

	"wirepaxos/bench/scenario"
	"wirepaxos/cmd/internal/cli"
	"wirepaxos/cmd/internal/usage"
)

func newBenchLinks() *cobra.Command {
	o := scenario.Options{Command: commandLine(), Output: os.Stdout}
	o.CommandFor = func(string) string { return o.Command }
	var peers string
	c := &cobra.Command{
		Use:   "links",
		Short: "Far, slow and narrow links, beside etcd/raft",
		Long: `Runs three replicas with default settings over emulated links, and etcd/raft over the same ones if
the program wirepaxos-peers is there. The client is behind the leader's link. It needs root. --rows chooses among these:

  rtt          latency and elections at round trips of 1, 30, 80 and 300 ms
  failover     from SIGSTOP of the leader to the next value, at the same RTTs
  repeats      messages that are sent again at 80 ms without loss
  rate         20, 100 and 1000 Mbit/s, shallow and deep queues, 1 and 64 KiB
  cubic        a TCP flow shares the leader's link of 100 Mbit/s
  follower     one follower's link carries a tenth of the load
  snapshot     a replica restarts empty behind 100 Mbit/s, also under writes
  mtu          the path MTU is 1280, or shrinks to that under load, without ICMP
  outstanding  16 to 1024 outstanding values of 4 KiB, on links without a limit

A thread of the measuring process emulates the links, for AF_XDP, UDP and TCP
alike. At 1,000 Mbit/s the emulation may need more cores than the machine has.
Judge such a run by its ratio to etcd/raft, not by the link's rate.

The last table has each figure beside its aim. Exit status 1 if a run failed or lost, doubled or
reordered a value. A missed aim is no failure.` + usage.More +
			`The emulation delays each direction by half the round trip, and limits its rate
with a tail-drop queue. Of two hosts' round trips the longer one counts. The
thread's wake-ups add to the delay, which is noticeable at 1 ms. Frames above
the path MTU vanish without ICMP.`,
		Example: `  wirepaxos bench links --quick
  wirepaxos bench links --rows follower,mtu --transport afxdp,udp --out links
  wirepaxos bench links --points rtt-300ms --duration 1m`,
		Args: cobra.NoArgs,
		RunE: cli.Interruptible(func(ctx context.Context) error {
			return flaggedRun(scenario.Links(ctx, o, peers))
		}),
	}
	f := c.Flags()
	f.BoolVar(&o.Quick, "quick", false, "short runs and fewer points, not to quote")
	f.StringSliceVar(&o.Rows, "rows", nil, "only these rows, with commas")
	f.StringVar(&o.Points, "points", "", "only the points whose name matches this regular expression")
	f.StringSliceVar(&o.Transports, "transport", nil, "afxdp (the default), udp, or both with a comma")
	f.IntVar(&o.Rounds, "rounds", 0, "runs of each point (default: 1)")
	f.DurationVar(&o.Duration, "duration", 0, "how long a run measures; cubic, follower and "+
		"snapshot take a multiple "+defaultsText("2s", "500ms"))
	f.DurationVar(&o.Warmup, "warmup", 0, "how long its load runs before "+defaultsText("1s", "300ms"))
	f.StringVar(&peers, "binary", "", "the program wirepaxos-peers (default: beside this program)")
	addFiles(f, &o.JSON, &o.Out)
	groupRunFlags(c, scenarioFlags)
	return c
}
