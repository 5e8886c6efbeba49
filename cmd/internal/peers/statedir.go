package peers

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"wirepaxos/internal/sys"
	"wirepaxos/paxos/cluster"
)

// StateDir returns the state directory of a self-bootstrapping cluster. dir is the value of
// --state-dir. Only root can create the default, so other users fall back to ~/.local/state if it
// is missing. An existing fallback directory wins, so that installing a package cannot hide it.
func StateDir(c *cobra.Command, dir string) string {
	home, err := os.UserHomeDir()
	if c.Flags().Changed("state-dir") || os.Geteuid() == 0 || err != nil {
		return dir
	}
	return userStateDir(home, dir)
}

func userStateDir(home, dir string) string {
	own := filepath.Join(home, ".local", "state", filepath.Base(dir))
	if exists(dir) && !exists(own) {
		return dir
	}
	return own
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}

// CheckStateDir refuses a log in the default state directory if that is in memory, as on a machine
// without a disk. dir is the value of --state-dir, and need not exist yet.
func CheckStateDir(c *cobra.Command, f *cluster.File, dir string) error {
	if f.Storage != cluster.StorageWAL || c.Flags().Changed("state-dir") {
		return nil
	}
	if f.Cluster == 0 {
		dir = StateDir(c, dir)
	}
	existing := dir
	for !exists(existing) && existing != filepath.Dir(existing) {
		existing = filepath.Dir(existing)
	}
	if !sys.Volatile(existing) {
		return nil
	}
	return fmt.Errorf("the default state directory %s is in memory, so a reboot of most replicas "+
		"loses the data: mount a disk there. To run in memory, add --state-dir %[1]s", dir)
}
