package main

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"strings"
	"syscall"

	"github.com/spf13/cobra"

	"wirepaxos/bench"
	"wirepaxos/cmd/internal/usage"
	"wirepaxos/paxos/sim"
)

type simFlags struct {
	seed, seeds       uint64
	profile, jsonPath string
	trace, keepGoing  bool
	workers           int
}

func newSim() *cobra.Command {
	var o simFlags
	var profiles strings.Builder
	for _, p := range sim.Profiles {
		fmt.Fprintf(&profiles, "\n  %-10s %s", p.Name, p.Help)
	}
	c := &cobra.Command{
		Use:   "sim",
		Short: "Simulate clusters under faults and check safety and liveness",
		Long: `Simulates whole clusters in virtual time: the code of production on a simulated network,
with simulated clocks and disks. After some seconds of faults the cluster must
serve every client again, and bring all learners to the same state.

A seed always gives the same run, to the byte. For a seed that fails, the command that
replays it is printed, and the exit status is 1.` + usage.More +
			`Independent checkers see every step. They check agreement, order, exactly-once
delivery, acknowledged values, ballots, promises, trimming and linearizability. The profiles
"ordinary" and "copies" check docs/guarantees.md, and shrink a history that fails. In --trace,
a step of theirs is a line with "==".

Profiles:` + profiles.String(),
		Example: `  wirepaxos sim --seeds 2000 --profile chaos
  wirepaxos sim --seed 193 --profile chaos --trace | less
  wirepaxos sim --seeds 200 --profile ordinary`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if err := checkResultFiles(c.Flags()); err != nil {
				return err
			}
			return o.run()
		},
	}
	f := c.Flags()
	f.Uint64Var(&o.seed, "seed", 1, "first seed")
	f.Uint64Var(&o.seeds, "seeds", 1, "number of seeds, counted up from the first")
	f.StringVar(&o.profile, "profile", "chaos", "kinds of faults; \"wirepaxos help sim\" lists them")
	f.BoolVar(&o.trace, "trace", false, "print a line for everything that happens; with one seed")
	f.StringVar(&o.jsonPath, "json", "", "file to write the results to, as JSON")
	f.IntVar(&o.workers, "workers", 0, "seeds to run at once; 0: one a core")
	f.BoolVar(&o.keepGoing, "keep-going", false, "go on after a seed that failed")
	return c
}

// check validates the flags.
func (o *simFlags) check() (*sim.Profile, error) {
	switch {
	case o.seeds == 0:
		return nil, fmt.Errorf("--seeds 0: want at least 1")
	case o.seed+o.seeds-1 < o.seed:
		return nil, fmt.Errorf("--seed %d --seeds %d: the last seed is 2^64-1: begin lower",
			o.seed, o.seeds)
	case o.trace && o.seeds > 1:
		return nil, fmt.Errorf("--trace shows one seed: leave out --seeds %d", o.seeds)
	case o.workers < 0 || o.workers > 1024:
		return nil, fmt.Errorf("--workers %d: want 1 to 1024, or 0 for one a core", o.workers)
	}
	o.workers = cmp.Or(o.workers, runtime.GOMAXPROCS(0))
	return sim.FindProfile(o.profile)
}

func (o *simFlags) run() error {
	p, err := o.check()
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	seeds := sim.Seeds{Profile: p, First: o.seed, N: o.seeds, Workers: o.workers,
		KeepGoing: o.keepGoing, Failures: os.Stdout}
	trace := bufio.NewWriterSize(os.Stdout, 1<<16)
	if o.trace {
		seeds.Trace, seeds.Failures = trace, trace
	} else {
		seeds.Progress = os.Stderr
	}
	r := seeds.Run(ctx)
	if err := trace.Flush(); err != nil {
		return err
	}
	defer r.Print(os.Stdout) // after the file: Ctrl-C may have ended the reader of the output
	if o.jsonPath != "" {
		if err := bench.WriteJSON(o.jsonPath, r); err != nil {
			return fmt.Errorf("--json: %w", err)
		}
	}
	switch {
	case len(r.Failed) > 0:
		return bench.Failed("%d of %d seeds failed", len(r.Failed), r.Seeds)
	case r.Seeds < o.seeds:
		return bench.Failed("interrupted after %d seeds", r.Seeds)
	}
	return nil
}
