package paxos

import (
	"testing"

	"wirepaxos/paxos/internal/wire"
)

// With HoldLevel a learner advertises only the level in force, and is still recognized as plain.
func TestHoldLevel(t *testing.T) {
	for _, c := range []struct {
		hold        bool
		can, claims Level
	}{
		{false, Level{Library: 2, Application: 5}, Level{Library: 2, Application: 5}},
		{true, Level{Library: 2, Application: 5}, Level{Library: 1, Application: 3}},
		{true, Level{Library: 2, Application: AnyLevel}, Level{Library: 1, Application: AnyLevel}},
	} {
		l := &Learner{cfg: LearnerConfig{Level: c.can, HoldLevel: c.hold}}
		l.levels.level = Level{Library: 1, Application: 3}
		got := wire.LevelOf(l.hi(4, 0, &Outbox{Now: make([]Message, 0, 1)}).Token)
		if got != c.claims || l.HoldsLevel() != c.hold {
			t.Errorf("%+v: its Hi says %v, and it holds: %v", c, got, l.HoldsLevel())
		}
	}
}
