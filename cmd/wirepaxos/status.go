package main

import (
	"wirepaxos/paxos/control"

	"github.com/spf13/cobra"
)

func newStatus() *cobra.Command {
	var group uint16
	c := &cobra.Command{
		Use:   "status SOCKET",
		Short: "Ask a running process how it is: roles, who leads, watermarks, ports, drops by reason",
		Long: `Asks the process that was started with --control SOCKET. Its answer is one JSON
object: what each role knows (who leads and by which ballot, watermarks, whether
an acceptor votes, how much state a learner has taken from another one), what
each port got and counted, how its interface is, what was dropped and why, and
under "trouble" why something does not move. "peers" has the link to each
process on another host: round trip, window, loss and MTU. "encrypted" says
whether this process encrypts its frames, and under "peers" whether each does.

A process with several groups answers with an array of such objects. --group
picks one.`,
		Example: "  wirepaxos status /run/wirepaxos/node4.sock\n  wirepaxos status /run/wirepaxos/node4.sock --group 2",
		Args:    cobra.ExactArgs(1),
		RunE: func(_ *cobra.Command, args []string) error {
			all, err := control.AskAll[*control.Status](args[0], control.ForGroup("status", group))
			if err != nil {
				return err
			}
			if len(all) == 1 {
				return printJSON(all[0])
			}
			return printJSON(all)
		},
	}
	addGroup(c, &group)
	return c
}

// addGroup adds the flag that picks a group of a process.
func addGroup(c *cobra.Command, group *uint16) {
	c.Flags().Uint16Var(group, "group", 0,
		"group of the process to ask, where it runs several; 0: all of them")
}
