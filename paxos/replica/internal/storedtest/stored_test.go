package storedtest

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"wirepaxos/internal/ports"
	"wirepaxos/internal/releasetest"
	"wirepaxos/internal/stalltest"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/replica"
)

// A replica restores the checkpoint of each library level, and replays its log, to the state that
// the writer had. Both hold an unfinished large command, and the level's calls and deadlines.
func TestStoredLogs(t *testing.T) {
	for level := range uint32(wire.LibraryLevel + 1) {
		t.Run(fmt.Sprint("level-", level), func(t *testing.T) {
			t.Parallel()
			dir, want := releasetest.StoredLog(t, level, func(dir string) string {
				return record(t, level, dir)
			})
			l := replay(t, level, dir)
			if got := l.Report(); got != want {
				t.Fatalf("the replica has\n%s\nand the writer had\n%s", got, want)
			}
			if first := strings.Count(want, "level 0,"); l.Restored != first {
				t.Errorf("the checkpoint has %d commands, want the %d of the first run", l.Restored,
					first)
			}
		})
	}
}

func replay(t *testing.T, level uint32, dir string) *Ledger {
	f, _, err := cluster.Load(filepath.Join(dir, releasetest.ClusterFile))
	must(t, err)
	port := reservePorts(t)
	for i := range f.Nodes {
		f.Nodes[i].Port = uint16(port + i)
	}
	l := &Ledger{}
	r, err := replica.Open(replica.Config{File: f, Node: 1, StateDir: releasetest.StateDir(dir, 1),
		Machine: l, Level: 1, HoldLevel: true, Warn: t.Logf})
	must(t, err)
	defer r.Close()
	ctx, cancel := context.WithTimeout(t.Context(), stalltest.Timeout)
	defer cancel()
	must(t, r.Read(ctx, func() {}))
	status, err := r.Status()
	must(t, err)
	if got := status.Learners[0].Level.Library; got != level {
		t.Errorf("the log has library level %d", got)
	}
	return l
}

// reservePorts returns the first of three UDP ports.
func reservePorts(t *testing.T) int {
	port, release, err := ports.Reserve()
	must(t, err)
	t.Cleanup(release)
	return port + ports.Above
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
