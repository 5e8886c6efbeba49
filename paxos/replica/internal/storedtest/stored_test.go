package storedtest

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"wirepaxos/internal/ports"
	"wirepaxos/internal/releasetest"
	"wirepaxos/internal/stalltest"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/replica"
)

// A replica restores the checkpoint of each library level, and replays its log, to the state that
// the writer had. Both hold an unfinished large command, and the level's calls and deadlines.
func TestStoredLogs(t *testing.T) {
	t.Parallel()
	for level := range uint32(wire.LibraryLevel + 1) {
		name := fmt.Sprint("level-", level)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, want := releasetest.StoredLog(t, name, func(dir string) string {
				return record(t, level, dir)
			})
			_, l := replay(t, loadFile(t, dir), level, dir)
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

// loadFile returns the cluster file of a stored log, with free ports.
func loadFile(t *testing.T, dir string) *cluster.File {
	f, _, err := cluster.Load(filepath.Join(dir, releasetest.ClusterFile))
	must(t, err)
	port := reservePorts(t)
	for i := range f.Nodes {
		f.Nodes[i].Port = uint16(port + i)
	}
	return f
}

// start starts a replica of a stored log, which runs until the test ends.
func start(t *testing.T, f *cluster.File, id uint16, dir string) (*replica.Replica, *Ledger) {
	l := &Ledger{}
	r, err := replica.Open(replica.Config{File: f, Node: id, Machine: l, Level: 1, HoldLevel: true,
		StateDir: releasetest.StateDir(dir, id), Warn: t.Logf})
	must(t, err)
	t.Cleanup(func() { r.Close() })
	return r, l
}

// replay starts the first replica, and returns a copy of its ledger once that has the whole log.
func replay(t *testing.T, f *cluster.File, level uint32, dir string) (*replica.Replica, *Ledger) {
	r, l := start(t, f, 1, dir)
	// A replica that cannot use its log waits for ever. Its mutant must fail before go test ends.
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ticksLeft := 300
	stalltest.Start(t, 100*time.Millisecond, func() {
		ticksLeft--
		if ticksLeft == 0 {
			cancel()
		}
	})
	var replayed Ledger
	must(t, r.Read(ctx, func() { replayed = *l }))
	if got := status(t, r).Learners[0].Level.Library; got != level {
		t.Errorf("the log has library level %d", got)
	}
	return r, &replayed
}

func status(t *testing.T, r *replica.Replica) *control.Status {
	s, err := r.Status()
	must(t, err)
	return s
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
