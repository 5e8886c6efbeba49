package main

import (
	"context"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"wirepaxos/bench/rig"
	"wirepaxos/bench/scenario"
	"wirepaxos/cmd/internal/cli"
	"wirepaxos/cmd/internal/usage"
	"wirepaxos/internal/ratio"
	"wirepaxos/internal/sys"
)

const benchDemoText = `Compares AF_XDP with the kernel's UDP on this machine, in about half a minute,
and prints the result on one screen. "make demo" runs it. It measures:

  pinned loops  the whole cluster on two threads that poll, each on its own core
  3 replicas    a process for each replica and the client, as in production

AF_XDP needs root. Without it only UDP is measured.` + usage.More +
	`The replicas are pinned from four cores on, and otherwise sleep when idle. The
transports alternate in short rounds. One wins only if the 95 % confidence
interval of the rounds' ratios excludes 1. Other programs that run meanwhile
widen that interval. "wirepaxos demo" makes a single run with any load or fault.

Ctrl-C keeps the runs that have ended. The exit status is 1 then, or if a run
failed, or lost, duplicated or reordered a value.`

func newBenchDemo() *cobra.Command {
	o := scenario.Options{Command: commandLine()}
	o.CommandFor = func(string) string { return o.Command }
	var c *cobra.Command
	c = &cobra.Command{
		Use:   "demo",
		Short: "AF_XDP against kernel UDP, in half a minute and on one screen",
		Long:  benchDemoText,
		Example: `  wirepaxos bench demo
  wirepaxos bench demo --rounds 25 --json demo.json`,
		Args: cobra.NoArgs,
		RunE: cli.Interruptible(func(ctx context.Context) error {
			if err := checkZeros(c.Flags(), &o); err != nil {
				return err
			}
			return runBenchDemo(ctx, o)
		}),
	}
	f := c.Flags()
	f.IntVar(&o.Rounds, "rounds", ratio.Rounds, "rounds, each with one run of everything")
	f.DurationVar(&o.Duration, "duration", 0, "how long a run measures (default 80ms)")
	addFiles(f, &o.JSON, &o.Out)
	return c
}

func runBenchDemo(ctx context.Context, o scenario.Options) error {
	var progress progressLine
	o.Output = io.Discard
	if sys.IsTerminal(os.Stdout) {
		o.Output = &progress
	}
	err := scenario.Demo(ctx, o, progress.above())
	progress.end()
	if err != nil {
		return flaggedRun(err)
	}
	fmt.Println("Check: passed in every run; no value was lost, doubled or reordered.")
	next := "Next: `wirepaxos bench hosts --help` says how to measure real NICs."
	if os.Geteuid() != 0 && rig.NoLab() != nil {
		next = "Next: run `wirepaxos bench demo` as root."
	}
	fmt.Println(asCalled(next))
	return nil
}
