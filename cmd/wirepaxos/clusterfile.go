package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"wirepaxos/cmd/internal/peers"
	"wirepaxos/cmd/internal/usage"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node"
)

func newCluster() *cobra.Command {
	c := &cobra.Command{
		Use:   "cluster",
		Short: "Make, convert and check cluster files, and recover a cluster",
		Long: `A cluster file names the nodes of a cluster. All machines have the same file.

"wirepaxos cluster new" prints one, with a comment on the values of each
setting.` + usage.More + `Each node is a [[node]] with these keys:

  id          1 to 63
  roles       list of acceptor, proposer, learner and client, or of replica,
              which is the first three
  identity    of an acceptor, as "wirepaxos acceptor init" prints it
  spare       true: an acceptor without a vote until "wirepaxos admin members"
              lets it in
  ip, port    for transport = "udp" or link = "udp4"; port defaults to udp_port
  interface, queue, mac
              for transport = "afxdp"; queue defaults to 0
  endpoint    for transport = "mem": nodes with the same name share a process
  core        core to pin the loop to
  idle        what the loop does without work, in place of the file's
  host        name of the machine, if its nodes have different addresses
  queues, ports, cores
              lists with one for each group, if the file has several

Nodes with the same address run in one process: the same ip and port, or over
AF_XDP the same mac (link = "udp4": ip) and queue.`,
		Example: `  wirepaxos cluster new --local 3 > cluster.toml
  wirepaxos cluster check cluster.toml
  wirepaxos cluster convert paxos.conf > cluster.toml
  wirepaxos cluster recover --state /var/lib/paxoskv`,
	}
	c.AddCommand(newClusterNew(), newClusterConvert(), newClusterCheck(), newClusterRecover())
	return c
}

const newClusterText = `Prints a cluster.toml to fill in: 3 replicas and a client over AF_XDP. Each
replica needs an identity: run "wirepaxos acceptor init" on its machine.

  --local N   a complete file for N replicas on this machine, without root
  --peers     the file that is equivalent to that flag; needs no identities
  --groups N  a file with several consensus groups
  --from      an EMPTY cluster like another; "cluster recover" keeps the data` + usage.More +
	`With --peers it prints the file that is equivalent to that flag of the other
commands, with only what differs from the defaults. It needs no identities: start
the replicas, and run "wirepaxos admin bootstrap" once. Add to it what flags
cannot say. A cluster may change between the flag and this file at any restart.

With --local N it prints a complete file instead: N replicas and a client on
this machine, over UDP on the loopback. It needs no root and no NIC. The
replicas' identities go into a state directory beside the file, and the commands
that start the processes are printed too.

With --from it prints the file of an empty cluster with the same nodes and
settings.

With --groups the file has several groups. Each is a Paxos of its own, and a
process runs all of them, each on a loop with its own queue, UDP port and core:
the next ones after the first group's, or those that a node lists (queues = [0,
2]). A NIC has to take each group's frames to its queue. It tells them apart by
UDP port (link = "udp4"), or by EtherType (ethertypes = [0x88B5, 0x88B6]):
"wirepaxos cluster check" prints the commands. Without them frames take a
slower path through the kernel, and groups that share an EtherType lose some.`

func newClusterNew() *cobra.Command {
	var from string
	var groups, local int
	var source peers.Flags
	c := &cobra.Command{
		Use:   "new",
		Short: "Print a cluster file with a new random cluster id",
		Long:  newClusterText,
		Example: `  wirepaxos cluster new --local 3 > cluster.toml
  wirepaxos cluster new > cluster.toml
  wirepaxos cluster new --peers kv1,kv2,kv3 --set lease=1s > cluster.toml
  wirepaxos cluster new --groups 4 > cluster.toml
  wirepaxos cluster new --from cluster.toml > new.toml`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if c.Flags().Changed("local") {
				if from != "" || groups != 0 {
					return errors.New("--local takes neither --from nor --groups: give one of them")
				}
				return printLocal(local, &source)
			}
			f, err := newFile(&source, from)
			if err != nil {
				return err
			}
			if groups < 0 || groups > cluster.MaxGroups || groups > 1 && len(f.Groups) > 0 {
				return fmt.Errorf("--groups %d: want 1 to %d, and a file that has one so far",
					groups, cluster.MaxGroups)
			}
			if groups > 1 {
				f.SetGroups(cluster.GroupsFrom(f.Group, groups)...)
			}
			if from != "" {
				warn("the new cluster is empty: to keep the data of one with storage " +
					"\"wal\", run `wirepaxos cluster recover` instead")
			}
			_, err = os.Stdout.Write(f.Encode())
			return err
		},
	}
	c.Flags().IntVar(&local, "local", 0, "number of replicas in a complete file for this machine")
	c.Flags().IntVar(&groups, "groups", 0, "number of groups in the file")
	c.Flags().StringVar(&from, "from", "", "cluster file whose nodes and settings to keep")
	source.AddList(c)
	for _, name := range []string{"peers", "storage", "set"} {
		c.MarkFlagsMutuallyExclusive(name, "from")
	}
	c.MarkFlagsMutuallyExclusive("peers", "local")
	return c
}

// newFile returns the file of --peers, that of --from, or one to fill in.
func newFile(source *peers.Flags, from string) (*cluster.File, error) {
	f := cluster.New()
	if from != "" {
		old, err := loadFile(from)
		if err != nil {
			return nil, err
		}
		return old, node.BeginAnew(old, f.Cluster, nil, os.Stderr)
	}
	if source.List != "" {
		return source.Load(warn)
	}
	f.Nodes = cluster.Replicas(3)
	f.Storage, f.MaxValue = cluster.StorageWAL, paxos.MaxValueBytes
	for i := range f.Nodes {
		f.Nodes[i].Interface = "eth1"
		f.Nodes[i].MAC = cluster.MAC{2, 0, 0, 0, 0, byte(i + 1)}
	}
	return f, source.Apply(f)
}

const convertText = `Prints a paxos.conf of Kernel Paxos or libpaxos as a cluster.toml. The roles also
read such a file as it is.` + usage.More +
	`The options verbosity and proposer-timeout set verbosity and timing.retry. With
"storage-backend lmdb" or "bdb" the log is on disk, in --state-dir. Existing
databases are not read.

The file is refused if an option may change the quorums or the members, such as
quorum-1, cluster_size or any with an address. It is also refused for a probable
misspelling of a known option, or an unknown word without a value. Any other
option has no effect, and a warning names its line.`

func newClusterConvert() *cobra.Command {
	return &cobra.Command{
		Use:     "convert FILE",
		Short:   "Print a paxos.conf of Kernel Paxos or libpaxos as a cluster.toml",
		Long:    convertText,
		Args:    cobra.ExactArgs(1),
		Example: "  wirepaxos cluster convert paxos.conf > cluster.toml",
		RunE: func(_ *cobra.Command, args []string) error {
			f, err := loadFile(args[0])
			if err != nil {
				return err
			}
			_, err = os.Stdout.Write(f.Encode())
			return err
		},
	}
}

func newClusterCheck() *cobra.Command {
	return &cobra.Command{
		Use:     "check FILE",
		Short:   "Check a cluster file, and print its processes and their links",
		Args:    cobra.ExactArgs(1),
		Example: "  wirepaxos cluster check cluster.toml",
		RunE: func(_ *cobra.Command, args []string) error {
			f, err := loadFile(args[0])
			if err != nil {
				return err
			}
			err = node.CheckFile(f)
			if err != nil {
				return err
			}
			cluster.Explain(os.Stdout, f)
			return nil
		},
	}
}

// loadFile reads a cluster file and prints a warning for each line that has no effect.
func loadFile(path string) (*cluster.File, error) {
	f, warnings, err := cluster.Load(path)
	if err != nil {
		return nil, err
	}
	for _, w := range warnings {
		warn("%v", w)
	}
	return f, nil
}
