package local

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// The supervisor holds a POSIX record lock on its cluster file. The kernel names the holder of such
// a lock, and drops it when that process ends, so no stored process id can go stale.

// markSupervisor takes that lock until file is closed. The process must not open the cluster file
// meanwhile, since closing any descriptor of it drops the lock.
func markSupervisor(path string) (file *os.File, err error) {
	file, err = os.Open(path)
	if err == nil { // on a file system without locks the replicas run, and Stop has an error
		_ = unix.FcntlFlock(file.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_RDLCK})
	}
	return file, err
}

// supervisor returns the id of the process that supervises a state directory, or 0.
func supervisor(dir string) int {
	file, err := os.Open(filepath.Join(dir, clusterFileName))
	if err != nil {
		return 0
	}
	defer file.Close()
	holder := unix.Flock_t{Type: unix.F_WRLCK}
	if unix.FcntlFlock(file.Fd(), unix.F_GETLK, &holder) != nil || holder.Type == unix.F_UNLCK {
		return 0
	}
	return max(0, int(holder.Pid))
}

// stopTimeout is how long Stop waits.
const stopTimeout = time.Minute

// Stop ends the process that runs Serve on a state directory, and waits until it and its replicas
// have ended. It reports whether any ran. The caller must be another process.
func Stop(dir string) (ran bool, err error) {
	file, err := os.Open(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	defer file.Close()
	signalled := 0
	for end := time.Now().Add(stopTimeout); time.Now().Before(end); ran = true {
		if unix.Flock(int(file.Fd()), unix.LOCK_SH|unix.LOCK_NB) == nil { // see lock
			return ran, nil
		}
		if signalled == 0 {
			signalled, err = terminate(dir)
		}
		if err != nil {
			return true, err
		}
		time.Sleep(10 * time.Millisecond)
	}
	if signalled == 0 {
		return true, fmt.Errorf("the process that has %s is not found: it may be in another "+
			"container: end it with `kill`", dir)
	}
	return true, fmt.Errorf("process %d has not ended within %v: end it with `kill -9 %[1]d`",
		signalled, stopTimeout)
}

// terminate sends SIGTERM to the supervisor, if there is one, and returns its id.
func terminate(dir string) (pid int, err error) {
	pid = supervisor(dir)
	if pid == 0 {
		return 0, nil
	}
	p, err := os.FindProcess(pid) // a pidfd, which never refers to a later process with that id
	if err != nil {
		return 0, err
	}
	defer p.Release()
	if supervisor(dir) != pid {
		return 0, nil
	}
	if err := p.Signal(syscall.SIGTERM); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return 0, fmt.Errorf("process %d: %w: ask as the user who started it", pid, err)
	}
	return pid, nil
}
