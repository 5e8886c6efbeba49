package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"wirepaxos/bench"
	"wirepaxos/bench/hosts"
	"wirepaxos/cmd/internal/cli"
	"wirepaxos/cmd/internal/usage"
	"wirepaxos/internal/sys"
)

const hostsText = `Measures latency against throughput on machines that this one reaches by ssh,
and draws the report. Four hosts run three replicas and a client. Six run three
acceptors, a proposer, a learner and a client, in that order.

The hosts need Linux 5.10 or later, and a NIC that reaches those of the other
hosts. ssh must log in without a question, as root or as a user whom "sudo -n"
allows. Nothing is installed: this program is copied to a temporary directory.
The command tunes the NICs, and restores them at the end.` + usage.More +
	`A host is [USER@]HOST[:PORT], or an alias of ssh. The command runs only on Linux:
from a Mac, copy it to the last host, and run it there after "ssh -A".
Without CGO_ENABLED=0, Go on Linux may link the program dynamically. The command
says so, since such a program starts only on hosts with a matching C library.

It checks all hosts first, and lets them exchange packets on the NICs. If raw
frames are dropped, as in clouds, AF_XDP takes the link udp4. It says what it
will change. Then it tunes the NICs, keeps the cores out of deep sleep, pins a
loop on each host, and sweeps these set-ups in turn, in several rounds:

  afxdp       AF_XDP with interrupts
  busy-poll   AF_XDP with busy polling, if all nodes report that it works
  udp         the kernel's UDP, if it is routed over the NICs and passes
  floor       the same bytes with no protocol: see "bench floor"

A sweep doubles the clients until the cluster is saturated. The run takes some
minutes. It ends with a table, the figures of Kernel Paxos, and the flags of the
set-up with the lowest latency.

A sweep begins when every node answers, and a step that a node misses is left
out of the figures. Ctrl-C and a failure keep the finished steps in the result,
except those of a sweep whose client was lost. A set-up also fails if one of its
nodes never answers. The result calls a set-up that failed or was cut short
"incomplete", and does not rank it.

Each host ends its processes, restores its NIC and removes its files when its
connection ends or is silent for 15 s, also if this command is killed.

Exit status: 1 if it was interrupted, or a host or a set-up failed; 2 if the
hosts were not ready, and so nothing was changed.`

// defaultHostsOut is the directory of the results. A number is added if it exists.
const defaultHostsOut = "measured"

func newBenchHosts() *cobra.Command {
	config := hosts.NewConfig()
	var ssh, out string
	var core int
	c := &cobra.Command{
		Use:   "hosts A,B,C,D --interface NIC [flags]",
		Short: "Measure AF_XDP, UDP and the baseline on real machines, over ssh",
		Long:  hostsText,
		Example: `  wirepaxos bench hosts a,b,c,d --interface eth1
  wirepaxos bench hosts a,b,c,d --interface eth1 --dry-run
  wirepaxos bench hosts a,b,c,d,e,f -i eth1 --batch off   # as Kernel Paxos
  wirepaxos bench hosts a,b,c,d -i eth1 --size 1024 --storage wal`,
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			config.Hosts, config.SSH = strings.Split(args[0], ","), strings.Fields(ssh)
			if c.Flags().Changed("core") {
				config.Core = &core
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
	f.IntVar(&core, "core", 0, "core of each host's loop; -1: none (default: the best of each host)")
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
	addHostsLoad(c, &config)
	groupRunFlags(c, "interface dry-run out setups size storage link ssh program force")
	return c
}

// addHostsLoad adds the flags that say what is measured.
func addHostsLoad(c *cobra.Command, config *hosts.Config) {
	f, cl := c.Flags(), &config.Cluster
	f.StringSliceVar(&config.Setups, "setups", config.Setups, "set-ups to measure, with commas")
	f.IntVar(&config.Rounds, "rounds", config.Rounds, "sweeps of each set-up")
	f.IntSliceVar(&config.Steps, "steps", nil,
		"numbers of clients: 1,4,16 (default: they double until saturation)")
	f.DurationVar(&cl.Load.Duration, "duration", cl.Load.Duration, "how long a step measures")
	f.DurationVar(&cl.Load.Warmup, "warmup", cl.Load.Warmup, "how long a step runs before that")
	f.DurationVar(&cl.Load.Ready, "ready", cl.Load.Ready,
		"how long to wait for a host or a node that does not answer")
	f.IntVarP(&cl.Load.Size, "size", "v", cl.Load.Size, "bytes of a value")
	f.IntVarP(&cl.Load.Outstanding, "outstanding", "o", cl.Load.Outstanding,
		"values in flight per client")
	f.StringVar((*string)(&cl.Storage), "storage", string(cl.Storage),
		"where acceptors keep their promises: memory, or wal: a log on disk")
	f.StringVar(&cl.StateDir, "state-dir", cl.StateDir,
		"directory on the hosts for the logs of --storage wal, which are removed again")
	f.DurationVar(&cl.LeaderTimeout, "leader-timeout", cl.LeaderTimeout, "election timeout")
	f.UintVar(&cl.Stages, "stages", 0,
		"time one value in this many at each role, and show where the time went")
	addFrames(f, cl)
	f.Lookup("link").Usage += "; unless it is given, udp4 where raw frames are dropped"
	addIdle(f, (*string)(&cl.Idle))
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
	saved := result.Suite.WriteFiles(out)
	if saved == nil {
		fmt.Println()
		saved = writeReport([]string{filepath.Join(out, "suite.json")}, "")
	}
	printHosts(os.Stdout, result)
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
	if r.Recipe != nil {
		fmt.Fprintf(w, "\nTo run %s yourself, install wirepaxos on the hosts, and use --peers or a "+
			"cluster file:\n  %s\n", sc.Fastest(), strings.Join(r.Recipe, "\n  "))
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
