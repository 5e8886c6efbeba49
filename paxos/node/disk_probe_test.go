package node

import (
	"os"
	"syscall"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/wal"
)

func TestDiskProbe(t *testing.T) {
	const lifetime, step = 2e9, 1e8
	dir := t.TempDir()
	state, err := cluster.OpenState(dir, 1, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	defer state.Close()
	var hung *wal.Work
	p := newDiskProbe("node 1", state, func(w *wal.Work) { hung = w })
	now := paxos.Time(1e9)
	// expect asks at each step for a lifetime.
	expect := func(want bool, when string) {
		t.Helper()
		for end := now + lifetime; now < end; now += step {
			if p.works(now, lifetime) != want {
				t.Fatalf("%s the probe does not report %v", when, want)
			}
		}
	}
	expect(false, "while the first write hangs")
	p.start = atOnce
	atOnce(hung)
	if p.works(now, lifetime) {
		t.Error("a write counts that began a lifetime ago")
	}
	expect(true, "on a working disk")
	if files, _ := os.ReadDir(dir); len(files) != 1 {
		t.Errorf("beside the lock, files are left: %v", files)
	}
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	now += lifetime
	expect(false, "after the loss of the directory")
	p.write = wal.NewWork("node 1", "has a full disk", func() error { return syscall.ENOSPC })
	now += lifetime
	p.works(now, lifetime)
	expect(true, "on a full disk")
}
