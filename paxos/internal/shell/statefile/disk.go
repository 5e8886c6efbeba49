package statefile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/atomicfile"
	"wirepaxos/internal/sys"
	"wirepaxos/paxos/internal/shell/paced"
	"wirepaxos/paxos/internal/shell/remedy"
)

// Disk is the part of a file system that state directories use. Tests and the simulator have their
// own.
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

// Read reads a small state file.
func Read(d Disk, path string) ([]byte, error) {
	file, err := d.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return io.ReadAll(io.LimitReader(file, maxStateBytes))
}

// HostDisk is the machine's file system.
type HostDisk struct{}

// Open refuses links, pipes and devices: a state file is none of them.
func (HostDisk) Open(path string) (io.ReadCloser, error) {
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

func (HostDisk) List(dir string) (names []string, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return names, err
}

func (HostDisk) Create(path string) (DiskFile, error) {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC|unix.O_NOFOLLOW, 0o600)
	if err != nil {
		return nil, err // not a nil *os.File in a non-nil interface
	}
	return paced.New(file), nil
}

func (d HostDisk) Rename(from, to string) error {
	return d.unlink(to, func() error { return os.Rename(from, to) })
}

func (d HostDisk) Remove(path string) error {
	return d.unlink(path, func() error { return os.Remove(path) })
}

func (d HostDisk) unlink(path string, do func() error) error {
	return paced.Unlink(path, do, func() error { return d.SyncDir(filepath.Dir(path)) })
}

func (HostDisk) SyncDir(dir string) error { return atomicfile.SyncDir(dir) }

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

// Reason returns an error of package os without the path, which the message around it has.
func Reason(err error) error {
	if inner := errors.Unwrap(err); inner != nil {
		return inner
	}
	return err
}

// WithRemedy returns the reason of a failed operation on path, followed by advice.
func WithRemedy(path string, err error) error {
	if !errors.As(err, new(unix.Errno)) { // the file system has not failed
		return Reason(err)
	}
	return fmt.Errorf("%w: %s", Reason(err), remedy.For(path, err))
}

// Unreadable returns the error about a file that may be intact. until says what has to wait.
func Unreadable(path, until string, err error) error {
	return fmt.Errorf("%s cannot be read, and until it can, %s: %w", path, until,
		WithRemedy(path, err))
}

// MakeDir makes a state directory if it is missing. That gives no acceptor a right to vote:
// if the disk is not mounted, the directory has no identity.
func MakeDir(dir string) error {
	if dir == "" {
		return errors.New("state directory is missing: name one on a disk that survives a reboot")
	}
	_, err := os.Stat(dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, unix.ENOTDIR) {
		return fmt.Errorf("state directory %s: %w", dir, WithRemedy(dir, err)) // it may exist
	}
	err = os.MkdirAll(dir, 0o700)
	if err == nil {
		err = syncNewDir(HostDisk{}, dir)
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, fs.ErrExist): // although Stat has found nothing
		return fmt.Errorf("state directory %s: a symbolic link in its path leads nowhere: mount "+
			"the disk that it points to, or correct the link", dir)
	case errors.Is(err, unix.ENOSPC), errors.Is(err, unix.EDQUOT), sys.IsBadBlock(err):
		return fmt.Errorf("state directory %s: %w", dir, WithRemedy(dir, err))
	}
	return fmt.Errorf("state directory %s: %w: name one that this user can write with --state-dir",
		dir, Reason(err))
}
