package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"wirepaxos/bench"
	"wirepaxos/bench/hosts"
	"wirepaxos/cmd/internal/cli"
	"wirepaxos/cmd/internal/usage"
	"wirepaxos/internal/sys"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
)

const hostsText = `Measures latency against throughput on two or more machines that this one
reaches by ssh, and draws the report. The first host runs the leader, and the
last the client. With two hosts, the followers share the client's loop.

The hosts need Linux 5.10 or later, and a NIC that reaches those of the other
hosts. ssh must log in without a question, as root or as a user whom "sudo -n"
allows. Nothing is installed: this program is copied to a temporary directory.
The command tunes the NICs, and restores them at the end.` + usage.More +
	`A host is [USER@]HOST[:PORT], or an alias of ssh. The command runs only on Linux:
from a Mac, copy it to the last host, and run it there after "ssh -A".
Without CGO_ENABLED=0, Go on Linux may link the program dynamically. The command
says so, since such a program starts only on hosts with a matching C library.

Up to five hosts run three replicas, seven run five, and more run seven, unless
--replicas says otherwise. Followers share a loop if hosts are short, and a host
that is left over runs a learner. Six hosts without --replicas run three
acceptors, a proposer, a learner and the client, as Kernel Paxos did.

It checks all hosts first, and lets them exchange packets on the NICs. If raw
frames are dropped, as in clouds, AF_XDP takes the link udp4. It says what it
will change. Then it tunes the NICs, keeps the cores out of deep sleep, pins a
loop on each host, and sweeps these set-ups in turn, in several rounds:

  afxdp       AF_XDP with interrupts
  udp         the kernel's UDP, if it is routed over the NICs and passes
  floor       the same bytes with no protocol: see "bench floor"
  busy-poll   AF_XDP with busy polling, and the same for udp and floor if they
              are chosen; each only if all nodes report that it works

By default a sweep is a closed loop, which doubles the clients until the cluster
is saturated. --sweep rate is an open loop. It doubles the offered rate, and then
bisects for the highest one whose 99th percentile stays within --p99. After some
minutes the run ends with a table, and the flags of the fastest set-up.

--kills runs one open loop for each set-up instead. It kills the leader with -9,
starts it again and lets it lead again, that many times. The report plots the
pauses. The leader timeout is then that of a real cluster, unless you name one.

A sweep begins when every node answers, and a step that a node misses is left
out of the figures. Ctrl-C and a failure keep the finished steps in the result,
except those of a sweep whose client was lost. A set-up also fails if one of its
nodes never answers. The result calls a set-up that failed or was cut short
"incomplete", and does not rank it.

Each host ends its processes, restores its NIC and removes its files when its
connection ends or is silent for 15 s, also if this command is killed.

Exit status: 1 if it was interrupted, or a host or a set-up failed; 2 if the
hosts were not ready, and so nothing was changed.`

// defaultHostsRate is the first rate of an open loop, and the rate under which leaders are killed.
const defaultHostsRate = 10_000

// defaultHostsOut is the directory of the results. A number is added if it exists.
const defaultHostsOut = "measured"

func newBenchHosts() *cobra.Command {
	config := hosts.NewConfig()
	var ssh, out, sweep string
	c := &cobra.Command{
		Use:   "hosts A,B[,C...] --interface NIC [flags]",
		Short: "Measure AF_XDP, UDP and the baseline on real machines, over ssh",
		Long:  hostsText,
		Example: `  wirepaxos bench hosts a,b --interface eth1
  wirepaxos bench hosts a,b -i eth1 --sweep rate --p99 100us --sizes 64,1024
  wirepaxos bench hosts a,b,c,d -i eth1 --kills 5
  wirepaxos bench hosts a,b,c,d,e,f -i eth1 --batch off   # as Kernel Paxos`,
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			config.Hosts, config.SSH = strings.Split(args[0], ","), strings.Fields(ssh)
			if err := completeHostsLoad(c.Flags(), &config, sweep); err != nil {
				return err
			}
			config.KeepLink = c.Flags().Changed("link")
			return cli.Interruptible(func(ctx context.Context) error {
				return runHosts(ctx, config, out)
			})(c, args)
		},
	}
	f := c.Flags()
	f.StringSliceVarP(&config.Interfaces, "interface", "i", nil,
		"the NIC to measure: one name for all hosts, or one for each, with commas")
	f.IntSliceVar(&config.Cores, "core", nil, "core of the loops: one for all hosts, or one for "+
		"each; -1: none (default: the best of each host)")
	f.IntVar(&config.Queues, "queues", 0,
		"queues of each NIC during the run; ena needs fewer for native XDP (default: unchanged)")
	f.StringVar(&ssh, "ssh", "ssh", `command that logs in, with its options: "ssh -F FILE"`)
	f.StringVar(&config.Program, "program", "",
		"build of this release for the hosts' architecture (default: this program)")
	f.BoolVar(&config.Force, "force", false,
		"also tune an interface that carries the ssh connection or the default route")
	usage.OnlyFromCommandLine(c, "force")
	f.BoolVar(&config.DryRun, "dry-run", false, "check the hosts and say what would change")
	f.StringVar(&out, "out", "", "directory for suite.json, the histograms and the report "+
		`(default: "`+defaultHostsOut+`", with a number if that exists)`)
	f.StringVar(&sweep, "sweep", "", "clients: a closed loop; rate: an open one (default: rate "+
		"with --rate or --p99, else clients)")
	addHostsLoad(c, &config)
	groupRunFlags(c, "interface dry-run out sweep setups size storage link ssh force")
	return c
}

// addHostsLoad adds the flags that say what is measured.
func addHostsLoad(c *cobra.Command, config *hosts.Config) {
	f, cl := c.Flags(), &config.Cluster
	f.StringSliceVar(&config.Setups, "setups", config.Setups, "set-ups to measure, with commas")
	f.IntVar(&config.Rounds, "rounds", config.Rounds, "sweeps of each set-up")
	f.IntSliceVar(&config.Steps, "steps", nil,
		"numbers of clients, or rates: 1,4,16 (default: they double until saturation)")
	addSizesAndLimit(f, &config.Sizes, &config.P99)
	f.Float64Var(&cl.Load.Rate, "rate", 0, fmt.Sprintf("values/s of an open loop; with --sweep "+
		"rate or --p99, of its first step (default: %d)", defaultHostsRate))
	f.StringVar(&cl.Load.Arrivals, "arrivals", cl.Load.Arrivals,
		"when the values of an open loop are due: poisson or constant")
	f.IntVarP(&cl.Load.Clients, "clients", "n", cl.Load.Clients, "client sessions of the first step")
	f.IntVar(&config.Kills, "kills", 0, "kill the leader so often under an open loop, and plot the "+
		"pauses")
	f.IntVar(&config.Replicas, "replicas", 0, "3 to 7 (default: as many as the hosts suit)")
	f.StringArrayVar(&config.Settings, "set", nil,
		"`KEY=VALUE` of a setting of the cluster file, such as window=4096; repeat it")
	f.IntVar(&cl.MTU, "mtu", 0, "bytes of the longest packet (default: the NICs' MTU)")
	f.DurationVar(&cl.Load.Duration, "duration", cl.Load.Duration, "how long a step measures")
	f.DurationVar(&cl.Load.Warmup, "warmup", cl.Load.Warmup, "how long a step runs before that")
	f.DurationVar(&cl.Load.Ready, "ready", cl.Load.Ready,
		"how long to wait for a host or a node that does not answer")
	f.IntVarP(&cl.Load.Size, "size", "v", cl.Load.Size, "bytes of a value")
	f.IntVarP(&cl.Load.Outstanding, "outstanding", "o", cl.Load.Outstanding,
		"values in flight per client; in an open loop a limit, 1024 by default")
	f.StringVar((*string)(&cl.Storage), "storage", string(cl.Storage),
		"where acceptors keep their promises: memory, or wal: a log on disk")
	f.StringVar(&cl.StateDir, "state-dir", cl.StateDir,
		"directory on the hosts for the logs of --storage wal, which are removed again")
	f.DurationVar(&cl.LeaderTimeout, "leader-timeout", cl.LeaderTimeout,
		fmt.Sprintf("election timeout; with --kills the default is %v, as in a cluster file",
			cluster.New().Timing.LeaderTimeout))
	f.UintVar(&cl.Stages, "stages", 0,
		"time one value in this many at each role, and show where the time went")
	addFrames(f, cl)
	f.Lookup("link").Usage += "; unless it is given, udp4 where raw frames are dropped"
	addIdle(f, (*string)(&cl.Idle))
}

// completeHostsLoad chooses between the closed and the open loop, and sets the defaults of that.
func completeHostsLoad(f *pflag.FlagSet, config *hosts.Config, sweep string) error {
	given, l := f.Changed, &config.Cluster.Load
	isOpen := given("rate") || given("p99") || given("arrivals") || config.Kills != 0
	switch {
	case sweep != "" && sweep != "clients" && sweep != "rate":
		return fmt.Errorf("--sweep %s: want clients or rate", sweep)
	case config.Kills != 0 && (sweep != "" || given("p99")):
		return errors.New("--kills runs one open loop at --rate: leave --sweep and --p99 out")
	case sweep == "clients" && isOpen:
		return errors.New("--sweep clients is a closed loop, without --rate, --p99 or " +
			"--arrivals: use --sweep rate")
	case !isOpen && sweep != "rate":
		return nil
	case given("rate") && l.Rate < 1:
		return fmt.Errorf("--rate %g: want at least 1", l.Rate)
	}
	l.Rate = cmp.Or(l.Rate, defaultHostsRate)
	if !given("outstanding") {
		l.Outstanding = paxos.SessionSpan
	}
	isOneRate := given("rate") && sweep == "" && !given("p99") && !given("steps")
	switch {
	case config.Kills != 0 && !given("leader-timeout"):
		config.Cluster.LeaderTimeout = cluster.New().Timing.LeaderTimeout
	case config.Kills != 0:
	case isOneRate:
		config.Steps = []int{int(l.Rate)}
	default:
		config.P99 = limitOf(f, config.P99)
	}
	return nil
}

func runHosts(ctx context.Context, config hosts.Config, out string) error {
	out, err := chooseHostsOut(out)
	if err != nil {
		return err
	}
	config.Command = commandLine()
	config.Output, config.Progress = os.Stdout, os.Stdout
	if sys.IsTerminal(os.Stdout) {
		line := &progressLine{}
		config.Output, config.Progress = line.above(), line
	}
	result, err := hosts.Run(ctx, config)
	if result == nil {
		return err
	}
	saved := result.WriteFiles(out)
	printHosts(os.Stdout, result)
	if saved == nil {
		fmt.Println()
		saved = writeReport([]string{filepath.Join(out, "suite.json")}, "")
	}
	return errors.Join(err, saved)
}

// chooseHostsOut returns the directory for the results. It checks that the directory can be
// written and has no result, so that no measurement is in vain or lost.
func chooseHostsOut(out string) (string, error) {
	for n := 1; out == ""; n++ {
		name := defaultHostsOut
		if n > 1 {
			name += fmt.Sprint("-", n)
		}
		if _, err := os.Lstat(name); err != nil {
			out = name
		}
	}
	file := filepath.Clean(out) // in its place, if it does not exist yet
	if _, err := os.Stat(out); err == nil {
		file = filepath.Join(out, "suite.json")
	}
	if _, err := os.Stat(filepath.Join(out, "suite.json")); err == nil {
		return "", fmt.Errorf("--out %s has a result already: name another directory", out)
	}
	if err := bench.CheckFile(file); err != nil {
		return "", fmt.Errorf("--out %s: %w", out, err)
	}
	return out, nil
}

// printHosts prints the table of the set-ups, the notes, and how to run the best.
func printHosts(w io.Writer, r *hosts.Result) {
	sc := &r.Suite.Scenarios[0]
	fmt.Fprint(w, "\n", sc.OverviewText(), sc.BreakdownText())
	fmt.Fprintln(w)
	for _, note := range sc.Notes { // those from the start have left the screen
		fmt.Fprintln(w, "* "+note)
	}
	if r.Recipes != nil {
		fmt.Fprintln(w)
	}
	for _, recipe := range r.Recipes {
		if recipe.Why != "" {
			fmt.Fprintf(w, "%s has %s.\n", recipe.Setup, recipe.Why)
		}
		fmt.Fprintf(w, "To run %s yourself, install wirepaxos on the hosts, and use --peers or a "+
			"cluster file:\n  %s\n", recipe.Setup, strings.Join(recipe.Commands, "\n  "))
	}
}

// newHostsAgent is the remote end of bench hosts.
func newHostsAgent() *cobra.Command {
	var clean bool
	c := &cobra.Command{
		Use:    hosts.AgentCommand + " SESSION",
		Short:  "Serve bench hosts on this machine; bench hosts starts it",
		Hidden: true,
		Args:   cobra.MaximumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			return cli.Interruptible(func(ctx context.Context) error {
				if clean {
					return hosts.Clean()
				}
				return hosts.Serve(ctx, strings.Join(args, ""))
			})(c, args)
		},
	}
	c.Flags().BoolVar(&clean, "clean", false, "only clean up after an agent that was killed")
	usage.OnlyFromCommandLine(c, "clean")
	return c
}
