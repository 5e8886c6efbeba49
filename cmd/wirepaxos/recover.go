package main

import (
	"bytes"
	"fmt"
	"os"

	"github.com/spf13/cobra"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/node"
)

// addRecoveryFlags adds the disaster recovery flags of "cluster new".
func addRecoveryFlags(c *cobra.Command, dirs *node.StateDirs) {
	c.Flags().StringArrayVar(&dirs.Names, "state", nil,
		"state directory to recover from; name all survivors in one run")
	c.Flags().Uint16Var(&dirs.Keep, "keep", 0,
		"learner whose history and state to keep; also accepts a loss")
	c.Flags().Uint64Var((*uint64)(&dirs.Before), "before", 0,
		"drop the log from this instance on")
	c.Flags().BoolVar(&dirs.Drill, "drill", false,
		"try out a backup: the first directory's node becomes the only member")
}

func checkRecoveryFlags(c *cobra.Command, dirs *node.StateDirs) error {
	for _, name := range []string{"keep", "before", "drill"} {
		switch f := c.Flags().Lookup(name); {
		case f.Changed && len(dirs.Names) == 0:
			return fmt.Errorf("--%s takes --from and --state: name the old cluster's file and state "+
				"directories", name)
		case f.Changed && f.Value.String() == "0":
			return fmt.Errorf("--%s 0: want 1 or more", name)
		}
	}
	return nil
}

// recoverCluster returns the file of a new cluster that continues the one in path.
func recoverCluster(path string, id uint64, dirs *node.StateDirs) (*cluster.File, error) {
	f, err := loadFile(path)
	if err != nil {
		return nil, err
	}
	if len(dirs.Names) == 0 {
		return f, node.BeginAnew(f, id, nil, os.Stderr)
	}
	dirs.Housekeeping = isHousekeeping
	_, err = dirs.BeginAnew(f, id, os.Stderr)
	return f, err
}

// isHousekeeping reports whether a value is one that replicas submit for themselves, also while no
// client is connected. These encodings are in the logs of every release, so they do not change.
func isHousekeeping(value []byte) bool {
	const (
		read   = "\x02" // a read of package replica: it changes nothing
		marker = 4      // starts a consistency check; a node id follows
		// Prefix of a paxoskv request without a wall-clock time, which no client has sent.
		ownRequest = "\x01\x08\x00\x00\x00\x00"
	)
	commands, isOwn := bytes.CutPrefix(value, []byte(ownRequest))
	// The store's Sentinel master elections, control messages and address broadcasts all contain
	// "paxoskv". Another application's command would not.
	return string(value) == read || len(value) == 2 && value[0] == marker ||
		isOwn && (len(commands) == 0 || bytes.Contains(commands, []byte("paxoskv")))
}
