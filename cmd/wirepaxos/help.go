package main

import (
	"github.com/spf13/cobra"

	"wirepaxos/cmd/internal/usage"
)

// placeFlags are the common flags of a command that runs a node. They put it on a NIC and a core.
const placeFlags = "id config peers interface queue core busy-poll experiment"

// groupNodeFlags groups the flags of nodeFlags that are in no group yet.
func groupNodeFlags(c *cobra.Command) {
	usage.GroupFlags(c, "Cluster",
		"key insecure state-dir storage set node group join bootstrap no-bootstrap")
	usage.GroupFlags(c, "Network", "transport link bind mode mtu chunk hugepages multicast udp-segment")
	usage.GroupFlags(c, "Protocol", "batch heartbeat leader-timeout hold-level")
	usage.GroupFlags(c, "CPU and memory", "idle nice fifo dma-latency lock-memory gc strict")
	usage.GroupFlags(c, "Monitoring", "http control log quiet stages check")
}

// groupRunFlags groups the flags of a command that builds a cluster of its own and runs it.
func groupRunFlags(c *cobra.Command, common string) {
	usage.GroupFlags(c, "Common", common)
	usage.GroupFlags(c, "What to run", "only rows seed points setups peers aims open binary program")
	usage.GroupFlags(c, "Load", "clients outstanding size rate arrivals values keys steps sizes p99")
	usage.GroupFlags(c, "Measurement", "quick rounds duration warmup ready floor stages")
	usage.GroupFlags(c, "Cluster", `layout replicas acceptors proposers learners spares groups storage
		state-dir durable batch sealed encrypted heartbeat leader-timeout core idle nice set`)
	usage.GroupFlags(c, "Network", `transport link mtu queues multicast rtt link-rate link-queue
		path-mtu link-node`)
	usage.GroupFlags(c, "Faults", `kills drop dup late delay kill-leader-every pause-leader-every
		kill-acceptor-every kill-all-every hang-disk-every write-time stranger`)
	usage.GroupFlags(c, "Output", "out json hgrm hlog csv progress verbose")
}

// groupClientFlags groups the flags of a command that loads a running cluster.
func groupClientFlags(c *cobra.Command) {
	usage.GroupFlags(c, "Common", placeFlags+" sweep json")
	usage.GroupFlags(c, "Load", `clients outstanding size rate arrivals steps sizes p99 rounds
		duration values warmup ready proposer via`)
	usage.GroupFlags(c, "Output", "hgrm hlog csv progress verbose")
	usage.GroupFlags(c, "Cluster", "durable")
	usage.GroupFlags(c, "Sessions", "session-file take-over")
	groupNodeFlags(c)
}
