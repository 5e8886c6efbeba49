package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"wirepaxos/bench"
	"wirepaxos/bench/scenario"
	"wirepaxos/cmd/internal/cli"
	"wirepaxos/cmd/internal/usage"
	"wirepaxos/internal/ratio"
)

const paperText = `Repeats the experiment of the Kernel Paxos paper on this machine, in about
five minutes: three acceptors in memory, and latency against throughput as
clients are added. Each client has one value in flight. It measures:

  wirepaxos  over AF_XDP and over kernel UDP, as pinned roles and as 3 replicas
  the floor  the replicas' bytes over both transports, with no protocol
  etcd/raft  3 replicas, if wirepaxos-peers is there or can be built
  libpaxos   3 replicas, if it is installed too: see bench/peers/README.md

It prints the figures and their ratios, and writes a report into --out.` + usage.More +
	`With six cores, each acceptor, the proposer, the learner and the client are a
process that spins on a core of its own. With fewer, the roles are packed into
two such processes, and a value takes two hops in place of four. The replicas
are pinned from four cores on. Loops take isolated cores first, then others that
taskset allows. The output names them.`

func newBenchPaper() *cobra.Command {
	var o scenario.PaperOptions
	var c *cobra.Command
	c = &cobra.Command{
		Use:   "paper",
		Short: "The experiment of Kernel Paxos: latency against throughput",
		Long:  paperText + benchMethod,
		Example: `  wirepaxos bench paper
  taskset -c 2-7 wirepaxos bench paper --size 1000 --batch off --out plain`,
		Args: cobra.NoArgs,
		RunE: cli.Interruptible(func(ctx context.Context) error {
			if err := checkZeros(c.Flags(), &o.Options); err != nil {
				return err
			}
			return runPaper(ctx, o)
		}),
	}
	f := c.Flags()
	addScenario(f, &o.Options)
	f.Lookup("rounds").Usage = "runs of each point " + defaultsText(ratio.Rounds, 1)
	f.Lookup("duration").Usage = "how long a run measures " + defaultsText("250ms", "300ms")
	f.Lookup("points").Usage = "only the points whose name has a match of this regular " +
		"expression: replicas|etcd"
	o.Out, f.Lookup("out").DefValue = "out/paper", "out/paper"
	f.DurationVar(&o.Warmup, "warmup", 0, "how long its load runs before "+
		defaultsText("200ms", "100ms"))
	f.IntSliceVarP(&o.Clients, "clients", "n", nil, "numbers of clients (default: 1,4,16,64,256)")
	f.IntVarP(&o.Size, "size", "v", 64, "bytes of a value")
	f.StringVar(&o.Batch, "batch", "instance",
		"batching of wirepaxos: instance, frame, or off as in the paper")
	addPeersBinary(f, &o.Binary)
	groupRunFlags(c, "quick size batch clients out json")
	return c
}

// runPaper runs the experiment, and draws what it has saved, also after a failed run or Ctrl-C.
func runPaper(ctx context.Context, o scenario.PaperOptions) error {
	switch {
	case o.Out == "":
		return errors.New("--out is empty: name a directory for the results")
	case o.Size == 0:
		return errors.New("--size 0: want 8 or more")
	}
	began, saved := time.Now(), filepath.Join(o.Out, "suite.json")
	ended := flaggedRun(scenario.Paper(ctx, o))
	if s, err := bench.ReadSuite(saved); err != nil || s.Began.Before(began) {
		return ended
	}
	plot := filepath.Join(o.Out, "report", "plots", "paper-median.svg")
	_ = os.Remove(plot) // of an earlier command
	if err := writeReport([]string{saved}, ""); err != nil {
		return errors.Join(ended, err)
	}
	if _, err := os.Stat(plot); err == nil {
		fmt.Println(plot + ": latency against throughput")
	}
	return ended
}
