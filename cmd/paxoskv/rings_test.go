package main

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"wirepaxos/internal/sys"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
)

// Local replicas talk through rings, which go at the end, or at the next start after a kill. A copy
// of their directory runs beside them.
func TestLongRings(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	if free, err := sys.FreeBytes("/dev/shm"); err != nil || free < 1<<30 {
		t.Skip("needs 1 GB free in /dev/shm")
	}
	port, state, copied := freePorts(t), t.TempDir(), t.TempDir()
	startThree(t, port, state).end()
	f, _, err := cluster.Load(filepath.Join(state, "cluster.toml"))
	must(t, err)
	files := func() []string {
		names, _ := filepath.Glob(fmt.Sprintf("/dev/shm/wirepaxos-%016x-*", f.Cluster))
		return names
	}
	if left := files(); left != nil {
		t.Errorf("left at the end: %s", left)
	}
	must(t, os.CopyFS(copied, os.DirFS(state)))
	first, second := startThree(t, port, state), startThree(t, freePorts(t), copied)
	first.awaitWrite(0)
	var got string
	await(t, "the copy answers", func() bool {
		got = ask(second.list().Replicas[0].Addr, "EXISTS a")
		return !isRefusal(got)
	})
	second.end()
	if got != ":0" || len(files()) < 3 {
		t.Errorf("EXISTS in the copy: %s; rings: %s", got, files())
	}
	first.Kill()
	await(t, "another cluster removes the rings", func() bool {
		startThree(t, freePorts(t), t.TempDir()).end()
		return files() == nil
	})
}
