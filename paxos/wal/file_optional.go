package wal

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/sys"
)

// This file has the optional methods of a Store: those of spaceStore and endStore.

// Free returns the bytes that this user may still take on the disk.
func (f *Files) Free() (int64, error) {
	free, err := sys.FreeBytes(f.dir)
	return free, fault("statfs", f.dir, err)
}

// Discard makes a segment a sparse file of zeros. It keeps name and size, since earlier releases
// take a missing or short segment for damage.
func (f *Files) Discard(segment int) error {
	f.naming.Lock()
	defer f.naming.Unlock()
	path := f.Path(segment)
	if isMissing(path) { // it gets its name when it has its size
		path += ".new"
	}
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|unix.O_NOFOLLOW, 0o600)
	if err != nil {
		return fault("open", path, err)
	}
	defer file.Close()
	const punch = unix.FALLOC_FL_PUNCH_HOLE | unix.FALLOC_FL_KEEP_SIZE
	if unix.Fallocate(int(file.Fd()), punch, 0, int64(f.size)) != nil {
		err = file.Truncate(0)
	}
	if err == nil {
		err = file.Truncate(int64(f.size))
	}
	if err == nil {
		err = file.Sync()
	}
	if err == nil && path != f.Path(segment) {
		err = os.Rename(path, f.Path(segment))
	}
	if err != nil {
		return fault("truncation", path, err)
	}
	if err := f.syncDir(); err != nil {
		return err
	}
	return f.openSegment(segment)
}

// Discarded reports whether a segment has no blocks on the disk. A file system may count a few for
// its own records.
func (f *Files) Discarded(segment int) bool {
	file := f.file(segment)
	var stat unix.Stat_t
	if unix.Fstat(int(file.Fd()), &stat) != nil || stat.Blocks*512 >= int64(f.size)/2 {
		return false
	}
	_, err := file.Seek(0, unix.SEEK_DATA)
	return stat.Blocks == 0 || errors.Is(err, unix.ENXIO)
}

func (f *Files) endPath() string { return filepath.Join(f.dir, f.base+".end") }

// ReadEnd returns the log's end record, which is empty if there is none. It keeps the file open: a
// process that has run out of descriptors must still be able to change its segment.
func (f *Files) ReadEnd() ([]byte, error) {
	if f.end == nil {
		file, err := os.OpenFile(f.endPath(), f.flags|unix.O_NOFOLLOW|unix.O_NONBLOCK, 0)
		if errors.Is(err, fs.ErrNotExist) {
			return nil, nil
		}
		if err != nil {
			return nil, fault("open", f.endPath(), err)
		}
		f.end = file
	}
	b, err := io.ReadAll(io.NewSectionReader(f.end, 0, BlockSize))
	return b, fault("read", f.endPath(), err)
}

// WriteEnd overwrites the end record in place, so that it needs no free block after the first time.
func (f *Files) WriteEnd(b []byte) error {
	if f.end == nil {
		flags := f.flags | os.O_CREATE | unix.O_NOFOLLOW | unix.O_NONBLOCK
		file, err := os.OpenFile(f.endPath(), flags, 0o600)
		if err != nil {
			return fault("open", f.endPath(), err)
		}
		if err := f.syncDir(); err != nil {
			file.Close()
			return err
		}
		f.end = file
	}
	if _, err := f.end.WriteAt(b, 0); err != nil {
		return fault("write", f.endPath(), err)
	}
	return nil
}

// pathStore is a Store whose segments have names for messages.
type pathStore interface{ Path(segment int) string }

// A log finds these methods of its Store by type assertion.
var (
	_ endStore   = (*Files)(nil)
	_ filler     = (*Files)(nil)
	_ pathStore  = (*Files)(nil)
	_ spaceStore = (*Files)(nil)
)
