package logclock

import (
	"testing"
	"time"

	"wirepaxos/paxos/internal/core/wire"
)

// The log clock continues across a change of leader, whatever the local clocks say.
func TestClockSurvivesItsLeader(t *testing.T) {
	next := wire.MakeBallot(2, 5)
	a, leader, l := Acceptor{}, NewLeader(64), Learner{}
	a.Follow(100*wire.Tick, &wire.Message{Ballot: old, Age: 7 * wire.Tick})
	leader.Report(0, &wire.Message{Promised: a.Ballot, Age: a.Read(102 * wire.Tick)})
	leader.Begin(0)
	leader.Tick(wire.Tick + 2*wire.Tick/maxDrift) // what the copy has lost
	if !l.Take(leader.Stamp(nil, next, nil)) || l.Now != 10*wire.Tick {
		t.Errorf("the learner's clock is %d, want 10 ticks", l.Now)
	}
	if l.Take(leader.Stamp(nil, old, nil)) {
		t.Error("a batch of the old leader took effect after one of the new (T6)")
	}
}

const (
	night  = wire.Time(12 * time.Hour)
	second = wire.Time(time.Second)
)

var old = wire.MakeBallot(1, 4)

// drifting returns what a machine's clock shows when the old leader's shows t.
func drifting(t, ppm wire.Time) wire.Time { return 5*second + t + t/1e6*ppm }

// reportAfter returns the promise of an acceptor that has heard the old leader last at heard.
func reportAfter(heard, now, ppm wire.Time) *wire.Message {
	var a Acceptor
	a.Follow(drifting(heard, ppm), &wire.Message{Ballot: old, Age: heard})
	return &wire.Message{Promised: a.Ballot, Age: a.Read(drifting(now, ppm))}
}

// A copy of the clock is never ahead of the leader's, however long it has run by itself: in an
// acceptor that is cut off, or in a proposer that hangs in phase 1. PROTOCOL.md, T2 and T3.
func TestCopyIsNeverAhead(t *testing.T) {
	for _, ppm := range []wire.Time{-1000, 0, 50, 1000} {
		const maxLoss = 2 * night / maxDrift
		cutOff := reportAfter(0, night, ppm).Age
		if cutOff > night || cutOff < night-maxLoss {
			t.Errorf("%d ppm: the acceptor's copy is %v ahead", ppm, time.Duration(cutOff-night))
		}
		var next Leader
		next.Report(drifting(0, ppm), reportAfter(0, 0, 0))
		next.Begin(drifting(night, ppm))
		hung := drifting(night, ppm) + next.Ahead
		if hung > night || hung < night-maxLoss {
			t.Errorf("%d ppm: the proposer's copy is %v ahead", ppm, time.Duration(hung-night))
		}
	}
}

// An acceptor that was cut off has a late copy, but the clock does not lose that time: another
// acceptor of the quorum has heard the leader.
func TestLateCopyDelaysNothing(t *testing.T) {
	cutOff, current := reportAfter(0, night, 0), reportAfter(night-second, night, 0)
	for _, promises := range [][]*wire.Message{{cutOff, current}, {current, cutOff}} {
		var next Leader
		for _, m := range promises {
			next.Report(night, m)
		}
		next.Begin(night)
		if next.Ahead != -wire.Tick {
			t.Errorf("a second without a leader costs %v, want 1ms", time.Duration(-next.Ahead))
		}
	}
}

// A ceiling is never below the leader's clock, however old it is and however the leader rounded.
func TestCeilingIsNeverBehind(t *testing.T) {
	for _, ppm := range []wire.Time{-999, 0, 1000} {
		const stamp, proposed = 7 * wire.Tick, 8*wire.Tick - 1
		c := CeilingOf(drifting(proposed, ppm), stamp)
		for _, now := range []wire.Time{proposed, proposed + second, proposed + night} {
			bound, ok := c.At(drifting(now, ppm))
			if !ok || bound < now || bound > now+wire.Tick+3*now/maxDrift {
				t.Errorf("%d ppm: at %d ns the bound is %d", ppm, now, bound)
			}
		}
	}
	if _, ok := NoCeiling.At(second); ok {
		t.Error("there is a bound without a value")
	}
}
