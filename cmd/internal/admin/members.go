package admin

import (
	"github.com/spf13/cobra"

	"wirepaxos/cmd/internal/cli"
	"wirepaxos/cmd/internal/usage"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/statustext"
)

func newAdminMembers() *cobra.Command {
	var asJSON bool
	var group uint16
	c := &cobra.Command{
		Use:   "members",
		Short: "List, add, remove or replace members while the cluster runs",
		Long: withFinderHelp(`These commands work at any member, which passes the request on to the
leader. NODE is an id; with --peers it may also be an ADDRESS or ID=ADDRESS.

With --peers, "add" and "replace" take the address of a new machine, and print
the flags for its start. It then catches up and becomes a voter by itself, and
the one that it replaces leaves. No other node restarts. An address that cannot
work is refused, and so is one to remove or replace that is no member's.` + usage.More +
			`With a cluster file, write a new acceptor into the file with spare = true. Then
restart every process with that file, one at a time. Before each, wait until all
acceptors vote. Last, start the new one, and add it by its id.

A command with ids returns when the change is complete: a majority of the new
voters then has the state. Until then keep the leaving acceptor running, and
with storage = "memory" also the joining one. It is safe to repeat a command.

An acceptor that has lost its disk needs none of these: start it as before, and
it rejoins automatically if the others are a majority.`),
		Example: `  wirepaxos admin members list
  wirepaxos admin members add kv4.example
  wirepaxos admin members replace 2 kv5.example
  wirepaxos admin members remove 3`,
	}
	list := &cobra.Command{
		Use:     "list [SOCKET...]",
		Short:   "Show each acceptor's state, and any change in progress",
		Example: "  wirepaxos admin members list",
	}
	addFinder(list).run(0, func(sockets, _ []string) error {
		m, err := control.AskMembers(sockets, group)
		if err != nil {
			return control.Failed("%w", err)
		}
		if asJSON {
			return cli.PrintJSON(m)
		}
		statustext.PrintMembers(stdout, m)
		return nil
	})
	list.Flags().BoolVar(&asJSON, "json", false, "print a JSON object")
	c.AddCommand(list,
		newChange("add [SOCKET...] NODE", "Add a machine, or make an acceptor a voter",
			"kv4.example",
			func(sockets, n []string) error { return change(sockets, group, "0", n[0]) }),
		newRemove(&group),
		newChange("replace [SOCKET...] OLD NEW",
			"Replace a voter with another machine or acceptor", "2 kv5.example",
			func(sockets, n []string) error { return change(sockets, group, n[0], n[1]) }))
	c.PersistentFlags().Uint16Var(&group, "group", 0,
		"consensus group, if the process runs several")
	return c
}
