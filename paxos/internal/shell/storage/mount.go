package storage

import (
	"crypto/rand"
	"fmt"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/sys"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/statedir"
)

// MountID identifies a state directory as this machine has mounted it since its boot. Two processes
// with the same id exclude each other by the directory's lock. If the id cannot be found out,
// the result is random.
func MountID(s *statedir.State) uint64 {
	var dir unix.Stat_t
	boot := []byte(sys.BootID())
	if unix.Stat(s.Dir(), &dir) != nil {
		boot = []byte(rand.Text())
	}
	return wire.Digest(fmt.Append(boot, dir.Dev, dir.Ino)) | 1
}
