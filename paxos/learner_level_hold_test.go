package paxos

import "testing"

// A learner that holds the level claims only the one in force, and still shows that it is plain.
func TestHoldLevel(t *testing.T) {
	for _, c := range []struct {
		hold        bool
		can, claims Level
	}{
		{false, Level{2, 5}, Level{2, 5}},
		{true, Level{2, 5}, Level{1, 3}},
		{true, Level{2, AnyLevel}, Level{1, AnyLevel}},
	} {
		l := &Learner{cfg: LearnerConfig{Level: c.can, HoldLevel: c.hold}}
		l.levels.level = Level{1, 3}
		got := levelOf(l.hi(4, 0, &Outbox{Now: make([]Message, 0, 1)}).Token)
		if got != c.claims || l.HoldsLevel() != c.hold {
			t.Errorf("%+v: its Hi says %v, and it holds: %v", c, got, l.HoldsLevel())
		}
	}
}
