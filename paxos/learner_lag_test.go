package paxos

import (
	"testing"

	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/wire"
)

// The heartbeats of a new leader that has skipped instances end at the low watermark.
func TestNewLeaderMakesNoLaggingLearnerFresh(t *testing.T) {
	ids := []NodeID{1, 2, 3}
	l := NewLearner(LearnerConfig{ID: 1, Window: 1024, ValueBytes: 1 << 16, MTU: 1472, Retry: 10,
		Repair: 10, Lease: 1e9, Members: Members{Acceptors: ids, Proposers: ids, Learners: ids}}, 0)
	old := Message{Kind: wire.KindHeartbeat, From: 2, Ballot: wire.MakeBallot(1, 2),
		Flags: wire.FlagTail, High: 9}
	beat := Message{Kind: wire.KindHeartbeat, From: 3, Ballot: wire.MakeBallot(2, 3),
		Flags: wire.FlagTail}
	l.Step(100, []Message{old, beat, beat}, NewOutbox())
	if l.Fresh(100) {
		t.Error("it is missing chosen values, and says that it is fresh")
	}
}

// A learner that cannot keep up has a backlog only while a leader shows that the cluster serves.
func TestBacklogNeedsALeader(t *testing.T) {
	ids := []NodeID{1, 2, 3}
	var toLeader link.State
	l := NewLearner(LearnerConfig{ID: 1, Window: 1024, ValueBytes: 1 << 16, MTU: 1472, Retry: 10,
		Repair: 10, Lease: 1e9, LeaderTimeout: 100, Links: &link.Table{2: &toLeader},
		Members: Members{Acceptors: ids, Proposers: ids, Learners: ids}}, 0)
	beat := Message{Kind: wire.KindHeartbeat, From: 2, Ballot: wire.MakeBallot(1, 2)}
	l.Step(100, []Message{beat}, NewOutbox())
	toLeader.RTT = 1e9
	if _, lags := l.Backlog(100); !lags {
		t.Error("it keeps up, although news of later instances may wait in a queue")
	}
	toLeader.RTT = 0
	beat.High = 9
	l.Step(100, []Message{beat}, NewOutbox())
	if n, lags := l.Backlog(100); lags {
		t.Errorf("a backlog of %d instances, which may never be chosen", n)
	}
	toLeader.RTT = 1e9
	if n, _ := l.Backlog(100); n != 9 {
		t.Errorf("a backlog of %d instances behind a queue, want 9", n)
	}
	toLeader.RTT = 0
	beat.Flags = wire.FlagTail
	l.Step(100, []Message{beat}, NewOutbox())
	if n, _ := l.Backlog(100); n != 9 {
		t.Errorf("a backlog of %d instances, want 9", n)
	}
	l.Tick(1000, NewOutbox())
	if n, lags := l.Backlog(100); lags {
		t.Errorf("a backlog of %d instances without a leader", n)
	}
}

// A queue of a second lengthens the timeouts, but does not make a learner with a backlog fresh.
func TestBacklogBehindAQueueIsNotFresh(t *testing.T) {
	const second = Time(1e9)
	for flags, want := range map[uint8]bool{0: true, wire.FlagTail: false} {
		ids := []NodeID{1, 2, 3}
		l := NewLearner(LearnerConfig{ID: 1, Window: 1024, ValueBytes: 1 << 16, MTU: 1472,
			Retry: 1e7, Repair: 1e7, Lease: 2 * second, LeaderTimeout: second / 5,
			Members: Members{Acceptors: ids, Proposers: ids, Learners: ids},
			Links:   &link.Table{2: {RTT: second, PTO: second}}}, 0)
		beat := Message{Kind: wire.KindHeartbeat, From: 2, Ballot: wire.MakeBallot(1, 2)}
		l.Step(second, []Message{beat, beat}, NewOutbox())
		beat.Flags, beat.High = flags, 9
		l.Step(4*second, []Message{beat}, NewOutbox())
		if l.Fresh(4*second) != want {
			t.Errorf("after a heartbeat with the flags %d it is fresh: %v", flags, !want)
		}
	}
}
