package main

import (
	"context"
	"os"

	"github.com/spf13/cobra"

	"wirepaxos/bench/scenario"
	"wirepaxos/cmd/internal/cli"
	"wirepaxos/cmd/internal/usage"
)

func newBenchCore() *cobra.Command {
	o := scenario.CoreOptions{Command: commandLine(), Output: os.Stdout}
	c := &cobra.Command{
		Use:   "core",
		Short: "What one dedicated core carries, in a model with an ideal NIC",
		Long: `Three replicas and a client take turns on one thread, over ideal zero-copy
ports. Only their own cycles are timed. This is a model: no NIC, disk, driver or
system call takes part. It needs no root, and takes a few seconds.

It prints ns and packets a value and Gbit/s for leader, follower and client.` + usage.More +
			`A time is the lower quartile of many short rounds. Beside them is the baseline,
"floor": one AES-GCM decryption and one encryption of a value's bytes. With -o 1
it also times a lone value on its three hops, and an empty cycle.

The samples of --cpuprofile have the labels size, key and role. The roles are
leader, follower, client, nic, floor and setup.

Exit status 1: a replica lost, duplicated or reordered a value.`,
		Example: `  wirepaxos bench core
  wirepaxos bench core --size 1000 --key yes --rounds 1000 --cpuprofile cpu.prof
  go tool pprof -top -relative_percentages -tagfocus role=leader cpu.prof`,
		Args: cobra.NoArgs,
		RunE: cli.Interruptible(func(ctx context.Context) error {
			return flaggedRun(scenario.Core(ctx, o))
		}),
	}
	f := c.Flags()
	f.IntSliceVarP(&o.Sizes, "size", "v", []int{64, 1000, 1400, 4096}, "bytes of a value")
	f.StringVar(&o.Key, "key", "both", "whether frames are authenticated and encrypted: "+
		"yes, no or both")
	f.BoolVar(&o.Log, "log", false, "give each replica a log, whose writer counts as its time")
	f.IntVarP(&o.Outstanding, "outstanding", "o", 256, "values in flight")
	f.IntVar(&o.MTU, "mtu", 1500, "payload of a packet, in bytes")
	usage.OnlyFromCommandLine(c, "key") // the variable names a role's key file
	f.IntVar(&o.Rounds, "rounds", 32, "timed rounds of each point, of some milliseconds each")
	f.StringVar(&o.JSON, "json", "", "write the result to this file, as one JSON object")
	f.StringVar(&o.CPUProfile, "cpuprofile", "", "write a CPU profile to this file")
	return c
}
