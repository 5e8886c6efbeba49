package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"wirepaxos/paxos/cluster"
)

// The commands acceptor, proposer and learner need a cluster file with a cluster id. A cluster that
// bootstraps itself, as that of --peers does, has only replicas.

// narrowToSingleRole hides the flags that a role cannot use. They still parse, so that all roles of
// a machine can share their options and variables.
func narrowToSingleRole(c *cobra.Command, role cluster.Roles) {
	c.Use = role.String() + " --id N [flags]"
	useless := []string{"peers", "join", "bootstrap", "no-bootstrap"}
	if role != cluster.Learner {
		useless = append(useless, "check")
	}
	for _, name := range useless {
		c.Flags().Lookup(name).Hidden = true
	}
	c.Flags().Lookup("storage").Usage = "wal or memory, in place of the file's; the same on all nodes"
}

// checkSingleRole refuses a single role in a cluster of replicas, where it would run all three.
func checkSingleRole(f *cluster.File, role cluster.Roles) error {
	if f.Cluster != 0 || role == cluster.Replica || role == cluster.Client {
		return nil
	}
	return fmt.Errorf("%s lists only replicas, which have all roles: run `wirepaxos replica` with "+
		"the same flags, or name this %s in a cluster file with a cluster id (`wirepaxos cluster "+
		"new`)", f.Name, role)
}
