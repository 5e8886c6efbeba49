package logclock

import (
	"testing"

	"wirepaxos/paxos/internal/wire"
)

// The log clock continues across a change of leader, whatever the local clocks say.
func TestClockSurvivesItsLeader(t *testing.T) {
	old, next := wire.MakeBallot(1, 4), wire.MakeBallot(2, 5)
	a, leader, l := Acceptor{}, NewLeader(64), Learner{}
	a.Follow(100*wire.Tick, &wire.Message{Ballot: old, Age: 7 * wire.Tick})
	leader.Report(0, &wire.Message{Promised: a.Ballot, Age: a.Read(102 * wire.Tick)})
	leader.Begin(0)
	leader.Tick(wire.Tick)
	if !l.Take(leader.Stamp(nil, next, nil)) || l.Now != 10*wire.Tick {
		t.Errorf("the learner's clock is %d, want 10 ticks", l.Now)
	}
	if l.Take(leader.Stamp(nil, old, nil)) {
		t.Error("a batch of the old leader took effect after one of the new (T6)")
	}
}
