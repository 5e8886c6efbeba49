package admin

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"wirepaxos/cmd/internal/sockets"
	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
)

// newChange returns a command that changes the membership. Its last arguments are nodes, as many as
// the example has.
func newChange(use, short, example string, run func(sockets, nodes []string) error) *cobra.Command {
	count := len(strings.Fields(example))
	c := &cobra.Command{Use: use, Short: short, Args: cobra.MinimumNArgs(count)}
	c.Example = fmt.Sprintf("  wirepaxos admin members %s %s", c.Name(), example)
	addFinder(c).run(count, func(sockets, nodes []string) error {
		for _, node := range nodes {
			if len(strings.Fields(node)) != 1 || count == 1 && node == "0" {
				return fmt.Errorf("%q is no node: name one by its id or its address", node)
			}
		}
		warnOfExtraNodes(sockets)
		return run(sockets, nodes)
	})
	return c
}

// change changes the membership, and prints the progress and the outcome.
func change(sockets []string, group uint16, leaves, joins string) error {
	m, err := control.ChangeMembers(sockets, group, leaves, joins,
		func(waits string) { fmt.Fprintln(stderr, waits) })
	if err != nil {
		return control.Failed("%w", err)
	}
	printChange(m, sockets[0], leaves)
	return nil
}

// warnOfExtraNodes warns of each word among several sockets that looks like a node. A socket that
// does not answer is skipped in silence.
func warnOfExtraNodes(sockets []string) {
	for _, word := range sockets[1:] {
		if !isSocket(word) {
			warn("%s is no socket, and is ignored: each node needs a command of its own", word)
		}
	}
}

// printChange prints the outcome of a change, and what is left to do.
func printChange(m *control.MembersAnswer, socket, leaves string) {
	isVoter := func(a control.MemberStatus) bool { return a.ID == m.Added && a.Votes }
	switch {
	case m.Removed:
		fmt.Fprintf(stdout, "node %d has left the cluster: stop it for good\n", m.Node)
	case m.Added == 0:
		fmt.Fprintln(stdout, m)
	case slices.ContainsFunc(m.Acceptors, isVoter):
		fmt.Fprintf(stdout, "node %d is a voter already\n", m.Added)
	default:
		printStart(m, socket)
		if leaves != "0" {
			fmt.Fprintf(stdout, "Node %s stays a voter until node %d takes its vote, and then "+
				"leaves the cluster by itself. Stop it for good once `wirepaxos admin members "+
				"list` no longer has it.\n", leaves, m.Added)
		}
	}
}

// printStart prints how to start an added node, unless the leader hears it. The leader cannot hear
// a node that has waited to be added until that node asks again.
func printStart(m *control.MembersAnswer, socket string) {
	runs := func(a control.MemberStatus) bool {
		return a.ID == m.Added && a.State != control.MemberSilent
	}
	if slices.ContainsFunc(m.Acceptors, runs) {
		fmt.Fprintf(stdout, "node %d is a member and runs: it votes once it has caught up\n",
			m.Added)
		return
	}
	fmt.Fprintf(stdout, "node %d is a member, and votes once it has caught up. If it runs already "+
		"with that id, it joins by itself. Otherwise start it on its machine, with the key and "+
		"the other flags of the members and:\n", m.Added)
	fmt.Fprintf(stdout, "  --peers %s --id %d\n", m.Peers, m.Added)
	printUnit(m, socket)
	fmt.Fprintln(stdout, "If its state directory is from another cluster, or from before a "+
		"disaster recovery, empty it first.")
}

// printUnit prints how to start an added node with the package. The socket's path tells a store
// from a plain node, as either program may ask both. Any other path may be that of a service on the
// library, which has no unit in the package.
func printUnit(m *control.MembersAnswer, socket string) {
	unit, _ := sockets.Describe(socket)
	if unit == "" && program == "wirepaxos" {
		fmt.Fprintf(stdout, "A service on the library sets replica.Config instead: File from "+
			"cluster.FromPeers with that list, and Node %d.\n", m.Added)
		return
	}
	unit = cmp.Or(unit, program)
	file := unit
	if unit == "wirepaxos" {
		file = "node"
	}
	fmt.Fprintf(stdout, `With the package, copy a member's .env file to /etc/wirepaxos/%s-%d.env,
set this variable in it:
  %s_PEERS=%s
and run:
  systemctl enable --now %s@%[2]d
`, file, m.Added, strings.ToUpper(unit), m.Peers, unit)
}

func newRemove(group *uint16) *cobra.Command {
	var force bool
	c := newChange("remove [SOCKET...] NODE", "Remove a member", "3",
		func(sockets, nodes []string) error { return remove(sockets, *group, nodes[0], force) })
	c.Flags().BoolVar(&force, "force", false,
		"do not warn if the loss of one more acceptor would stop the cluster")
	return c
}

// remove removes a member. It prints the number of remaining voters, or warns that the cluster
// cannot lose another. The leader refuses a removal that leaves no quorum.
func remove(sockets []string, group uint16, node string, force bool) error {
	m, err := control.AskMembers(sockets, group)
	if err != nil { // the change reports it, if it lasts
		return change(sockets, group, node, "0")
	}
	votes, mayDie, there := without(m, node)
	err = change(sockets, group, node, "0")
	switch {
	case err != nil || !there:
	case mayDie > 0:
		fmt.Fprintf(stderr, "The cluster keeps %d voters, and needs %d of them.\n",
			votes, paxos.Quorum(votes))
	case !force:
		fmt.Fprintf(stderr, "warning: the cluster stops if it loses one more acceptor, of "+
			"%d: add one with `wirepaxos admin members add`\n", votes)
	}
	return err
}

// without returns the number of voters after an acceptor leaves, and how many of them may fail.
// there reports whether that acceptor is a voter now.
func without(m *control.MembersAnswer, leaves string) (votes, mayDie int, there bool) {
	living := 0
	for _, a := range m.Acceptors {
		switch {
		case a.Seat == 0:
		case strconv.Itoa(int(a.ID)) == leaves, a.Address == leaves:
			there = true
		default:
			votes++
			if a.Votes || !m.Leads { // only the leader knows which acceptors are live
				living++
			}
		}
	}
	return votes, living - paxos.Quorum(votes), there
}
