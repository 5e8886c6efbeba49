package node

import (
	"io"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/config"
	"wirepaxos/paxos/internal/shell/recovery"
	"wirepaxos/paxos/internal/shell/storage"
)

// The public names of internal packages. Fields and methods are documented at the definitions, for
// example `go doc wirepaxos/paxos/internal/shell/recovery.StateDirs`.

type (
	// Sizes are the capacities of a node's queues and buffers.
	Sizes = config.Sizes
	// StateDirs are the state directories that disaster recovery reads, and its options.
	StateDirs = recovery.StateDirs
	// History says how much of the old cluster's log disaster recovery has preserved.
	History = recovery.History
)

// UsualSizes returns the default sizes.
func UsualSizes() Sizes { return config.DefaultSizes() }

// MTU returns the frame payload size that the file sets, or the default.
func MTU(f *cluster.File) int { return config.MTU(f) }

// LogBase returns the prefix of the names of a log's files.
func LogBase(s *cluster.State, role cluster.Roles) string { return storage.LogBase(s, role) }

// HostDirs returns state directories on the host's file system.
func HostDirs(names []string) *StateDirs { return recovery.HostDirs(names) }

// BeginAnew is disaster recovery: it forces a new cluster and makes f its file. Without dirs the
// new cluster is empty. Otherwise it starts from the old cluster's state in dirs, and output gets a
// report: what was found, what may be lost, and what to do next. On an error f and the directories
// are unchanged.
func BeginAnew(f *cluster.File, id uint64, dirs []string, output io.Writer) error {
	if len(dirs) == 0 {
		f.Cluster = id
		f.First = 0
		f.Firsts = nil
		return nil
	}
	_, err := HostDirs(dirs).BeginAnew(f, id, output)
	return err
}
