package statedir

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"

	"golang.org/x/sys/unix"

	"wirepaxos/paxos/internal/shell/statefile"
)

// lockFile opens and locks path for this process. The lock (flock(2)) ends with the process, also
// after kill -9. Close the file with forksafe.CloseLocked.
func lockFile(path string) (*os.File, error) {
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|unix.O_NOFOLLOW, 0o600)
	if err != nil {
		err = fmt.Errorf("lock %s: %w", filepath.Base(path), statefile.WithRemedy(path, err))
		if errors.Is(err, fs.ErrPermission) { // the default directory may not be the one meant
			err = fmt.Errorf("%w; check --state-dir too", err)
		}
		return nil, err
	}
	err = unix.Flock(int(file.Fd()), unix.LOCK_EX|unix.LOCK_NB)
	if errors.Is(err, unix.EWOULDBLOCK) {
		holder := lockHolder(file)
		file.Close()
		return nil, fmt.Errorf("is run by %s already: end that one first", holder)
	}
	if err != nil {
		file.Close()
		return nil, fmt.Errorf("lock: flock: %w: name a directory on a file system with locks", err)
	}
	// The pid is only for error messages. A full disk has better use for its block: see save.
	if err := file.Truncate(0); err == nil {
		_, _ = file.WriteAt(fmt.Appendf(nil, "%d\n", os.Getpid()), 0)
	}
	return file, nil
}

// lockHolder returns "pid N" of the process that holds a lock.
func lockHolder(file *os.File) string {
	var b [32]byte
	n, _ := file.ReadAt(b[:], 0)
	pid, err := strconv.Atoi(string(bytes.TrimSpace(b[:n])))
	if err != nil {
		return "another process"
	}
	return fmt.Sprintf("pid %d", pid)
}
