package checkpoint

import (
	"reflect"
	"slices"
	"testing"

	"wirepaxos/paxos/internal/core/lineage"
	"wirepaxos/paxos/internal/core/logclock"
	"wirepaxos/paxos/internal/core/session"
	"wirepaxos/paxos/internal/core/wire"
)

var first = (&wire.Members{Acceptors: []wire.NodeID{1, 2, 3}}).FirstMembership()

// A checkpoint at level 0 has the format from before levels. Older programs reject any other: they
// read an entry of client 0 as a time or a membership.
func TestLevel(t *testing.T) {
	h := Head{Members: first}
	if b := h.Append(nil); len(b) != 0 {
		t.Errorf("a state of level 0 has %d bytes", len(b))
	}
	h.Level.Application = 1
	entry := h.Append(nil)
	_, isTime := logclock.Load(entry)
	_, isMembership := wire.DecodeMembership(entry[8:])
	if le.Uint64(entry) != 0 || isTime || isMembership {
		t.Errorf("% x can be read as a time (%v) or a membership (%v)", entry, isTime, isMembership)
	}
}

// Learners of 0.2.0 take each entry with terms for that of the level.
func TestTerms(t *testing.T) {
	var history lineage.History
	for round := range uint64(21) {
		history.AddRun([]byte("value"), wire.Level{})
		history.EndBatch(wire.MakeBallot(1+round, 4), history.Count())
	}
	h := Head{Members: first, Level: wire.Level{Application: 3}, Terms: history.Log().Terms}
	entries := slices.Collect(slices.Chunk(h.Append(nil), session.EntrySize))
	if len(entries) != 3 {
		t.Fatalf("%d entries", len(entries))
	}
	for _, entry := range entries {
		if one, _, ok := Read(entry, first); !ok || one.Level != h.Level || one.Time != h.Time {
			t.Errorf("an entry reads as level %v, %v", one.Level, ok)
		}
	}
	again, sessions, ok := Read(append(h.Append(nil), 9), first)
	if !ok || len(sessions) != 1 || !reflect.DeepEqual(again, h) {
		t.Errorf("it reads %+v, %v", again, ok)
	}
}
