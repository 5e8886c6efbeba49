package paxos

import "testing"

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
