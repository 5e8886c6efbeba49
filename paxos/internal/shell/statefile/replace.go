package statefile

import (
	"fmt"
	"io"
	"path/filepath"

	"wirepaxos/internal/atomicfile"
)

// Replace replaces a file of dir atomically and durably with the output of write.
//
// After a failed fsync the kernel may have dropped data, and a second fsync would not report it. So
// each attempt rewrites the whole file.
func Replace(d Disk, dir, name string, write func(io.Writer) error) error {
	path := filepath.Join(dir, name)
	temporary := path + atomicfile.Suffix // the lock keeps others away
	step, err := writeSynced(d, temporary, write)
	if err == nil {
		step, err = "rename", d.Rename(temporary, path)
	}
	if err != nil {
		_ = d.Remove(temporary)
	} else {
		step, err = "fsync", d.SyncDir(dir)
	}
	if err == nil {
		return nil
	}
	return fmt.Errorf("state directory %s: %s of %s: %w", dir, step, name,
		WithRemedy(temporary, err))
}

// writeSynced writes and syncs a file. It returns the name of the step that failed.
func writeSynced(d Disk, path string, write func(io.Writer) error) (step string, err error) {
	file, err := d.Create(path)
	if err != nil {
		return "create", err
	}
	if err := write(file); err != nil {
		file.Close()
		return "write", err
	}
	if err := file.Sync(); err != nil {
		file.Close()
		return "fsync", err
	}
	return "close", file.Close()
}

// Writes returns a function that writes data.
func Writes(data []byte) func(io.Writer) error {
	return func(w io.Writer) error {
		_, err := w.Write(data)
		return err
	}
}
