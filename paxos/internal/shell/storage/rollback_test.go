package storage

import (
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/wire"
)

// A restart does not forget that the log is behind a recorded position.
func TestRolledBackLogIsMarked(t *testing.T) {
	dir := t.TempDir()
	x := newTenant(t, dir, 1)
	x.Recall(x.log.WAL.Newest(), 1e7)
	word := paxos.Message{Kind: wire.KindWord, From: 2, Generation: 1, Flags: wire.FlagRecorded}
	wire.SetWALPosition(&word, 1<<40)
	x.step(word)
	x.pass(1e9)
	if !newTenant(t, dir, 1).log.NodeLog.found.RolledBack() {
		t.Error("a restart forgets the rollback")
	}
}

// The note has the skipped positions without the usual delay, so a crash does not lose them.
func TestSkippedPositionsAreNotedAtOnce(t *testing.T) {
	dir := t.TempDir()
	x := newTenant(t, dir, 1)
	x.log.NodeLog.KeepPositions(new(group.Positions))
	x.log.NodeLog.SkipPositions()
	x.step()
	var found group.Positions
	newTenant(t, dir, 1).log.NodeLog.KeepPositions(&found)
	if last := found.Own.Last(1<<60, group.MinSkip); last != 0 {
		t.Errorf("the log seems to have position %d", last)
	}
}
