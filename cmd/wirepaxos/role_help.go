package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"wirepaxos/cmd/internal/peers"
	"wirepaxos/cmd/internal/usage"
)

// votingText has the details of the roles that vote.
const votingText = `An acceptor votes if its state directory holds the identity that the cluster
file names for it: "wirepaxos acceptor init" generates one. --experiment needs
none.

With storage = "memory" an acceptor that restarts has lost its promises. It
rejoins automatically if the others are a majority. If too many restart at once,
the cluster stops: force a new one with "wirepaxos cluster new --from
cluster.toml". With storage = "wal" all of them may restart.`

var roleTexts = map[string]struct {
	short, summary, details string
	id                      int // in the examples, as in the file of latency.md
}{
	"acceptor": {
		short:   "Run an acceptor",
		summary: "An acceptor votes: it answers Prepare with Promise, and Accept with Accepted.",
		details: votingText,
		id:      1,
	},
	"proposer": {
		short: "Run a proposer",
		summary: `A proposer that leads proposes the values of clients. The others tell clients
who leads, and one of them takes over if the leader is silent.`,
		details: `A proposer may be restarted at any time. It reserves ballots in the state
directory, and never uses one twice.`,
		id: 4,
	},
	"learner": {
		short: "Run a learner",
		summary: `A learner delivers the chosen values in the order of instances, each once, and
answers clients.`,
		details: `A learner may be restarted at any time while another learner runs, which sends
it a snapshot.`,
		id: 5,
	},
	"replica": {
		short:   "Run a replica: proposer, acceptor and learner in one",
		summary: "A replica is proposer, acceptor and learner on one loop.",
		details: votingText + "\n\n" + peers.Help +
			"\n\nWith --peers each replica generates its identity by itself.",
		id: 1,
	},
}

func roleHelp(name string) string {
	source := "the cluster file"
	if name == "replica" {
		source = "the cluster file, or of the list --peers,"
	}
	return roleTexts[name].summary + `

The process runs node --id of ` + source + ` until Ctrl-C.
Start the nodes in any order. For a measurement that you want to repeat, give
all nodes --experiment, and restart them together.` +
		usage.More + roleTexts[name].details + `

Nodes with the same address in the cluster file run in one process: --id 1,2
names them all, one of this role first. In a paxos.conf the first is enough. A
node runs all roles that the file gives it. If the file has several groups, the
process runs all of them, each on a loop with its own queue, UDP port and core;
--group runs one alone.

On Ctrl-C or SIGTERM the process transfers leadership and shuts down gracefully.

` + peers.SeeReference
}

func roleExamples(name string) string {
	node := fmt.Sprintf("--config cluster.toml --id %d", roleTexts[name].id)
	measured, durable := node, node+" --key cluster.key"
	if name == "replica" {
		measured = "--peers MAC1,MAC2,MAC3"
		durable = "--peers host1,host2,host3 --key cluster.key"
	}
	return fmt.Sprintf(`  # A measurement over AF_XDP, after "wirepaxos nic tune eth1 --busy-poll".
  wirepaxos %[1]s %[2]s \
      -i eth1 --queue 0 --core 2 --busy-poll prefer --experiment

  # A cluster that keeps its state, in /var/lib/wirepaxos.
  wirepaxos %[1]s %[3]s`, name, measured, durable)
}

func groupRoleFlags(c *cobra.Command) {
	usage.GroupFlags(c, "Common", placeFlags)
	groupNodeFlags(c)
	usage.GroupFlags(c, "Delivery to other programs", "ring ring-size")
}
