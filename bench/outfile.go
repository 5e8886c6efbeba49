package bench

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/atomicfile"
)

// CheckFile returns an error if a result could not be written to path. Call it before a
// measurement. It changes nothing, and accepts an empty path.
func CheckFile(path string) error {
	if path == "" {
		return nil
	}
	info, err := os.Stat(path)
	switch {
	case err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, unix.ENOTDIR):
		return errors.Unwrap(err)
	case err != nil:
	case info.IsDir():
		return errors.New("it is a directory")
	case standardStream(info) != nil:
		return nil
	case !info.Mode().IsRegular():
		return unix.Access(path, unix.W_OK)
	}
	dir := filepath.Dir(followLinks(path))
	if info, err := os.Stat(dir); err != nil || !info.IsDir() {
		return fmt.Errorf("there is no directory %s", dir)
	}
	if err := unix.Access(dir, unix.W_OK|unix.X_OK); err != nil {
		return fmt.Errorf("cannot write to the directory %s: %w", dir, err)
	}
	return nil
}

// writeAtomically writes a new file and renames it, so that a reader sees the old or the new one. A
// link stays, and its target is replaced. What is no regular file, such as a pipe, is written
// directly, and so is the file that the standard output or error goes to.
func writeAtomically(path string, write func(io.Writer) error) error {
	info, err := os.Stat(path)
	if err == nil && standardStream(info) != nil {
		return write(standardStream(info))
	}
	if err == nil && !info.Mode().IsRegular() {
		f, err := os.OpenFile(path, os.O_WRONLY, 0)
		if err != nil {
			return fmt.Errorf("bench: %w", err)
		}
		defer f.Close()
		return write(f)
	}
	if err := atomicfile.Replace(followLinks(path), 0o644, atomicfile.Unique, write); err != nil {
		return fmt.Errorf("bench: cannot write %s: %w", path, err)
	}
	return nil
}

// standardStream returns the standard output or error if that goes to a file, and otherwise nil.
func standardStream(file fs.FileInfo) *os.File {
	for _, stream := range []*os.File{os.Stdout, os.Stderr} {
		if info, err := stream.Stat(); err == nil && os.SameFile(file, info) {
			return stream
		}
	}
	return nil
}

// followLinks returns the name at the end of a chain of links. No file needs to have it.
func followLinks(path string) string {
	const maxLinks = 40 // as in Linux
	for range maxLinks {
		dir, name := filepath.Split(path)
		if resolved, err := filepath.EvalSymlinks(dir); err == nil {
			dir, path = resolved+"/", filepath.Join(resolved, name)
		}
		target, err := os.Readlink(path)
		if err != nil {
			break
		}
		if path = target; !filepath.IsAbs(target) {
			path = dir + target // Join would drop a ".." that follows a link
		}
	}
	return path
}
