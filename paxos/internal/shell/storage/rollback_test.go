package storage

import (
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// The doubt about a rollback is on disk while it lasts. Afterwards the log is past the position
// that a peer has recorded, so that no later start doubts again.
func TestRolledBackLogPassesTheRecordedPosition(t *testing.T) {
	const recorded = 1 << 40
	dir := t.TempDir()
	x := newTenant(t, dir, 1)
	x.Recall(x.log.WAL.Newest(), 1e7)
	word := paxos.Message{Kind: wire.KindWord, From: 2, Generation: 1, Flags: wire.FlagRecorded}
	wire.SetWALPosition(&word, recorded)
	x.step(word)
	if !newTenant(t, dir, 1).log.NodeLog.found.RolledBack() {
		t.Fatal("a restart forgets the rollback")
	}
	x.Trust()
	x.pass(1e9)
	next := newTenant(t, dir, 1).log
	if err := next.NodeLog.found.Doubt(); err != nil || next.WAL.Newest() <= recorded {
		t.Errorf("the log ends at %d, with the doubt %v", next.WAL.Newest(), err)
	}
}
