//go:build system || long

package rig

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"wirepaxos/bench"
	"wirepaxos/internal/sys"
	"wirepaxos/paxos/cluster"
)

// durable runs a small cluster with logs in this process. It returns its report, and the directory
// of its cluster file.
func durable(t *testing.T, state string) (report *bench.Report, dir string) {
	t.Helper()
	c := NewConfig()
	c.Transport, c.Idle = cluster.TransportMem, cluster.IdleBlock
	c.Storage, c.StateDir = cluster.StorageWAL, state
	c.Load.Values, c.Load.Duration, c.Load.Warmup = 100, 0, 0
	r, err := Start(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	if err = r.Load(t.Context()); err == nil {
		report, err = r.Check(t.Context())
	}
	if stopped := r.Stop(); err != nil || stopped != nil {
		t.Fatal(err, stopped)
	}
	return report, r.Dir
}

// A state directory that was named stays. Any other goes with the cluster.
func TestStateDir(t *testing.T) {
	t.Setenv("TMPDIR", t.TempDir())
	state := filepath.Join(t.TempDir(), "state")
	for _, named := range []string{"", state} {
		_, dir := durable(t, named)
		if _, err := os.Stat(dir); !os.IsNotExist(err) {
			t.Errorf("state directory %q: %s is there: %v", named, dir, err)
		}
	}
	if logs, _ := filepath.Glob(filepath.Join(state, "*-n[123].log-1")); len(logs) != 3 {
		t.Errorf("left in %s: %v, want the logs of 3 acceptors", state, logs)
	}
}

// A log in memory is not durable: the report says so, and what to do.
func TestVolatileStateDir(t *testing.T) {
	onDisk, inMemory := t.TempDir(), "/dev/shm"
	if sys.Volatile(onDisk) || !sys.Volatile(inMemory) {
		t.Skipf("needs %s on a disk and %s in memory", onDisk, inMemory)
	}
	inMemory, err := os.MkdirTemp(inMemory, "wirepaxos-test-")
	if err != nil {
		t.Skipf("needs to write to memory: %v", err)
	}
	defer os.RemoveAll(inMemory)
	for dir, want := range map[string]string{onDisk: "wal", inMemory: "wal on tmpfs"} {
		r, _ := durable(t, dir)
		notes := strings.Join(r.Notes, "\n")
		if r.Storage != want || strings.Contains(notes, "--state-dir") != (dir == inMemory) {
			t.Errorf("%s: storage %q, want %q; notes %q", dir, r.Storage, want, notes)
		}
	}
}
