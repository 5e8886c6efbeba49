package local

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/mem"
	"wirepaxos/internal/sys"
	"wirepaxos/internal/wait"
	"wirepaxos/paxos/node"
)

// The replicas communicate through shared-memory rings named after the cluster. The supervisor
// holds a lock file next to the rings, which node.RemoveRings also removes.
const ringLock = "wirepaxos-%016x-local"

// minSharedMemory is the free shared memory required. The rings take only 25 MB of it.
const minSharedMemory = 200 << 20

// claimRings locks a cluster's rings. It returns nil if shared memory is scarce or a copy of the
// state directory is running. The replicas then use UDP.
func claimRings(cluster uint64) *os.File {
	removeOrphans()
	if free, err := sys.FreeBytes(mem.DefaultDir); err != nil || free < minSharedMemory {
		return nil
	}
	return tryLock(filepath.Join(mem.DefaultDir, fmt.Sprintf(ringLock, cluster)), os.O_CREATE)
}

// keepClaim makes and locks the file of claimRings again whenever it was removed, until stop.
func keepClaim(path string) (stop func()) {
	var held *os.File // Close accepts nil
	end := wait.Every(time.Second, func(context.Context) {
		if next := tryLock(path, os.O_CREATE); next != nil {
			held.Close()
			held = next
		}
	})
	return func() {
		end()
		held.Close()
	}
}

// removeOrphans removes the rings that killed runs have left.
func removeOrphans() {
	paths, _ := filepath.Glob(filepath.Join(mem.DefaultDir, "wirepaxos-*-local"))
	for _, path := range paths {
		var cluster uint64
		if _, err := fmt.Sscanf(filepath.Base(path), ringLock, &cluster); err != nil {
			continue
		}
		if held := tryLock(path, 0); held != nil {
			releaseRings(cluster, held)
		}
	}
}

func releaseRings(cluster uint64, held *os.File) {
	_ = node.RemoveRings(cluster) // on failure, the rings remain as orphans
	held.Close()
}

// tryLock returns a locked file of this user that is still at its path, or nil.
func tryLock(path string, flags int) *os.File {
	file, err := os.OpenFile(path, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK|flags, 0o600)
	if err != nil {
		return nil
	}
	var st unix.Stat_t
	if fd := int(file.Fd()); unix.Flock(fd, unix.LOCK_EX|unix.LOCK_NB) != nil ||
		unix.Fstat(fd, &st) != nil || st.Nlink == 0 || int(st.Uid) != os.Geteuid() {
		file.Close()
		return nil
	}
	return file
}
