package storedtest

import (
	"fmt"
	"strings"
	"testing"

	"wirepaxos/internal/releasetest"
	"wirepaxos/paxos/delivery"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/replica"
)

// The events of the writer's first run are in the archive, and those of its last one in the log.
// Each run has a history of its own.
func TestStoredEvents(t *testing.T) {
	t.Parallel()
	dir, report := releasetest.StoredLog(t, fmt.Sprint("level-", wire.LevelRuns),
		func(dir string) string { return record(t, wire.LevelRuns, dir) })
	events := replica.EventRing{Name: "events", Dir: t.TempDir(), Bytes: 256 << 10}
	r, err := replica.Open(replica.Config{File: loadFile(t, dir), Node: 1, Machine: &Ledger{},
		Level: 1, HoldLevel: true, StateDir: releasetest.StateDir(dir, 1), Events: events})
	must(t, err)
	defer r.Close()
	must(t, r.Read(t.Context(), func() {}))
	ring, err := delivery.Open(events.Dir, events.Name)
	must(t, err)
	defer ring.Close()
	histories := map[uint64]bool{}
	var v delivery.Value
	for position := range uint64(strings.Count(report, " events\n")) {
		must(t, ring.Read(position, &v))
		if string(v.Data) != Event {
			t.Errorf("event %d is %q", position, v.Data)
		}
		histories[v.History] = true
	}
	if len(histories) != 2 {
		t.Errorf("the events have the histories %v", histories)
	}
}
