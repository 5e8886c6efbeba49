package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"wirepaxos/bench"
	"wirepaxos/bench/netlab"
	"wirepaxos/bench/rig"
	"wirepaxos/cmd/internal/cli"
	"wirepaxos/cmd/internal/usage"
	"wirepaxos/internal/english"
	"wirepaxos/paxos/cluster"
)

// demoFlags are the flags of the demo.
type demoFlags struct {
	rig.Config
	loadFlags
	floor bool
}

const demoText = `Runs three replicas and a client over AF_XDP, on veth pairs in namespaces of
their own, and removes everything at the end. It measures for --duration, prints
the latency histogram, and checks that every learner delivered the same
sequence. The exit status is 0 only if that check passes.

If AF_XDP is unavailable, as without root, the demo falls back to kernel UDP and
then to memory in one process, and says why.` + usage.More +
	`Where there are cores enough, each role has a process and a core. The demo
prints a summary, and with --verbose the full report. Ctrl-C ends the load
early: what was measured is still checked, printed and saved, and the exit
status is 1. If the replicas do not answer at all, the demo ends with an error
and no report.

With --kill-leader-every the process of the replica that leads is killed with -9 every so often
and started again. The report tells for how long no values were delivered each time.
--kill-acceptor-every does so to one acceptor after the other, and each time waits until all of
them vote again. With --hang-disk-every a disk hangs, which costs no more than the death of the
node that waits for it.

--rtt, --link-rate and --path-mtu put every host behind an emulated link, or with --link-node only
one. The client has a host too: its way to the cluster and back adds to the latency.
For example, "--link-rate 20Mbit --link-queue deep --link-node 3" slows only the host of node 3.

--layout says which roles share a process:

  replicas          Each process has all three roles and a host of its own, as
                    in production. The client has its own host too.
  packed            The acceptors and the learner share one process, and the
                    proposer and the client share another. Each acceptor still
                    gets a frame of its own, unless multicast is on.
  proposers-apart   Like packed, but each proposer and the client have a process
                    of their own.
  process-per-role  Each role has a process. On two cores, wake-ups dominate the
                    latency.

demo, "lab up" and the benchmarks pin their loops if there is a core for each. A
log on disk needs one more. They prefer isolated cores (isolcpus), avoid core 0,
use second hyper-threads last, and stay on one NUMA node, in that order of
priority. taskset limits the choice, but if its list has no isolated core, all
isolated cores stay available.

Unpinned threads stay off isolated cores, and so do the other systems of a
comparison. The report says so.`

func newDemo() *cobra.Command {
	o := demoFlags{Config: rig.NewConfig()}
	c := &cobra.Command{
		Use:   "demo",
		Short: "Run a whole cluster on this machine and measure it",
		Long:  demoText,
		Example: `  wirepaxos demo                        # the latency of one value at a time
  wirepaxos demo --outstanding 256      # throughput
  wirepaxos demo --rate 100000 --csv latency.csv
  wirepaxos demo --transport udp
  wirepaxos demo --floor --stages 100   # where the time goes
  wirepaxos demo --kill-leader-every 1s --drop 0.05 --duration 20s
  wirepaxos demo --storage wal --kill-acceptor-every 1s
  wirepaxos demo --rtt 30ms --link-rate 100Mbit --path-mtu 1400`,
		Args: cobra.NoArgs,
		RunE: cli.Interruptible(o.run),
	}
	f := c.Flags()
	o.add(f, &o.Load)
	o.Transport = ""
	f.StringVar((*string)(&o.Transport), "transport", "",
		"afxdp, udp or mem (default: the first of them that works here)")
	addCluster(f, &o.Config)
	addGroups(f, &o.Config)
	addLoops(f, &o.Config)
	addFaults(f, &o.Config)
	addPath(f, &o.Config)
	addStorage(f, &o.Config)
	addInjectedFaults(f, &o.Strikes)
	f.IntVar(&o.Stranger, "stranger", 0,
		"frames/s from a simulated attacker that forges, alters and replays traffic")
	f.BoolVar(&o.floor, "floor", false,
		"first measure the bare round trip of the network, and compare")
	f.UintVar(&o.Stages, "stages", 0,
		"trace one value in this many from role to role, for a latency breakdown; 0: none")
	f.BoolVar(&o.verbose, "verbose", false,
		"print the full report, the log of every process, and why AF_XDP cannot run")
	groupRunFlags(c, "outstanding size rate duration transport storage json verbose")
	return c
}

// addInjectedFaults adds the flags of injected faults.
func addInjectedFaults(f *pflag.FlagSet, s *rig.Strikes) {
	f.DurationVar(&s.KillLeader, "kill-leader-every", 0,
		"kill the leader's process with -9 this long after the cluster has recovered from the "+
			"last time, and start it again")
	f.DurationVar(&s.PauseLeader, "pause-leader-every", 0,
		"stop the leader's process for a while this often (SIGSTOP, SIGCONT)")
	f.DurationVar(&s.KillAll, "kill-all-every", 0,
		"kill all processes but the client's at once with -9, and start them again")
	f.DurationVar(&s.KillAcceptor, "kill-acceptor-every", 0,
		"kill the next acceptor's process with -9 this long after all of them vote again, and "+
			"start it again")
	f.DurationVar(&s.HangDisk, "hang-disk-every", 0,
		"let the disk of the next acceptor or learner hang for half of that time, a second at "+
			"most; needs --storage wal")
}

// check validates the flags before anything is set up.
func (o *demoFlags) check() error {
	if err := o.complete(&o.Load); err != nil {
		return err
	}
	switch {
	case o.floor && o.Layout == rig.LayoutSharedNIC:
		return fmt.Errorf(
			"--floor: processes of --layout %s also talk through memory of the host, "+
				"which is no such port: leave it out", o.Layout)
	case o.Groups > 1 && o.floor:
		return fmt.Errorf(
			"--groups %d: an echo between two loops is no floor under several groups: "+
				"leave --floor out", o.Groups)
	}
	return nil
}

func (o *demoFlags) run(ctx context.Context) error {
	if err := o.check(); err != nil {
		return err
	}
	if o.progress {
		o.Output = o.updates()
	}
	defer o.line.end()
	lab := rig.NoLab()
	if o.verbose {
		o.Verbose = os.Stderr
		if lab != nil {
			fmt.Fprintln(os.Stderr, netlab.Details(lab))
		}
	}
	switch {
	case lab == nil:
	case o.NeedsLab() != "":
		return fmt.Errorf("%s: only a lab has a switch: %w", o.NeedsLab(), lab)
	case o.Transport == cluster.TransportAFXDP:
		return noAFXDP(lab, "--transport udp and --transport mem do")
	}
	for steps := o.steps(); ; steps = steps[1:] {
		o.Transport = steps[0].transport
		begun, err := o.over(ctx)
		if err == nil || begun || ctx.Err() != nil || len(steps) == 1 {
			return err
		}
		why, _, _ := strings.Cut(err.Error(), "\n")
		fmt.Printf("No %s here (%s): %s instead.\n", steps[0].name, why, steps[1].name)
	}
}

// step is a transport that the demo tries.
type step struct {
	transport cluster.Transport
	name      string
}

// steps are the transports that the demo tries in turn.
func (o *demoFlags) steps() []step {
	all := []step{{cluster.TransportAFXDP, "AF_XDP"}, {cluster.TransportUDP, "kernel UDP"},
		{cluster.TransportMem, "memory"}}
	switch {
	case o.flags.Changed("transport"):
		return []step{{transport: o.Transport}}
	case o.Layout == rig.LayoutSharedNIC: // needs a NIC's queues
		return all[:1]
	case o.Strikes.Any(), o.NeedsLab() != "": // needs processes or a switch
		return all[:2]
	}
	return all
}

// over runs the demo over o.Transport. begun reports that a fallback to another transport would not
// help, as when every process has started.
func (o *demoFlags) over(ctx context.Context) (begun bool, err error) {
	p, err := o.Plan()
	if err != nil {
		return true, flagged(err)
	}
	var floor *rig.EchoResult
	if o.floor {
		const echoTime = 1500 * time.Millisecond // enough rounds for a median
		fmt.Printf("First an echo of such frames, for %v.\n", echoTime)
		floor, err = p.Echo(ctx, echoTime, o.Load.Clients*o.Load.Outstanding)
		if err != nil {
			return false, err
		}
	}
	if o.Transport == cluster.TransportMem { // this process runs the cluster
		if err := setNice(o.Nice, o.flags); err != nil {
			return true, err
		}
	}
	r, err := p.Measure(ctx, func(ctx context.Context, c *rig.Cluster) error {
		begun = true
		o.announce(p)
		ports, err := c.Ports()
		if err != nil {
			return err
		}
		if o.verbose {
			fmt.Println("  " + strings.Join(ports, "\n  "))
		}
		return c.StrikeAll(ctx, func(e *bench.Failover) { fmt.Fprintln(o.updates(), e) })
	})
	if r != nil && floor != nil {
		floor.Under(r, p)
	}
	if err := o.finish(r, err); err != nil {
		return begun, err
	}
	fmt.Println("\n" + asCalled(o.next()))
	return true, nil
}

// asCalled gives the commands in some advice the path by which this program was started.
func asCalled(advice string) string {
	return strings.ReplaceAll(advice, "`wirepaxos ", "`"+cluster.Quote(os.Args[0])+" ")
}

// announce prints the cluster and the load.
func (o *demoFlags) announce(p *rig.Plan) {
	if o.Groups > 1 {
		fmt.Printf("%d groups, each with ", o.Groups)
	}
	printLayout(p, o.verbose)
	length := o.Load.Duration.String()
	if o.Load.Duration == 0 {
		length = fmt.Sprintf("%d values", o.Load.Values)
	}
	fmt.Printf("%v, for %s after %v to warm up.\n", o.Load, length, o.Load.Warmup)
}

// printLayout prints the roles, and in detail also which of them run in which process.
func printLayout(p *rig.Plan, inDetail bool) {
	c := &p.Config
	roles := english.Count(c.Acceptors, "replica")
	if p.Layout != rig.LayoutReplicas || max(c.Proposers, c.Learners) > c.Acceptors {
		roles = fmt.Sprintf("%s, %s and %s in layout %s", english.Count(c.Acceptors, "acceptor"),
			english.Count(c.Proposers, "proposer"), english.Count(c.Learners, "learner"), p.Layout)
	}
	fmt.Printf("%s over %s (%s).\n", roles, c.Transport, p.Where())
	if inDetail {
		fmt.Printf("  %v\n", p)
	}
	if links := c.Links(); links != "" {
		fmt.Println(links)
	}
}

// noAFXDP returns the error for --transport afxdp where that is unavailable. lab is the cause.
func noAFXDP(lab error, others string) error {
	return fmt.Errorf("--transport afxdp: %w; %s without", lab, others)
}

// next is one line on what to try next.
func (o *demoFlags) next() string {
	switch {
	case o.Storage == cluster.StorageWAL && o.StateDir != "":
		return fmt.Sprintf("Next: `wirepaxos log inspect %s` shows what the acceptors kept.",
			cluster.Quote(o.StateDir))
	case o.Transport != cluster.TransportAFXDP && os.Geteuid() != 0:
		return "Next: as root, `wirepaxos demo` runs it over AF_XDP."
	case o.Transport != cluster.TransportAFXDP && !o.flags.Changed("transport"):
		return "Next: `wirepaxos demo --verbose` shows why AF_XDP cannot run, `wirepaxos doctor` " +
			"what else it needs."
	case o.Transport != cluster.TransportAFXDP:
		return "Next: `wirepaxos demo --transport afxdp` with the same flags, to compare."
	case o.Strikes.KillLeader != 0:
		return "Next: `wirepaxos bench failover` for a histogram of what a leader's death costs."
	case !o.verbose:
		return "Next: --verbose for details, -o 256 for throughput, --help for faults."
	case o.Drop == 0:
		return "Next: `wirepaxos demo --outstanding 256` for throughput, `--layout packed` for " +
			"two loops in place of four, `--transport udp` to compare, `--drop 0.05 --dup 0.05` " +
			"for a bad network."
	}
	return "Next: `wirepaxos demo --layout process-per-role --acceptors 5 --learners 3`, every " +
		"role a process of its own."
}
