package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/disktest"
	"wirepaxos/internal/tier"
)

// smallDisk returns the directory of a new file system, which ends with the test's process at the
// latest.
func smallDisk(t *testing.T, size string) (dir string) {
	at := t.TempDir()
	if err := unix.Mount("tmpfs", at, "tmpfs", 0, "size="+size); err != nil {
		t.Skipf("needs to mount a tmpfs: %v", err)
	}
	root, err := os.Open(at)
	must(t, errors.Join(err, unix.Unmount(at, unix.MNT_DETACH)))
	t.Cleanup(func() { root.Close() })
	return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), root.Fd())
}

// ownDisk starts a replica again, with its state on a small file system, whose directory it
// returns.
func (p *processes) ownDisk(i int) (dir string) {
	dir = smallDisk(p.t, "256m")
	p.stop(i)
	state := filepath.Join(dir, "state")
	err := os.CopyFS(state, os.DirFS(filepath.Join(p.state, fmt.Sprint("replica", i+1))))
	must(p.t, err)
	p.flags[i] = []string{"--state-dir", state}
	p.run(i)
	return dir
}

// When two replicas' disks are full, clients of all three get an error. Writes resume once space is
// freed.
func TestLongFullDisks(t *testing.T) {
	tier.Long(t)
	p := startProcesses(t)
	fills := []string{filepath.Join(p.ownDisk(0), "fill"), filepath.Join(p.ownDisk(1), "fill")}
	for _, path := range fills {
		disktest.Fill(t, path)
	}
	for i := range p.replicas {
		said := ""
		await(t, fmt.Sprintf("replica %d says that a disk is full", i+1), func() bool {
			said = ask(p.address(i), "SET a "+strings.Repeat("x", 60_000))
			return strings.HasPrefix(said, "-MISCONF ")
		})
		if !strings.Contains(said, "is full") || !strings.Contains(said, "free some space") {
			t.Errorf("replica %d says %s", i+1, said)
		}
	}
	p.stop(1)
	p.stop(2)
	await(t, "without a quorum the disk is named too", func() bool {
		said := ask(p.address(0), "SET a 1")
		return strings.HasPrefix(said, "-CLUSTERDOWN ") && strings.Contains(said, "no space left")
	})
	p.start(2)
	for _, path := range fills {
		must(t, os.Remove(path))
	}
	p.start(1)
	for i := range p.replicas {
		await(t, "writes are taken again", func() bool {
			return ask(p.address(i), "SET a 1") == "+OK"
		})
	}
}
