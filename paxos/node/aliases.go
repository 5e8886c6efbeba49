package node

import (
	"context"
	"io"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/backup"
	"wirepaxos/paxos/internal/shell/config"
	"wirepaxos/paxos/internal/shell/recovery"
	"wirepaxos/paxos/internal/shell/statedir"
)

// The public names of internal packages. Fields and methods are documented at the definitions, for
// example `go doc wirepaxos/paxos/internal/shell/recovery.StateDirs`.

type (
	// Sizes are the capacities of a node's queues and buffers.
	Sizes = config.Sizes
	// StateDirs are the state directories that disaster recovery reads, and its options.
	StateDirs = recovery.StateDirs
	// Backup describes a file of `admin backup`.
	Backup = backup.Manifest
)

// UsualSizes returns the default sizes.
func UsualSizes() Sizes { return config.DefaultSizes() }

// MTU returns the frame payload size that the file sets, or the default.
func MTU(f *cluster.File) int { return config.MTU(f) }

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

// FetchBackup copies a backup of the process behind a control socket to w. tell gets its progress.
func FetchBackup(ctx context.Context, socket string, w io.Writer, tell func(line string)) (*Backup,
	error) {
	return backup.Fetch(ctx, socket, w, tell)
}

// VerifyBackup reads a backup to its end. It fails unless every byte is right.
func VerifyBackup(r io.Reader) (*Backup, error) { return backup.Verify(r) }

// StateFiles is one node's part of a state directory.
type StateFiles = statedir.State

// OpenState locks the files of one node in dir, which it makes if it is missing.
func OpenState(dir string, id uint64, group, node uint16) (*StateFiles, error) {
	return statedir.OpenState(dir, id, group, node)
}

// Logs returns the prefix of the file names of each acceptor that has a log in a state directory.
func Logs(dir string) ([]string, error) { return statedir.Logs(dir) }

// MissingIdentity returns what to do if acceptor n has never run in a state directory, and needs an
// identity that is not there; else "". It changes nothing.
func MissingIdentity(f *cluster.File, dir string, n cluster.Node) string {
	return statedir.MissingIdentity(f, dir, n)
}
