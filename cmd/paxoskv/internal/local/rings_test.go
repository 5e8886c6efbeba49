package local

import (
	"os"
	"path/filepath"
	"testing"

	"wirepaxos/internal/stalltest"
)

func TestRemovedClaimComesBack(t *testing.T) {
	path := filepath.Join(t.TempDir(), "claim")
	defer keepClaim(path)()
	stalltest.Await(t, "the file is there and locked", func() bool {
		_, err := os.Stat(path)
		other := tryLock(path, 0)
		defer other.Close()
		return err == nil && other == nil
	})
}
