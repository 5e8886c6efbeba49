package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"syscall"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/atomicfile"
	"wirepaxos/paxos/internal/shell/paced"
	"wirepaxos/paxos/internal/shell/remedy"
)

// Disk is the part of a file system that State uses. Tests and the simulator have their own.
type Disk interface {
	Open(path string) (io.ReadCloser, error) // fs.ErrNotExist only if it does not exist
	List(dir string) ([]string, error)       // the names in it
	Create(path string) (DiskFile, error)    // empty, to write; replaces what was there
	Rename(from, to string) error            // atomic
	Remove(path string) error
	SyncDir(dir string) error // makes renames and new files durable
}

// DiskFile is a file that is being written.
type DiskFile interface {
	io.Writer
	Sync() error
	Close() error
}

// maxStateBytes limits the size of a small state file.
const maxStateBytes = 1 << 16

// read reads a small state file.
func read(d Disk, path string) ([]byte, error) {
	file, err := d.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(io.LimitReader(file, maxStateBytes))
}

// hostDisk is the machine's file system.
type hostDisk struct{}

// Open refuses links, pipes and devices: a state file is none of them.
func (hostDisk) Open(path string) (io.ReadCloser, error) {
	file, err := os.OpenFile(path, os.O_RDONLY|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
	if err != nil {
		return nil, err
	}
	info, err := file.Stat()
	if err == nil && !info.Mode().IsRegular() {
		err = errors.New("it is not a regular file")
	}
	if err != nil {
		file.Close()
		return nil, err
	}
	return file, nil
}

func (hostDisk) List(dir string) (names []string, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, err
}

func (hostDisk) Create(path string) (DiskFile, error) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC|unix.O_NOFOLLOW, 0o600)
	if err != nil {
		return nil, err // not a nil *os.File in a non-nil interface
	}
	return paced.New(file), nil
}

func (d hostDisk) Rename(from, to string) error {
	return d.unlink(to, func() error { return os.Rename(from, to) })
}

func (d hostDisk) Remove(path string) error {
	return d.unlink(path, func() error { return os.Remove(path) })
}

func (d hostDisk) unlink(path string, do func() error) error {
	return paced.Unlink(path, do, func() error { return d.SyncDir(filepath.Dir(path)) })
}

func (hostDisk) SyncDir(dir string) error { return atomicfile.SyncDir(dir) }

// syncNewDir makes an empty directory durable, whoever has created it: it syncs the directories
// above it on its file system. Otherwise a power cut may take it away with all synced files.
func syncNewDir(d Disk, dir string) error {
	if names, err := d.List(dir); err != nil || len(names) > 0 {
		return nil // the first use of the directory reports an error
	}
	for ; hasParent(dir); dir += "/.." { // not filepath.Dir: the path may have symbolic links
		err := d.SyncDir(dir + "/..")
		if err != nil && !errors.Is(err, fs.ErrPermission) && !errors.Is(err, unix.EROFS) {
			return err
		}
	}
	return nil
}

// hasParent reports whether a directory has another above it on its file system.
func hasParent(dir string) bool {
	own, err := os.Stat(dir)
	parent, parentErr := os.Stat(dir + "/..")
	if err != nil || parentErr != nil || os.SameFile(own, parent) {
		return false
	}
	return own.Sys().(*syscall.Stat_t).Dev == parent.Sys().(*syscall.Stat_t).Dev
}

// lockFile opens and locks path for this process. The lock (flock(2)) ends with the process, also
// after kill -9. Close the file with forksafe.CloseLocked.
func lockFile(path string) (*os.File, error) {
	file, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE|unix.O_NOFOLLOW, 0o600)
	if err != nil {
		err = fmt.Errorf("lock %s: %w", filepath.Base(path), withRemedy(path, err))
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

// reason returns an error of package os without the path, which the message around it has.
func reason(err error) error {
	if inner := errors.Unwrap(err); inner != nil {
		return inner
	}
	return err
}

// withRemedy returns the reason of a failed operation on path, followed by advice.
func withRemedy(path string, err error) error {
	if !errors.As(err, new(unix.Errno)) { // the file system has not failed
		return reason(err)
	}
	return fmt.Errorf("%w: %s", reason(err), remedy.For(path, err))
}

// unreadable returns the error about a file that may be intact. until says what has to wait.
func unreadable(path, until string, err error) error {
	return fmt.Errorf("%s cannot be read, and until it can, %s: %w", path, until,
		withRemedy(path, err))
}
