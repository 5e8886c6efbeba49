package admin

import (
	"wirepaxos/cmd/internal/cli"
	"wirepaxos/cmd/internal/usage"
	"wirepaxos/paxos/control"

	"github.com/spf13/cobra"
)

// NewStatus returns the command "status".
func NewStatus() *cobra.Command {
	var group uint16
	c := &cobra.Command{
		Use:   "status [SOCKET]",
		Short: "Print a process's status as JSON: roles, leader, ports, drops",
		Long: `Prints the status of a node's process as one JSON object, for programs. It has
each role's state (leader, ballot, watermarks, voting, snapshot progress), each
port's mode and counters, and drops by reason. "wirepaxos admin status" and
"wirepaxos top" are for people.` + usage.More +
			`"trouble" has the health warnings. "peers" has the link to each process on
another host: round trip, congestion window, loss and path MTU. "encrypted" says
whether this process, or a peer, encrypts its frames. "ignored_values" counts
delivered values that an application dropped because none of its replicas
submitted them.

"quiet" has each loop's context switches and the system calls of its ports, per
second, over the last 20 to 30 seconds. A run's report has them too.

A process with several groups answers with an array of such objects. --group
picks one.

For the places of sockets, see node-reference.md.`,
		Example: "  wirepaxos status\n  wirepaxos status /run/wirepaxos/node-1/control --group 2",
		Args:    cobra.MaximumNArgs(1),
	}
	addFinder(c).run(0, func(sockets, _ []string) error {
		all, err := control.AskAll[*control.Status](sockets[0], control.ForGroup("status", group))
		if err != nil {
			return err
		}
		if len(all) == 1 {
			return cli.PrintJSON(all[0])
		}
		return cli.PrintJSON(all)
	})
	addGroup(c, &group)
	return c
}

// addGroup adds the flag that picks a group of a process.
func addGroup(c *cobra.Command, group *uint16) {
	c.Flags().Uint16Var(group, "group", 0,
		"consensus group, if the process runs several; 0: all")
}
