package remedy

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/tier"
)

func TestEachCauseHasItsAdvice(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "missing")
	for errno, want := range map[unix.Errno]string{unix.ENOSPC: "free some space",
		unix.EMFILE: "ulimit -n", unix.ENFILE: "fs.file-max", unix.EIO: "kernel's log",
		unix.EACCES: dir + " has mode drwx"} {
		got := For(path, &fs.PathError{Op: "open", Path: path, Err: errno})
		if !strings.Contains(got, want) {
			t.Errorf("%v: %q, want %q", errno, got, want)
		}
	}
}

func TestOwner(t *testing.T) {
	tier.System(t)
	path, want := "/", "it is owned by root, and this process runs as user "
	if os.Geteuid() == 0 {
		path = t.TempDir()
		want = "it is owned by user 7, and this process runs as root"
		if err := os.Chown(path, 7, 7); err != nil {
			t.Skipf("needs a second user: %v", err)
		}
	}
	if got := For(path, unix.EACCES); !strings.HasPrefix(got, want) {
		t.Errorf("%q, want %q", got, want)
	}
}
