package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"wirepaxos/bench"
	"wirepaxos/bench/rig"
	"wirepaxos/paxos/cluster"
)

func newBenchEcho() *cobra.Command {
	o := rig.NewConfig()
	o.Layout = rig.LayoutPacked
	var underWay int
	var duration time.Duration
	var json string
	c := &cobra.Command{
		Use:   "echo",
		Short: "The floor under every latency: frames to another loop and back, with no protocol",
		Long: `Two loops run over the same kind of ports as the demo's, pinned as they are, in a network like theirs.
One sends frames as long as an Accept of one value of --size bytes, the other sends each back. First one
frame is under way, which gives the time of a hop: half a round trip, from the cycle that sent the frame
to the one that got it back. Then --under-way of them are, which gives the frames a second that come
back.

The demo measures it before its run with --floor, and holds its median latency against it.`,
		Example: `  wirepaxos bench echo
  wirepaxos bench echo --transport udp --under-way 256 --json echo.json`,
		Args: cobra.NoArgs,
		RunE: interruptible(func(ctx context.Context) error {
			return runEcho(ctx, o, duration, underWay, json)
		}),
	}
	f := c.Flags()
	f.StringVar((*string)(&o.Transport), "transport", "afxdp", "afxdp, udp or mem")
	f.StringVar((*string)(&o.Link), "link", "ethernet", "link layer under AF_XDP: ethernet or udp4")
	f.StringVar(&o.Layout, "layout", o.Layout,
		"packed, proposers-apart or process-per-role: how many hosts the network has")
	addIdle(f, (*string)(&o.Idle))
	f.IntVarP(&o.Load.Size, "size", "v", o.Load.Size, "bytes of the value in the Accept")
	f.IntVar(&underWay, "under-way", 64, "frames under way at once in the second part")
	f.DurationVar(&duration, "duration", 2*time.Second, "how long to measure, both parts together")
	f.StringVar(&json, "json", "", "write the result to this file, as one JSON object")
	return c
}

func runEcho(ctx context.Context, c rig.Config, d time.Duration, underWay int, json string) error {
	switch {
	case underWay < 1 || underWay > bench.MaxUnderWay:
		return fmt.Errorf("--under-way %d: want 1 to %d", underWay, bench.MaxUnderWay)
	case d < 10*time.Millisecond:
		return fmt.Errorf("--duration %v: want at least 10ms", d)
	case c.Layout == rig.LayoutSharedNIC:
		return fmt.Errorf(
			"--layout %s: its processes talk through memory of the host as well: use "+
				"--transport mem, or another layout", c.Layout)
	}
	p, err := c.Plan()
	if err != nil {
		return flagged(err)
	}
	if lab := rig.NoLab(); lab != nil && c.Transport == cluster.TransportAFXDP {
		return noAFXDP(lab, "--transport udp and mem do")
	}
	fmt.Printf("An echo over %s, for %v, idle %s.\n", c.Transport, d, c.Idle)
	e, err := p.Echo(ctx, d, underWay)
	if err != nil {
		return err
	}
	fmt.Print(e.Text(c.Transport))
	if json != "" {
		return bench.WriteJSON(json, e)
	}
	return nil
}

// newEchoEnd is the process of one end of an echo.
func newEchoEnd() *cobra.Command {
	return &cobra.Command{
		Use:    "echo-end SPEC",
		Short:  "Be one end of an echo; bench echo starts it",
		Hidden: true,
		Args:   cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			var e rig.EchoEnd
			if err := json.Unmarshal([]byte(args[0]), &e); err != nil {
				return fmt.Errorf("what this end of an echo shall do cannot be read: %w", err)
			}
			r, err := e.Run()
			if err != nil {
				return err
			}
			return json.NewEncoder(os.Stdout).Encode(r)
		},
	}
}
