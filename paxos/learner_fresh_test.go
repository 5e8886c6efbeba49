package paxos

import "testing"

// A learner is as fresh as the latest heartbeat whose end of the log it has reached.
func TestFreshness(t *testing.T) {
	const s = Time(1e9)
	l := &Learner{}
	for _, step := range []struct {
		rule       string
		at         Time
		ballot     Ballot // 0: no heartbeat comes
		high, next Instance
		fresh      bool
	}{
		{"no leader was heard", 0, 0, 0, 0, false},
		{"it starts with a backlog", 1, 1, 1000, 0, false},
		{"heartbeats alone do not help", s, 1, 2000, 999, false},
		{"it has reached an end that is too old", 3 * s, 1, 3000, 1000, false},
		{"it has caught up, under load", 4 * s, 1, 4000, 3000, true},
		{"it falls behind", 5 * s, 1, 5000, 3999, false},
		{"a new leader has a shorter log", 6 * s, 2, 3999, 3999, false},
		{"that end is reached", 6*s + 1, 2, 3999, 3999, true},
		{"an election is short", 7 * s, 0, 0, 3999, true},
		{"the quorum is lost", 8 * s, 0, 0, 3999, false},
	} {
		if step.ballot != 0 {
			l.fresh.note(step.at, step.ballot, step.high, step.next)
		}
		if l.Fresh(step.at) != step.fresh {
			t.Errorf("%s: fresh is %v", step.rule, !step.fresh)
		}
	}
}
