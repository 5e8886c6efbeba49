// Package paced writes and removes large files in small, synced steps.
//
// A vote waits for a synchronous write, and that waits for whatever the disk was given before it.
// The page cache would hand over a whole checkpoint at once, and freeing its blocks takes as long
// on some disks. In steps, a vote waits for one step at most.
package paced

import (
	"os"
	"sync/atomic"

	"golang.org/x/sys/unix"

	_ "wirepaxos/internal/linuxonly"
)

const (
	// Step is the maximum number of bytes between two syncs.
	Step = 1 << 20

	// freeStep is the number of bytes that are freed at once.
	freeStep = 8 << 20
)

// file is the part of os.File that File paces.
type file interface {
	ReadAt(b []byte, at int64) (int, error)
	WriteAt(b []byte, at int64) (int, error)
	Truncate(size int64) error
	Sync() error
	Close() error
}

// File is a file that is synced after each Step of writes. ReadAt and WriteAt are safe for
// concurrent use.
type File struct {
	file
	orphaned func() (size int64)
	end      int64 // offset of the next Write
	unsynced atomic.Int64
}

// New takes over a file that is open for writing.
func New(f *os.File) *File {
	return &File{file: f, orphaned: func() int64 { return orphanedSize(f) }}
}

// Write appends to what earlier calls have written.
func (f *File) Write(b []byte) (int, error) {
	n, err := f.WriteAt(b, f.end)
	f.end += int64(n)
	return n, err
}

// WriteAt implements io.WriterAt.
func (f *File) WriteAt(b []byte, at int64) (written int, err error) {
	for written < len(b) && err == nil {
		n := min(len(b)-written, max(1, Step-int(f.unsynced.Load())))
		n, err = f.file.WriteAt(b[written:written+n], at+int64(written))
		written += n
		if f.unsynced.Add(int64(n)) >= Step && err == nil {
			f.unsynced.Store(0)
			err = f.Sync()
		}
	}
	return written, err
}

// Close closes the file. If that frees its blocks, it frees them in steps.
func (f *File) Close() error {
	for size := f.orphaned() - freeStep; size > 0; size -= freeStep {
		if f.Truncate(size) != nil || f.Sync() != nil {
			break // Close frees the rest
		}
	}
	return f.file.Close()
}

// orphanedSize returns the size of a file that has no name and is open nowhere else, or else 0. A
// backup may have a hard link to it, or still be reading it. The kernel grants a write lease only
// if there is no other open file: see fcntl(2).
func orphanedSize(f *os.File) int64 {
	var stat unix.Stat_t
	if unix.Fstat(int(f.Fd()), &stat) != nil || stat.Nlink > 0 || stat.Size <= freeStep {
		return 0
	}
	if _, err := unix.FcntlInt(f.Fd(), unix.F_SETLEASE, unix.F_WRLCK); err != nil {
		return 0
	}
	return stat.Size
}

// Unlink calls unlink, which removes or replaces the file at path. It then frees the blocks of a
// large file in steps, once the directory is synced: a crash must not bring back a truncated file.
func Unlink(path string, unlink, syncDir func() error) error {
	if info, err := os.Lstat(path); err != nil || info.Size() <= freeStep {
		return unlink()
	}
	old, err := os.OpenFile(path, os.O_WRONLY|unix.O_NOFOLLOW, 0)
	if err != nil {
		return unlink()
	}
	err = unlink()
	if err == nil {
		err = syncDir()
	}
	if err != nil {
		old.Close()
		return err
	}
	_ = New(old).Close() // nothing was written
	return nil
}
