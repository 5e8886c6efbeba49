package statedir

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/disktest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/internal/shell/statefile"
)

func openToProbe(t *testing.T, dir string) *State {
	t.Helper()
	s, err := OpenState(filepath.Join(dir, "state"), 7, 1, 3)
	noErrors(t, err)
	t.Cleanup(func() { s.Close() })
	noErrors(t, s.Probe())
	return s
}

// A node votes on a full disk, even on one that copies each block that is written.
func TestProbeNeedsNoSpace(t *testing.T) {
	tier.System(t)
	dir := disktest.Btrfs(t)
	s := openToProbe(t, dir)
	disktest.Fill(t, filepath.Join(dir, "ballast"))
	block := statefile.Writes(make([]byte, 1<<16))
	if err := s.Replace("block", block); !errors.Is(err, unix.ENOSPC) {
		t.Fatalf("the disk is not full: %v", err)
	}
	for range 20 {
		noErrors(t, s.Probe())
	}
}

func TestProbeFailsOnAFailedDisk(t *testing.T) {
	tier.System(t)
	image, dir := filepath.Join(t.TempDir(), "image"), t.TempDir()
	steps := [][]string{{"mkfs.ext4", "-q", image, "8M"}, {"mount", "-o", "loop", image, dir}}
	for _, c := range steps {
		if out, err := exec.Command(c[0], c[1:]...).CombinedOutput(); err != nil {
			t.Skipf("needs to mount an ext4 on a loop device: %s: %v %s", c[0], err, out)
		}
	}
	t.Cleanup(func() { noErrors(t, unix.Unmount(dir, unix.MNT_DETACH)) })
	s := openToProbe(t, dir)
	// After an error of its device ext4 stops in the same way.
	noErrors(t, unix.Mount("", dir, "", unix.MS_REMOUNT, "abort"))
	if s.Probe() == nil {
		t.Error("the probe passes on a file system that has stopped")
	}
}

func TestProbeWritesToTheLockFile(t *testing.T) {
	s := openToProbe(t, t.TempDir())
	noErrors(t, unix.Utimes(s.lockPath, make([]unix.Timeval, 2)), s.Probe())
	info, err := os.Stat(s.lockPath)
	noErrors(t, err)
	if info.ModTime().Unix() == 0 {
		t.Error("the probe has changed nothing that the disk must store")
	}
}
