package level

import (
	"testing"

	"wirepaxos/paxos/internal/core/wire"
)

func level(library, application uint32) wire.Level {
	return wire.Level{Library: library, Application: application}
}

// A learner admits the levels that it supports, and nothing at all after another one.
func TestUnsupportedLevelEndsDelivery(t *testing.T) {
	s, batch := New(level(1, 2), false), make([]byte, wire.LevelBatchSize)
	wire.PutLevelBatch(batch, level(1, 2))
	if !s.Admits(batch) || !s.Raise(level(1, 2)) || s.Raise(level(0, 2)) {
		t.Fatalf("it is at level %v", s.InForce())
	}
	wire.PutLevelBatch(batch, level(1, 3))
	if s.Admits(batch) || s.Admits(nil) || s.Require(level(0, 0)) || s.Needs() != level(1, 3) {
		t.Errorf("it goes on, and needs %v", s.Needs())
	}
}

// With a hold a learner advertises only the level in force, and is still recognized as plain.
func TestHold(t *testing.T) {
	for _, c := range []struct {
		hold        bool
		can, claims wire.Level
	}{
		{false, level(2, 5), level(2, 5)},
		{true, level(2, 5), level(1, 3)},
		{true, level(2, wire.AnyLevel), level(1, wire.AnyLevel)},
	} {
		s := New(c.can, c.hold)
		if s.Restore(level(1, 3)); s.Claimed() != c.claims || s.Held() != c.hold {
			t.Errorf("%+v: it claims %v, and holds: %v", c, s.Claimed(), s.Held())
		}
	}
}
