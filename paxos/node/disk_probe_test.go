package node

import (
	"os"
	"syscall"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/wal"
)

func TestDiskProbe(t *testing.T) {
	const grace, step = 25e7, 1e8
	dir := t.TempDir()
	state, err := statedir.OpenState(dir, 1, 1, 1)
	if err != nil {
		t.Fatal(err)
	}
	defer state.Close()
	var hung *wal.Work
	p := newDiskProbe("node 1", state, func(w *wal.Work) { hung = w })
	now := paxos.Time(1e9)
	// expect asks at each step for a second.
	expect := func(want bool, when string) {
		t.Helper()
		for end := now + 1e9; now < end; now += step {
			if p.works(now, grace) != want {
				t.Fatalf("%s the probe does not report %v", when, want)
			}
		}
	}
	expect(false, "while the first write hangs")
	p.start = atOnce
	atOnce(hung)
	expect(true, "on a working disk")
	withoutDescriptors(t, func() {
		expect(true, "without a free file descriptor")
		expect(true, "still without one")
	})

	// skip lets the success of the last write pass.
	skip := func() {
		now += grace
		p.works(now, grace)
		now += grace
	}
	p.start = func(w *wal.Work) { hung = w }
	skip()
	expect(false, "soon after the disk has stopped")
	if err := os.RemoveAll(dir); err != nil {
		t.Fatal(err)
	}
	p.start = atOnce
	atOnce(hung)
	expect(false, "after the loss of the directory")
}

// The disk may move away right after any call. One later call and its grace may still miss that.
func TestProbeKeepsNoOldSuccess(t *testing.T) {
	const grace = 25e7
	hasDisk := true
	p := &diskProbe{write: wal.NewWork("node 1", "fails", func() error { return nil })}
	p.start = func(w *wal.Work) {
		if hasDisk {
			atOnce(w)
		}
	}
	p.works(1e9, grace)
	if !p.works(2e9, grace) {
		t.Fatal("a working disk is not reported")
	}
	hasDisk = false
	p.works(2e9+grace/2, grace)
	if p.works(3e9, grace) {
		t.Error("it reports a write from before the previous call")
	}
}

// withoutDescriptors calls do while the process can open no file. The test must not be parallel.
func withoutDescriptors(t *testing.T, do func()) {
	t.Helper()
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit) }()
	none := syscall.Rlimit{Max: limit.Max}
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &none); err != nil {
		t.Fatal(err)
	}
	do()
}
