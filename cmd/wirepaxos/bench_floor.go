package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"wirepaxos/bench"
	"wirepaxos/bench/rig"
	"wirepaxos/cmd/internal/cli"
	"wirepaxos/cmd/internal/usage"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/host"
)

const floorText = `The floor is the network's baseline: a fan-out of a load's bytes with no protocol. The client sends them
to the first replica, which sends as many to each other one. Those acknowledge
to the client. Nothing is ordered, stored, checked, encrypted or sent again.

Run "bench floor replica" in place of each replica, and "bench floor client" in
place of the client. They take the cluster file or --peers line of the roles,
and open the same ports, those of one group. --key has no effect: use them on a
network that you trust.` + usage.More +
	`The floor does not read the payload. With --durable each machine syncs as many
bytes as it has received before it acknowledges them.

With --batch off on the client, each value and each acknowledgement has a frame
of its own. A client at the address of a follower is that follower too.

The floor has no congestion control. A run that loses over 1 % of its bytes
fails.

Flags of the roles that these commands do not list have no effect.`

const (
	floorReplicaExample = "  wirepaxos bench floor replica --peers MAC1,MAC2,MAC3 -i eth1 --core 2"
	floorClientExample  = `  wirepaxos bench floor client --peers MAC1,MAC2,MAC3 -i eth1 --core 2 \
      --id 1 --sweep clients --json floor.json`
)

func newBenchFloor() *cobra.Command {
	c := &cobra.Command{
		Use:     "floor",
		Short:   "Measure the network's baseline: the same bytes with no protocol",
		Long:    floorText,
		Example: floorReplicaExample + "\n" + floorClientExample,
	}
	c.AddCommand(newFloorReplica(), newFloorClient())
	return c
}

func newFloorReplica() *cobra.Command {
	var o nodeFlags
	var once, durable bool
	c := &cobra.Command{
		Use:     "replica --peers LIST|--id N [flags]",
		Short:   "Forward or acknowledge the bytes of one client at a time",
		Long:    floorText,
		Example: floorReplicaExample,
		Args:    cobra.NoArgs,
		RunE: cli.Interruptible(func(ctx context.Context) error {
			e, err := o.openFloor(ctx, cluster.Acceptor)
			if err != nil {
				return err
			}
			defer e.Close()
			if durable {
				e.Dir = o.state
			}
			fmt.Println("Waiting for `wirepaxos bench floor client`.")
			err = e.Serve(ctx, once)
			if err == nil && once {
				return context.Cause(ctx)
			}
			return err
		}),
	}
	o.add(c)
	c.Flags().BoolVar(&once, "once", false, "end after one complete run or sweep of a client")
	c.Flags().BoolVar(&durable, "durable", false,
		"acknowledge bytes after a synchronous write of as many to a temporary file in --state-dir")
	hideFromFloor(c)
	c.Flags().Lookup("state-dir").Hidden = false
	usage.GroupFlags(c, "Common", placeFlags+" durable once")
	groupNodeFlags(c)
	return c
}

func newFloorClient() *cobra.Command {
	var o nodeFlags
	var l loadFlags
	var durable bool
	load := rig.NewLoad()
	c := &cobra.Command{
		Use:     "client --id N [flags]",
		Short:   "Load the floor, and measure values/s, CPU time and latency",
		Long:    floorText,
		Example: floorClientExample,
		Args:    cobra.NoArgs,
		RunE: cli.Interruptible(func(ctx context.Context) error {
			if load.Values != 0 {
				return errors.New("--values: the floor ends by time: use --duration")
			}
			if l.hlog != "" {
				return errors.New("--hlog: the floor keeps no latencies over time: use --hgrm")
			}
			sweep, err := l.completeSweep(&load)
			if err != nil {
				return err
			}
			e, err := o.openFloor(ctx, cluster.Client)
			if err != nil {
				return err
			}
			defer e.Close()
			if durable {
				e.Dir = o.state
			}
			if sweep != nil {
				return l.finishSweep(sweep, e.Sweep(ctx, sweep, load))
			}
			r, err := e.Measure(ctx, &load)
			if r == nil {
				return err
			}
			return cmp.Or(l.finishFloor(r), err)
		}),
	}
	o.add(c)
	l.add(c.Flags(), &load)
	l.addSweep(c)
	c.Flags().BoolVar(&durable, "durable", false,
		"at the address of a follower: as in \"bench floor replica\"")
	hideFromFloor(c)
	c.Flags().Lookup("batch").Hidden = false
	c.Flags().Lookup("state-dir").Hidden = false
	groupClientFlags(c)
	return c
}

// hideFromFloor hides flags that the baseline accepts only so a role's command line can be reused.
func hideFromFloor(c *cobra.Command) {
	for name := range strings.FieldsSeq(`no-bootstrap state-dir key control http batch multicast
		heartbeat leader-timeout stages lock-memory dma-latency fifo gc strict quiet log
		values progress experiment bootstrap insecure hlog`) {
		_ = c.Flags().MarkHidden(name) // a replica lacks the load flags
	}
}

// openFloor opens the port of the node that the flags name. It does not bootstrap a cluster.
func (o *nodeFlags) openFloor(ctx context.Context, role cluster.Roles) (*rig.FloorEnd, error) {
	f, err := o.load()
	if err != nil {
		return nil, err
	}
	o.warnOfUDP(f, role)
	ids := []uint16{0}
	if o.ids != "" || role == cluster.Client || f.Cluster != 0 {
		ids, err = o.find(f, role)
	}
	if err == nil && f.Cluster == 0 {
		ids[0], err = host.Locate(ctx, f, ids[0], o.iface)
	}
	if err == nil {
		f, err = chooseGroup(f, o.group)
	}
	if err == nil {
		err = errors.Join(o.place(f, ids), setNice(o.hold.nice, o.flags))
	}
	if err != nil {
		return nil, err
	}
	s := o.spec(f, false)
	s.File, s.Nodes = f.Split()[0], ids
	return rig.OpenFloor(s)
}

// finishFloor prints the baseline's report and writes the files. Its JSON is a bench.Point.
func (o *loadFlags) finishFloor(r *bench.Report) error {
	fmt.Print(r.FloorText())
	p, err := r.Point(bench.FloorSystem)
	if err != nil {
		return err
	}
	err = o.write(r, p.WriteJSON)
	if err == nil && len(p.Runs[0].Problems) > 0 {
		return bench.Failed("%s", p.Runs[0].Problems[0])
	}
	return err
}
