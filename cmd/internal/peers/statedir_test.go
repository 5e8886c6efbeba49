//go:build system || long

package peers

import (
	"testing"

	"github.com/spf13/cobra"

	"wirepaxos/internal/sys"
	"wirepaxos/paxos/cluster"
)

func TestDirectoryInMemoryMustBeNamed(t *testing.T) {
	if !sys.Volatile("/dev/shm") || sys.Volatile("/var/tmp") {
		t.Skip("needs a tmpfs at /dev/shm, and a disk at /var/tmp")
	}
	const inMemory, onDisk = "/dev/shm/no such folder/state", "/var/tmp/no such folder/state"
	for _, want := range []struct {
		dir       string
		storage   cluster.Storage
		isNamed   bool
		isRefused bool
	}{
		{inMemory, cluster.StorageWAL, false, true},
		{inMemory, cluster.StorageWAL, true, false},
		{inMemory, cluster.StorageMemory, false, false},
		{onDisk, cluster.StorageWAL, false, false},
	} {
		c := &cobra.Command{}
		c.Flags().String("state-dir", want.dir, "")
		c.Flags().Lookup("state-dir").Changed = want.isNamed
		err := CheckStateDir(c, &cluster.File{Cluster: 1, Storage: want.storage}, want.dir)
		if (err != nil) != want.isRefused {
			t.Errorf("%+v: %v", want, err)
		}
	}
}
