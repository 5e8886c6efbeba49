package atomicfile

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"
)

// A file is replaced as a whole or not at all, and no temporary file stays.
func TestReplace(t *testing.T) {
	defer syscall.Umask(syscall.Umask(0o027))
	for flags, mode := range map[Flags]fs.FileMode{0: 0o640, Durable: 0o640, Unique: 0o644} {
		dir := t.TempDir()
		path := filepath.Join(dir, "file")
		for _, text := range []string{"the first", "second"} {
			if err := Write(path, 0o644, flags, []byte(text)); err != nil {
				t.Fatal(err)
			}
		}
		err := Replace(path, 0o600, flags, func(w io.Writer) error {
			_, _ = io.WriteString(w, "half")
			return io.ErrShortWrite
		})
		text, _ := os.ReadFile(path)
		files, _ := os.ReadDir(dir)
		if !errors.Is(err, io.ErrShortWrite) || string(text) != "second" || len(files) != 1 {
			t.Fatalf("flags %d: a failed write returns %v, leaves %q, %v", flags, err, text, files)
		}
		if info, _ := files[0].Info(); info.Mode() != mode {
			t.Errorf("flags %d: mode %v, want %v", flags, info.Mode(), mode)
		}
		if err := Write(dir+"/no/file", 0o600, flags, nil); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("flags %d: in a missing directory: %v", flags, err)
		}
	}
}
