// Package atomicfile replaces a file by writing another and renaming it. A reader sees the old
// content or the new one.
package atomicfile

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// Flags say how a file is replaced.
type Flags int

const (
	// Unique picks a temporary name that no other writer or file has, and ignores the umask.
	// Without it the name ends in Suffix, and the next call overwrites what a crash has left.
	Unique Flags = 1 << iota

	SyncData // the content is on disk before the rename
	syncName // the rename is on disk before the call returns

	Durable = SyncData | syncName
)

// Suffix ends the name of the temporary file, unless that is Unique.
const Suffix = ".new"

// Write is Replace with content that is in memory.
func Write(path string, mode fs.FileMode, flags Flags, content []byte) error {
	return Replace(path, mode, flags, func(w io.Writer) error {
		_, err := w.Write(content)
		return err
	})
}

// Replace replaces or creates a file. It leaves no temporary file. After an error the old file
// stays, unless only the sync of the directory has failed.
func Replace(path string, mode fs.FileMode, flags Flags, write func(io.Writer) error) error {
	f, err := create(path, mode, flags)
	if err != nil {
		return err
	}
	err = write(f)
	if err == nil && flags&Unique != 0 && mode != 0o600 { // CreateTemp's mode needs no call
		err = f.Chmod(mode)
	}
	if err == nil && flags&SyncData != 0 {
		err = f.Sync()
	}
	if closing := f.Close(); err == nil {
		err = closing
	}
	if err == nil {
		err = os.Rename(f.Name(), path)
	}
	if err != nil {
		os.Remove(f.Name())
	} else if flags&syncName != 0 {
		err = SyncDir(filepath.Dir(path))
	}
	return err
}

func create(path string, mode fs.FileMode, flags Flags) (*os.File, error) {
	if flags&Unique == 0 {
		return os.OpenFile(path+Suffix, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, mode)
	}
	f, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+".partial-*")
	if err != nil { // the random name would tell the user nothing
		return nil, fmt.Errorf("%s: %w", filepath.Dir(path), errors.Unwrap(err))
	}
	return f, nil
}

// SyncDir makes the renames and new files in a directory durable.
func SyncDir(dir string) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	return d.Sync()
}
