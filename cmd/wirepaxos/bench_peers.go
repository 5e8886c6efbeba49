package main

import (
	"context"
	"fmt"
	"os"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"wirepaxos/bench/scenario"
	"wirepaxos/cmd/internal/cli"
	"wirepaxos/cmd/internal/usage"
	"wirepaxos/internal/ratio"
)

const benchPeersDetails = `The systems run one after the other, in shuffled rounds. Each
has three processes, and a client process with the same closed loop. wirepaxos
runs over AF_XDP and over kernel UDP, as three replicas and in the layout
packed. It writes and checks the bytes of one value in 16, which the other
systems do not. The floor of each transport runs too: a fan-out of the same
bytes with no protocol.

As root every process has a network namespace of its own, on veth links with the
same MTU and offloads. Otherwise all are on the loopback, without AF_XDP. On a
machine with four cores or more everything but --aims runs twice: on all cores,
where each of our loops has one, and on two.

veth passes a batch of TCP or UDP of up to 64 KiB as one packet, but each frame
of AF_XDP alone. The segmented rows cut those batches, and so charge TCP and UDP
for work that a NIC with segmentation offload does for free.

How each system is set up is written below the tables. wirepaxos-peers is looked
for beside this program; where there are only its sources and go is on PATH, it
is built in the user's cache directory. libpaxos takes part if it is installed:
see bench/peers/README.md.

bench-reference.md has the rules of the comparison.

With --durable every system syncs its log to $TMPDIR, which must be on a disk,
before it answers. Only wirepaxos writes checkpoints. Under a light load it also
fills the segments of a new log with zeros, and short runs include that work.

hashicorp/raft and dragonboat keep all values of a run in memory: keep runs of
large values short.

Exit status 1 if a run failed or is implausible.`

func newBenchPeers() *cobra.Command {
	o := scenario.PeersOptions{Command: commandLine(), Output: os.Stdout}
	c := &cobra.Command{
		Use:   "peers",
		Short: "Compare with etcd/raft, hashicorp/raft, dragonboat and libpaxos",
		Long: `Runs wirepaxos and other systems that replicate values among three nodes, with
the same load. It prints a table for each size: values/s, median and 99th
percentile of the latency, and CPU time a value. The other systems are in the
program wirepaxos-peers, which "make peers" builds. --rows selects set-ups:

  deployed   --durable --encrypted --mtu 1500
  slow-disk  the same on an emulated disk with writes of 1 ms; wirepaxos alone
  mtu1500    in memory, with --mtu 1500
  busy       the same, beside a busy process on each core
  memory     in memory, with the MTU of --mtu
  segmented  mtu1500, but TCP and UDP too arrive in packets of the MTU;
             deployed-segmented is the same for deployed. Both need root.` +
			usage.More + benchPeersDetails,
		Example: `  wirepaxos bench peers --aims --out aims && wirepaxos bench report aims
  wirepaxos bench peers --aims --rows deployed --size 4096 --outstanding 64
  wirepaxos bench peers --peers etcd --outstanding 1,64 --size 1000 --rounds 3`,
		Args: cobra.NoArgs,
		RunE: cli.Interruptible(func(ctx context.Context) error {
			return flaggedRun(scenario.Peers(ctx, o))
		}),
	}
	addPeers(c.Flags(), &o)
	usage.OnlyFromCommandLine(c, "peers") // the variable lists a role's replicas
	usage.OnlyFromCommandLine(c, "mtu")   // the variable is a role's largest payload
	groupRunFlags(c, "aims rows peers size outstanding quick out json")
	return c
}

func addPeers(f *pflag.FlagSet, o *scenario.PeersOptions) {
	f.BoolVar(&o.Quick, "quick", false,
		"short runs, not to quote; some ten minutes on two cores, in place of 40")
	f.BoolVar(&o.Aims, "aims", false,
		"only what the aims need, in 3 rounds; some ten minutes on an idle machine")
	f.StringSliceVar(&o.Rows, "rows", nil,
		"set-ups to run, with commas: deployed, slow-disk, mtu1500, busy, memory, segmented, "+
			"deployed-segmented")
	f.BoolVar(&o.Open, "open", false,
		"an open loop too: the same rate for all systems, half of the slowest one's peak "+
			"(with --aims, of etcd/raft's)")
	f.StringVar(&o.Points, "points", "",
		"only the points whose name has a match of this regular expression: "+
			"udp-(replicas|floor)-64")
	f.StringSliceVar(&o.Peers, "peers", nil,
		"peers to compare with: etcd, hashicorp, dragonboat, libpaxos (default: all that can be run)")
	f.IntSliceVarP(&o.Outstanding, "outstanding", "o", []int{1, 64, 256, 1024},
		"values in flight; above 256, wirepaxos uses several clients")
	f.IntSliceVarP(&o.Sizes, "size", "v", nil,
		"bytes of a value (default: 64,1000,4096,65536; with --aims also 1400)")
	f.IntVar(&o.MTU, "mtu", 0, "MTU of the links, 1500 to 9000 (default: 9000; before Linux 6.6, 1500)")
	f.IntVar(&o.Rounds, "rounds", 0, "rounds, each with one run of everything "+
		defaultsText(ratio.Rounds, scenario.PeersQuickRounds))
	f.DurationVar(&o.Duration, "duration", 0, "how long a run measures "+
		defaultsText("800ms, on disk 2s", scenario.PeersQuickDuration))
	f.DurationVar(&o.Warmup, "warmup", 0, "how long its load runs before "+
		defaultsText("300ms, on disk 500ms", scenario.PeersQuickWarmup))
	f.BoolVar(&o.Durable, "durable", false,
		"sync every system's log to disk; wirepaxos uses storage wal")
	f.BoolVar(&o.Encrypted, "encrypted", false,
		"wirepaxos authenticates and encrypts, as with --key; the others use mutual TLS")
	f.IntVar(&o.Acceptors, "acceptors", 3, "number of replicas of every system")
	addPeersBinary(f, &o.Binary)
	addFiles(f, &o.JSON, &o.Out)
}

func addPeersBinary(f *pflag.FlagSet, path *string) {
	f.StringVar(path, "binary", "",
		"the program wirepaxos-peers (default: beside this program, else built from its sources)")
}

func defaultsText(usual, quick any) string {
	return fmt.Sprintf("(default: %v; with --quick %v)", usual, quick)
}
