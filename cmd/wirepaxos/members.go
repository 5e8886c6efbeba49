package main

import (
	"os"

	"github.com/spf13/cobra"

	"wirepaxos/paxos/control"
)

func newAdminMembers() *cobra.Command {
	var asJSON bool
	var group uint16
	c := &cobra.Command{
		Use:   "members",
		Short: "See which acceptors vote, and replace them while the cluster runs",
		Long: `An acceptor loses its vote with its promises: after a restart with storage =
"memory", or the loss of its disk. Start it with the same file, and it rejoins
automatically if the others are a majority. These commands are for adding and
removing machines.

NODE is an acceptor of the cluster file. Write a new one into the file with
spare = true: it has no vote until it is let in. Then restart every process with
that file, one at a time. Before each, wait until all acceptors vote. Last,
start the new one.

Run them on the leader's machine: SOCKET is the --control socket of its process.
If several proposers run there, name all their sockets, and the command finds
the leader, also if it changes meanwhile.

A replica is let in once it has caught up. A command returns when the change is
complete: a majority of the new voters then has the state. Until then keep the
leaving acceptor running, and with storage = "memory" also the joining one. With
"wal" that one may restart at any time. Ctrl-C cancels a change only while it
waits for a replica to catch up. It is safe to repeat a command.`,
		Example: `  wirepaxos admin members list /run/wirepaxos/node4.sock
  wirepaxos admin members replace /run/wirepaxos/node4.sock 2 7`,
	}
	list := &cobra.Command{
		Use: "list SOCKET...", Args: cobra.MinimumNArgs(1),
		Short: "Show each acceptor's state, and any change in progress",
		RunE: func(_ *cobra.Command, sockets []string) error {
			m, err := control.AskMembers(sockets, group)
			if err != nil {
				return control.Failed("%w", err)
			}
			if asJSON {
				return printJSON(m)
			}
			control.PrintMembers(os.Stdout, m)
			return nil
		},
	}
	list.Flags().BoolVar(&asJSON, "json", false, "print a JSON object")
	c.AddCommand(list,
		newChange(&group, "add SOCKET... NODE", "Make an acceptor a voter", 1,
			func(n []string) (string, string) { return "0", n[0] }),
		withQuorumWarning(&group, newChange(&group, "remove SOCKET... NODE",
			"Remove an acceptor from the voters", 1,
			func(n []string) (string, string) { return n[0], "0" })),
		newChange(&group, "replace SOCKET... OLD NEW",
			"Replace one voter with another acceptor", 2,
			func(n []string) (string, string) { return n[0], n[1] }))
	c.PersistentFlags().Uint16Var(&group, "group", 0,
		"consensus group, if the process runs several")
	return c
}
