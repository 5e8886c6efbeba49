package paxos

import (
	"testing"

	"wirepaxos/paxos/internal/link"
)

// A leader that was cut off has proposed instances that nobody chose. Its learner knows of them.
func TestLearnerDoesNotLagBehindWhatWasNeverChosen(t *testing.T) {
	links := &link.Table{2: {Window: 1 << 16}}
	ids := []NodeID{1, 2, 3}
	l := NewLearner(LearnerConfig{ID: 1, Window: 1024, ValueBytes: 1 << 16, MTU: 1472, Retry: 10,
		Repair: 10, Lease: 1e9, Links: links,
		Members: Members{Acceptors: ids, Proposers: ids, Learners: ids}}, 0)
	l.high = 500
	beat := Message{Kind: KindHeartbeat, From: 2, Ballot: MakeBallot(2, 2), Flags: FlagTail}
	for now := Time(100); now <= 300; now += 100 {
		l.catchUpBy(now, &beat)
	}
	if l.catchUp.lagging {
		t.Error("it has all that is chosen, and says that it lags")
	}
}

// Round trips that were measured across a stall do not keep a learner lagging: it would refuse
// clients for seconds.
func TestLaggingEndsSoonAfterAStall(t *testing.T) {
	links := &link.Table{2: {Window: 1 << 16, RTT: 1e8, PTO: 5e8}}
	ids := []NodeID{1, 2, 3}
	l := NewLearner(LearnerConfig{ID: 1, Window: 1024, ValueBytes: 1 << 16, MTU: 1472, Retry: 10,
		Repair: 10, Lease: 1e9, Links: links,
		Members: Members{Acceptors: ids, Proposers: ids, Learners: ids}}, 0)
	l.leader, l.catchUp.mark = 2, 5
	beat := Message{Kind: KindHeartbeat, From: 2, Ballot: MakeBallot(2, 2), Flags: FlagTail,
		High: 5}
	l.catchUpBy(100, &beat)
	if !l.catchUp.lagging {
		t.Fatal("it is missing values, and does not lag")
	}
	l.next, links[2].Recent = 5, 1000
	l.catchUpBy(200, &beat)
	l.catchUpBy(300, &beat)
	if l.catchUp.lagging {
		t.Error("it has caught up over a short path, and still lags")
	}
}

// The heartbeats of a new leader that has skipped instances end at the low watermark.
func TestNewLeaderMakesNoLaggingLearnerFresh(t *testing.T) {
	ids := []NodeID{1, 2, 3}
	l := NewLearner(LearnerConfig{ID: 1, Window: 1024, ValueBytes: 1 << 16, MTU: 1472, Retry: 10,
		Repair: 10, Lease: 1e9, Members: Members{Acceptors: ids, Proposers: ids, Learners: ids}}, 0)
	old := Message{Kind: KindHeartbeat, From: 2, Ballot: MakeBallot(1, 2), Flags: FlagTail, High: 9}
	beat := Message{Kind: KindHeartbeat, From: 3, Ballot: MakeBallot(2, 3), Flags: FlagTail}
	l.Step(100, []Message{old, beat, beat}, NewOutbox())
	if l.Fresh(100) {
		t.Error("it is missing chosen values, and says that it is fresh")
	}
}
