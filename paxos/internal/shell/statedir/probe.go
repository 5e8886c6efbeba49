package statedir

import (
	"fmt"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/eintr"
	"wirepaxos/paxos/internal/shell/statefile"
)

// Probe tests whether the directory's disk still takes writes, and blocks while it hangs. It sets
// the times of the open lock file and syncs it. Like a vote in an open segment of the log, that
// needs neither free space nor a file descriptor. A State without a lock syncs its directory.
func (s *State) Probe() error {
	if s.closed != nil {
		return s.closed
	}
	if s.lock == nil {
		return s.disk.SyncDir(s.dir)
	}
	if err := s.CheckLock(); err != nil {
		return err
	}
	// A sync alone would succeed without the disk, since the file has no change to write.
	err := eintr.Retry(func() error {
		return unix.UtimesNanoAt(int(s.lock.Fd()), "", nil, unix.AT_EMPTY_PATH)
	})
	if err == nil {
		err = s.lock.Sync()
	}
	if err != nil {
		return fmt.Errorf("state directory %s: %w", s.dir, statefile.WithRemedy(s.lockPath, err))
	}
	return nil
}
