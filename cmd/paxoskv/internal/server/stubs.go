package server

import "wirepaxos/cmd/paxoskv/internal/store"

// noCluster is Redis's error when cluster mode is off. Clients use it to detect the mode.
const noCluster = "This instance has cluster support disabled"

// stubCommands give monitoring tools empty replies, and explain unsupported commands.
var stubCommands = []command{
	refusal("config|rewrite", 2, 0, "The server is running without a config file"),
	refusal("cluster", -2, 0, noCluster),
	refusal("asking", 1, 0, noCluster),
	row("latency", -2, parent, nil),
	row("latency|latest", 2, 0, say(emptyArray)),
	row("latency|history", 3, 0, say(emptyArray)),
	row("latency|reset", -2, 0, say(zero)),
	row("module", -2, parent, nil),
	row("module|list", 2, 0, say(emptyArray)),
	row("acl", -2, parent, nil),
	row("acl|whoami", 2, 0, say(func(out *store.Replies) { out.Text("default") })),
	refusal("debug", -2, abortsMulti, "DEBUG is not allowed: it could make replicas differ"),
	refusal("shutdown", -1, abortsMulti,
		"end the process of this replica: clients go on at the others"),
	refusal("replicaof", 3, 0, noReplicaOf),
	refusal("slaveof", 3, 0, noReplicaOf),
	refusal("failover", -1, 0, "there is nothing to fail over: each replica takes writes"),
	refusal("save", 1, abortsMulti, noSave),
	refusal("bgsave", -1, 0, noSave),
	refusal("bgrewriteaof", 1, 0, noSave),
	refusal("monitor", 1, 0, "this server has no MONITOR"),
}

const (
	noReplicaOf = "the cluster file says which replicas there are"
	noSave      = "replicas save their state by themselves"
)

func emptyArray(out *store.Replies) { out.Array(0) }
func zero(out *store.Replies)       { out.Int(0) }
