// Package disktest serves only this project's tests: it makes file systems for them.
package disktest

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// Btrfs returns an empty directory on a btrfs of its own, of 128 MiB. Only this process sees it,
// and the kernel removes it with the process at the latest.
func Btrfs(t *testing.T) (dir string) {
	t.Helper()
	image, at := filepath.Join(t.TempDir(), "image"), t.TempDir()
	err := os.WriteFile(image, nil, 0o600)
	if err := errors.Join(err, os.Truncate(image, 128<<20)); err != nil {
		t.Fatal(err)
	}
	for _, c := range [][]string{{"mkfs.btrfs", "-q", image}, {"mount", "-o", "loop", image, at}} {
		if out, err := exec.Command(c[0], c[1:]...).CombinedOutput(); err != nil {
			t.Skipf("needs to mount a btrfs on a loop device: %s: %v %s", c[0], err, out)
		}
	}
	root, err := os.Open(at)
	// A lazily unmounted file system lives as long as one of its files is open.
	if err := errors.Join(err, unix.Unmount(at, unix.MNT_DETACH)); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { root.Close() })
	return fmt.Sprintf("/proc/self/fd/%d", root.Fd())
}

// Fill creates a file that takes up all free space of its file system.
func Fill(t *testing.T, path string) {
	t.Helper()
	f, err := os.Create(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	at := int64(0)
	for size := int64(1 << 30); size >= 4096; {
		switch err := unix.Fallocate(int(f.Fd()), 0, at, size); {
		case err == nil:
			at += size
		case errors.Is(err, unix.ENOSPC):
			size /= 2
		default:
			t.Fatal(err)
		}
	}
}
