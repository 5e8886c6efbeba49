package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"wirepaxos/bench/rig"
	"wirepaxos/bench/scenario"
	"wirepaxos/cmd/internal/cli"
	"wirepaxos/cmd/internal/usage"
	"wirepaxos/paxos/cluster"
)

const clientText = `A client submits values to the leader, and measures the time until a learner has
delivered each. --clients sessions have --outstanding values each in flight, and
--rate makes that an open loop. --sweep doubles the load until the cluster is
saturated. The run ends with values/s and a latency histogram, and "wirepaxos
bench report" plots its --json file.

Give the client the same cluster file or --peers as the nodes, and --experiment,
--transport and --batch if they have them.` + usage.More +
	`An unanswered value is sent again, and is still delivered only once. The client
shows its progress each second, and ends with a summary. --verbose prints the
full report.

A cluster that runs an application, such as paxoskv, ignores these values. Do
not load an upgraded one whose library level is still 0 (upgrading.md): it may
mistake some values for commands.

At the end the client waits two seconds for the last answers. A value that has
none by then, or was due and never sent, counts with its age at that time. If
values are unanswered, the run has ended in an outage: the JSON has "outage",
and the exit status is 1. Ctrl-C ends a run at once; then a value that has
waited for a second shows an outage. SIGHUP has the same effect, except under
nohup.

In a sweep, --hgrm a.hgrm writes a file for each step: a-16-clients.hgrm.
bench-reference.md explains --rate, --sweep and the figures of each node.

With --session-file the sessions outlive the run. The next run with the same
file resumes them, even if this one was killed, and locks out any other client
that still uses them.

With --peers the client learns the cluster from a majority of the replicas. Each
client that runs needs an --id of its own, from 1 to 9. Client 4 is node 54 in
the status and for "wirepaxos key client", so no replica ever has its id. Over
UDP it needs a --key. That command derives one, which has far fewer rights than
the cluster's key (cluster-files.md).

--id 6,4,5 runs nodes 4 and 5 on the same loop as client 6, if the cluster file
gives them the same address.

If the cluster file has several groups, the client loads all of them with the
same load each. --group loads one alone. Each group has a session file of its
own: its name ends in -g and the group.

--via relay measures what programs get that submit through "wirepaxos relay",
with a connection for each value in flight. It needs no cluster file.`

func newClient() *cobra.Command {
	var o nodeFlags
	var l loadFlags
	c := rig.ClientConfig{Load: rig.NewLoad()}
	var check bool
	var via string
	command := &cobra.Command{
		Use:   "client --id N|--via relay [flags]",
		Short: "Load a cluster and measure: values/s and a latency histogram",
		Long:  clientText,
		Example: `  # Latency against throughput over AF_XDP, as node 6 of cluster.toml.
  wirepaxos client --id 6 --sweep clients --json curve.json \
      -i eth1 --queue 0 --core 2 --busy-poll prefer --experiment

  wirepaxos client --peers MAC1,MAC2,MAC3 --id 1 -i eth1 --experiment
  wirepaxos client --id 6 --outstanding 64 --duration 10s --json result.json
  wirepaxos client --id 6 --rate 200000 --duration 30s --csv latency.csv
  wirepaxos client --via 127.0.0.1:6380 --clients 50`,
		Args: cobra.NoArgs,
		RunE: func(command *cobra.Command, args []string) (err error) {
			c.Sweep, err = l.completeSweep(&c.Load)
			if err != nil {
				return err
			}
			if !l.verbose && !c.Linger && c.Sweep == nil {
				fmt.Printf("%v.\n", c.Load)
			}
			if via != "" {
				return cli.Interruptible(func(ctx context.Context) error {
					return l.finish(scenario.ViaRelay(ctx, via, &c.Load))
				})(command, args)
			}
			return runClient(&o, &l, &c, check)
		},
	}
	f := command.Flags()
	f.StringVar(&via, "via", "",
		"address of a \"wirepaxos relay\" to load; relay: its default address")
	o.add(command)
	f.Lookup("join").Hidden = true // a client neither joins nor bootstraps
	f.Lookup("bootstrap").Hidden = true
	f.Lookup("no-bootstrap").Hidden = true
	f.Lookup("insecure").Hidden = true
	f.Lookup("control").Usage = `Unix socket for the commands "status" and "top" (default: none)`
	l.add(f, &c.Load)
	l.addSweep(command)
	f.Uint16VarP(&c.Proposer, "proposer", "p", 0, "node id of the proposer to try first")
	f.BoolVar(&l.verbose, "verbose", false, "print the full report")
	f.BoolVar(&check, "check", false, "local learners record every delivery for the final check")
	f.StringVar(&c.SessionFile, "session-file", "",
		"keep the sessions in this file, and resume those that are in it")
	f.BoolVar(&c.TakeOver, "take-over", false,
		"resume the sessions of --session-file even if another client holds them")
	f.BoolVar(&c.Linger, "linger", false,
		"keep running after the measurement, until a signal")
	_ = f.MarkHidden("linger") // it exists
	f.Uint16Var(&c.Leader, "await-leader", 0, "begin once this node leads, for bench hosts")
	_ = f.MarkHidden("await-leader")
	command.MarkFlagsMutuallyExclusive("via", "id")
	command.MarkFlagsMutuallyExclusive("via", "hlog")
	groupClientFlags(command)
	return command
}

func runClient(o *nodeFlags, l *loadFlags, c *rig.ClientConfig, check bool) error {
	if c.TakeOver && c.SessionFile == "" {
		return errors.New("--take-over: name the sessions to resume with --session-file")
	}
	c.AllowMore, c.Load.Sampled = !l.flags.Changed("clients"), o.sampled
	o.ready, c.Survey = c.Load.Ready, !c.Linger
	if l.progress && c.Sweep != nil {
		c.Progress = io.Discard // it prints a line for each step, and still warns of a stall
	} else if l.progress {
		c.Progress = l.updates()
	}
	if c.Linger { // its parent still asks for the results if the reader of their output has ended
		signal.Ignore(syscall.SIGPIPE)
	}
	defer l.line.end()
	open := o.measured(check, c)
	h, stop, err := o.start(cluster.Client, func(f []*cluster.File, ids []uint16) (running, error) {
		if o.source.List != "" && !c.Linger {
			fmt.Printf("This client (--id %s) is node %d of the cluster, and \"client %[2]d\" in the "+
				"results.\n", o.ids, ids[0])
		}
		return open(f, ids)
	})
	if err != nil {
		return err
	}
	defer stop()
	if c.Sweep != nil {
		return l.finishSweep(c.Sweep, h.Run())
	}
	if err := h.Run(); err != nil || c.Linger {
		return err
	}
	return l.finish(h.(*rig.Host).Report())
}

// warnOfUDP tells a client with --interface, before it starts, that it will not measure AF_XDP. It
// says nothing if --transport has asked for UDP.
func (o *nodeFlags) warnOfUDP(f *cluster.File, role cluster.Roles) {
	unasked := f.Transport == cluster.TransportUDP && !o.flags.Changed("transport")
	if role != cluster.Client || o.iface == "" || !unasked {
		return
	}
	cause := f.Name + " selects"
	if o.source.List != "" {
		cause = "IP addresses in --peers select"
	}
	warn("this measures the kernel's UDP, which %s, and not AF_XDP on %s. For AF_XDP, give all "+
		"nodes and the client --transport afxdp --link udp4, or MAC addresses in --peers",
		cause, o.iface)
}
