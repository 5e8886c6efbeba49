package admin

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"wirepaxos/cmd/internal/usage"
	"wirepaxos/paxos/control"
)

func newAdmin() *cobra.Command {
	c := &cobra.Command{
		Use:   "admin",
		Short: "Begin a cluster, show health, change members, make a backup",
		Long:  withFinderHelp("These commands talk to nodes through their control sockets."),
		Example: `  wirepaxos admin status
  wirepaxos admin members list`,
	}
	c.AddCommand(newAdminStatus(), newAdminHandover(), newAdminMembers(), newAdminVerify(),
		newAdminTrust(), newAdminBootstrap(), newAdminBackup())
	return c
}

func newAdminHandover() *cobra.Command {
	var group uint16
	c := &cobra.Command{
		Use:   "handover [SOCKET] NODE",
		Short: "Transfer leadership to another proposer",
		Long: `Asks the leader to hand over to proposer NODE (in a paxos.conf, its number
there) and waits for the outcome. It works at any member. The leader goes
on until the other one has taken over, so clients notice only a redirect. If the
handover fails, the leader goes on. It refuses a node that is behind and does
not catch up within 3 s. If the process runs several groups, --group picks one.`,
		Example: "  wirepaxos admin handover 5\n  wirepaxos admin handover 5 --group 2",
		Args:    cobra.RangeArgs(1, 2),
	}
	addFinder(c).run(1, func(sockets, nodes []string) error {
		var h control.Handover
		request := control.ForGroup("handover "+nodes[0], group)
		if err := control.Ask(sockets[0], request, &h); err != nil {
			return control.Failed("%w", err)
		}
		fmt.Fprintf(stdout, "node %d leads by ballot %s after %.1f ms\n", h.To, h.Ballot, h.TookMs)
		return nil
	})
	c.Flags().Uint16Var(&group, "group", 0,
		"consensus group, if the process runs several")
	return c
}

func newAdminTrust() *cobra.Command {
	c := &cobra.Command{
		Use:   "trust-log [SOCKET]",
		Short: "Go on without a node that may have the last write",
		Long: `Makes a node trust its log after a damaged last write. This can lose
answered writes. Run it on that node, and only if the cluster waits for nodes
whose disks are lost for good. If you can, start one of those with its disk
instead: then nothing is lost (RUNBOOK.md, "A doubtful last write").` + usage.More +
			`A node that starts with such a write cannot tell whether it was answered. If
only a bare majority runs, such as two nodes of three, the cluster may have to
wait. After this command it goes on at once. After a power failure that write
was most likely never answered. If it was, it is lost, and a missing node that
has it must come back with an empty state directory.`,
		Example: "  wirepaxos admin trust-log",
		Args:    cobra.MaximumNArgs(1),
	}
	addFinder(c).run(0, func(sockets, _ []string) error {
		var answer json.RawMessage
		if err := control.Ask(sockets[0], "trust-log", &answer); err != nil {
			return control.Failed("%w", err)
		}
		groups := make([][]uint16, 1) // several groups answer with a list each
		if json.Unmarshal(answer, &groups[0]) != nil {
			_ = json.Unmarshal(answer, &groups)
		}
		ids := slices.Concat(groups...)
		slices.Sort(ids)
		for _, id := range slices.Compact(ids) {
			fmt.Fprintf(stdout, "acceptor %d trusts its log from now on\n", id)
		}
		if len(ids) == 0 {
			fmt.Fprintln(stdout, "no acceptor of this process doubts its log: nothing was changed")
		}
		return nil
	})
	return c
}
