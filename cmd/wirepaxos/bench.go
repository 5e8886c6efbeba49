package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"wirepaxos/bench"
	"wirepaxos/bench/rig"
	"wirepaxos/bench/scenario"
	"wirepaxos/cmd/internal/cli"
	"wirepaxos/cmd/internal/usage"
	"wirepaxos/paxos/cluster"
)

func newBench() *cobra.Command {
	c := &cobra.Command{
		Use:   "bench",
		Short: "Measure a cluster on this machine, or on others by ssh",
		Long: `These commands measure latency and throughput, and draw the results. "hosts" and
"floor" are for real NICs. The other measurements build a cluster on this
machine and remove it again. They need root for AF_XDP.`,
		Example: `  wirepaxos bench hosts a,b --interface eth1
  wirepaxos bench paper
  wirepaxos bench latency --out results && wirepaxos bench report results`,
	}
	c.AddCommand(newBenchAll(), newBenchFailover(), newBenchEcho(), newBenchFloor(),
		newBenchPeers(), newBenchLinks(), newBenchReport(), newBenchCompare(), newEchoEnd(),
		newBenchCore(), newBenchPaper(), newNeighbour(), newBenchHosts(), newHostsAgent(),
		newBenchDemo(), newServiceEnd())
	scenarios := []string{"all", "core", "demo", "echo", "failover"}
	for _, s := range scenario.All() {
		if s.Short != "" { // the others have a command with its own flags
			c.AddCommand(newScenario(s))
			scenarios = append(scenarios, s.Name)
		}
	}
	usage.Group(c, "Real machines", "hosts", "floor")
	usage.Group(c, "Comparisons with other systems", "paper", "peers", "links")
	usage.Group(c, "Results", "report", "compare")
	usage.Group(c, "Scenarios", scenarios...)
	return c
}

const benchMethod = `

Every run starts, checks and removes its own cluster, and prints one line. The
runs of all points are interleaved, A B C A B C, so that noise affects all
alike. The final table has the median, minimum and maximum of each point. Points
that need AF_XDP are skipped if it is unavailable. Ctrl-C keeps the runs that
have ended. Exit status 1: it was interrupted, or a run failed, or lost,
duplicated or reordered a value.`

// scenarioFlags are the common flags of a scenario.
const scenarioFlags = "only rows quick points transport out json"

// addScenario adds the flags that scenarios share.
func addScenario(f *pflag.FlagSet, o *scenario.Options, list ...*scenario.Scenario) {
	f.BoolVar(&o.Quick, "quick", false,
		"a smoke test with fewer and shorter runs; do not quote its figures")
	f.IntVar(&o.Rounds, "rounds", 0, "runs of each point, in turn with those of the others "+
		"(default 5, or what the scenario says; quick: 2)")
	f.DurationVar(&o.Duration, "duration", 0, "how long a run measures (default 1s; quick: 300ms)")
	f.StringVar(&o.Points, "points", "", "only the points whose name has a match of this regular "+
		"expression: afxdp-.*-c1$")
	addFiles(f, &o.JSON, &o.Out)
	o.CommandFor = func(name string) string { return commandFor(f, name) }
	o.Command, o.Output = commandLine(), os.Stdout
	if slices.ContainsFunc(list, (*scenario.Scenario).HasLogs) {
		f.StringVar(&o.StateDir, "state-dir", "",
			"directory on the disk for logs, which are removed again (default: the temporary one)")
	}
	if slices.ContainsFunc(list, (*scenario.Scenario).HasRows) {
		f.StringSliceVar(&o.Rows, "rows", nil, "only these rows of the store, with commas: "+
			strings.Join(scenario.StoreRows, ", "))
		f.IntVar(&o.Keys, "keys", 0, "size of the store's rows keys, delete, checkpoints, large, "+
			"space and commands (default 50000; quick: 5000)")
		f.Uint64Var(&o.Seed, "seed", 0,
			"draws the arguments of the store's row commands (default: a new one)")
	}
	if !slices.ContainsFunc(list, (*scenario.Scenario).HasClusters) {
		return
	}
	f.DurationVar(&o.Warmup, "warmup", 0, "how long a run goes on before it measures (default "+
		"300ms; quick: 100ms)")
	f.StringSliceVar(&o.Transports, "transport", nil, "transports to measure, with commas: afxdp, "+
		"udp, mem (default: what the scenario is about)")
	f.StringVar(&o.Link, "link", "ethernet", "link layer under AF_XDP: ethernet or udp4")
	addIdle(f, &o.Idle)
	if slices.ContainsFunc(list, (*scenario.Scenario).HasLayout) {
		o.Layout = rig.LayoutPacked
		addLayout(f, &o.Layout)
	}
}

// addFiles adds the flags for output files.
func addFiles(f *pflag.FlagSet, json, out *string) {
	f.StringVar(json, "json", "", "write the result to this file, as one JSON object")
	f.StringVar(out, "out", "", "write into this directory: suite.json, and for each point its "+
		"latencies as .hgrm and .csv")
}

// commandLine returns this command as a shell takes it.
func commandLine() string {
	line := "wirepaxos"
	for _, word := range os.Args[1:] {
		line += " " + cluster.Quote(word)
	}
	return line
}

// commandFor returns the command line that runs one scenario with the given flags.
func commandFor(f *pflag.FlagSet, name string) string {
	w := []string{"wirepaxos", "bench", name}
	f.Visit(func(f *pflag.Flag) {
		switch {
		case f.Name == "json" || f.Name == "out" || f.Name == "only":
		case (f.Name == "rows" || f.Name == "keys" || f.Name == "seed") && name != "store":
		case f.Value.Type() == "bool":
			w = append(w, "--"+f.Name)
		default:
			w = append(w, "--"+f.Name, cluster.Quote(strings.Trim(f.Value.String(), "[]")))
		}
	})
	return strings.Join(w, " ")
}

// newScenario is the command of one scenario.
func newScenario(s *scenario.Scenario) *cobra.Command {
	o := scenario.Options{}
	summary, details, _ := strings.Cut(s.Long, "\n\n")
	var c *cobra.Command
	c = &cobra.Command{
		Use: s.Name, Short: s.Short, Example: s.Example,
		Long: summary + usage.More + details + benchMethod,
		Args: cobra.NoArgs,
		RunE: cli.Interruptible(func(ctx context.Context) error {
			return runScenarios(ctx, c.Flags(), o, []*scenario.Scenario{s})
		}),
	}
	addScenario(c.Flags(), &o, s)
	groupRunFlags(c, scenarioFlags)
	return c
}

func runScenarios(ctx context.Context, f *pflag.FlagSet, o scenario.Options,
	list []*scenario.Scenario) error {
	if err := checkZeros(f, &o); err != nil {
		return err
	}
	return flaggedRun(scenario.Run(ctx, o, list))
}

// checkZeros rejects an explicit 0, which scenarios would read as the default.
func checkZeros(f *pflag.FlagSet, o *scenario.Options) error {
	switch {
	case f.Changed("rounds") && o.Rounds == 0:
		return errors.New("--rounds 0: want 1 to 1000")
	case f.Changed("duration") && o.Duration == 0:
		return errors.New("--duration 0s: want a positive time")
	case f.Changed("keys") && o.Keys == 0:
		return errors.New("--keys 0: want 100 or more")
	}
	return nil
}

// flaggedRun prefixes "--" to set-up errors, which begin with a flag's name.
func flaggedRun(err error) error {
	var f bench.Failure
	if err == nil || errors.As(err, &f) || strings.HasPrefix(err.Error(), "--") {
		return err
	}
	return flagged(err)
}

func newBenchAll() *cobra.Command {
	o := scenario.Options{}
	var only []string
	list := scenario.All()
	var names, lines []string
	for _, s := range list {
		names = append(names, s.Name)
		lines = append(lines, fmt.Sprintf("  %-10s %s", s.Name, s.Title))
	}
	var c *cobra.Command
	c = &cobra.Command{
		Use:   "all",
		Short: "Run all scenarios and write one result",
		Long: `Runs all scenarios. That takes about forty minutes on two CPUs, or six with
--quick. The output files are updated after each scenario. "wirepaxos bench
--help" lists the scenarios.` + usage.More + strings.Join(lines, "\n") + benchMethod,
		Example: "  wirepaxos bench all --quick --out quick\n" +
			"  wirepaxos bench all --out results && wirepaxos bench report results\n" +
			"  wirepaxos bench all --only latency,peak --transport afxdp,udp",
		Args: cobra.NoArgs,
		RunE: cli.Interruptible(func(ctx context.Context) error {
			for _, name := range only {
				if !slices.Contains(names, name) {
					return fmt.Errorf("--only %s does not exist: %s", name,
						strings.Join(names, ", "))
				}
			}
			return runScenarios(ctx, c.Flags(), o, slices.DeleteFunc(list,
				func(s *scenario.Scenario) bool {
					return only != nil && !slices.Contains(only, s.Name)
				}))
		}),
	}
	addScenario(c.Flags(), &o, list...)
	c.Flags().StringSliceVar(&only, "only", nil, "only these scenarios, with commas")
	groupRunFlags(c, scenarioFlags)
	return c
}

// newNeighbour is the process that keeps a core busy.
func newNeighbour() *cobra.Command {
	return &cobra.Command{
		Use:    "neighbour CORE",
		Short:  "Be busy on a core; bench neighbours starts it",
		Hidden: true,
		Args:   cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			core, err := strconv.Atoi(args[0])
			if err != nil {
				return fmt.Errorf("%q is no core: want a number", args[0])
			}
			return scenario.RunNeighbour(core)
		},
	}
}
