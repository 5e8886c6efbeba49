package server

import "wirepaxos/cmd/paxoskv/store"

// noCluster is what a Redis without cluster mode says. Clients ask to find out.
var noCluster = refuse("This instance has cluster support disabled")

// otherCommands answer what tools ask, and say why the rest is not there.
var otherCommands = []command{
	row("config|rewrite", 2, 0, refuse("The server is running without a config file")),
	row("cluster", -2, 0, noCluster),
	row("asking", 1, 0, noCluster),
	row("latency", -2, parent, nil),
	row("latency|latest", 2, 0, say(noneOfMany)),
	row("latency|history", 3, 0, say(noneOfMany)),
	row("latency|reset", -2, 0, say(zero)),
	row("slowlog", -2, parent, nil),
	row("slowlog|get", -2, 0, say(noneOfMany)),
	row("slowlog|len", 2, 0, say(zero)),
	row("slowlog|reset", 2, 0, say(ok)),
	row("module", -2, parent, nil),
	row("module|list", 2, 0, say(noneOfMany)),
	row("acl", -2, parent, nil),
	row("acl|whoami", 2, 0, say(func(out *store.Replies) { out.Text("default") })),
	row("debug", -2, 0, refuse("DEBUG is not allowed: it could make replicas differ")),
	row("shutdown", -1, direct, refuse("end the process of this replica: clients go on at the others")),
	row("replicaof", 3, 0, noReplicaOf),
	row("slaveof", 3, 0, noReplicaOf),
	row("failover", -1, 0, refuse("there is nothing to fail over: each replica takes writes")),
	row("save", 1, 0, noSave),
	row("bgsave", -1, 0, noSave),
	row("bgrewriteaof", 1, 0, noSave),
	row("monitor", 1, 0, refuse("this server has no MONITOR")),
}

var (
	noReplicaOf = refuse("the cluster file says which replicas there are")
	noSave      = refuse("replicas save their state by themselves")
)

func noneOfMany(out *store.Replies) { out.Array(0) }
func zero(out *store.Replies)       { out.Int(0) }
