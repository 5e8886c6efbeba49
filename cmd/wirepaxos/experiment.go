package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/spf13/pflag"

	"wirepaxos/internal/experiment"
	"wirepaxos/paxos/cluster"
)

// An experiment is a cluster in memory that is new whenever all its nodes have restarted. It cannot
// harm another cluster: it uses only a temporary directory, and never has the id of a cluster file.

func addExperiment(flags *pflag.FlagSet, on *bool) {
	flags.BoolVar(on, "experiment", false,
		"a throwaway cluster in memory, with a cluster id of its own and no identities or "+
			"state directory; give it to all nodes, and restart them together for a new one")
}

// asExperiment gives a cluster the storage, the id and the identities of an experiment. A cluster
// without an id generates the last two when it bootstraps.
func asExperiment(f *cluster.File, flags *pflag.FlagSet) error {
	if !f.NamesStorage() {
		f.Storage = cluster.StorageMemory
	}
	switch {
	case f.Storage != cluster.StorageMemory:
		return fmt.Errorf("--experiment keeps nothing, and the storage is set to %q: leave one out",
			f.Storage)
	case flags.Changed("state-dir"), flags.Changed("join"):
		return errors.New("--experiment is a cluster of its own: leave --state-dir and --join out")
	case f.Cluster == 0:
		return nil
	}
	f.Cluster = experiment.ID(f.Cluster)
	for i := range f.Nodes {
		if n := &f.Nodes[i]; n.Roles.Has(cluster.Acceptor) {
			n.Identity = uint64(n.ID)
		}
	}
	return nil
}

// openExperiment makes the state directory of an experiment. closeExperiment removes it.
func (o *nodeFlags) openExperiment(f *cluster.File) (err error) {
	if err := asExperiment(f, o.flags); err != nil {
		return err
	}
	o.scratch, err = os.MkdirTemp("", "wirepaxos-experiment-")
	if err != nil {
		return fmt.Errorf("--experiment: %w: set TMPDIR to a directory that can be written", err)
	}
	o.state = o.scratch
	if f.Cluster == 0 {
		return nil
	}
	return f.KeepIdentities(o.state)
}

func (o *nodeFlags) closeExperiment() {
	if o.scratch != "" {
		_ = os.RemoveAll(o.scratch) // a few small files may stay
	}
}
