package wal

import (
	"testing"

	"wirepaxos/paxos"
)

// The votes of a segment may get their commit records in a later one. The learner needs the segment
// until a checkpoint has those instances, although the acceptor has trimmed them.
func TestCommitKeepsTheSegmentOfItsVote(t *testing.T) {
	const votes, all = 60, 150 // the votes fill more segments than the log keeps in reserve
	x := newShared(t)
	for i := range paxos.Instance(votes) {
		x.accept(i, batchOf(i), 0)
	}
	for i := range paxos.Instance(votes) {
		x.deliver(i, batchOf(i), true)
	}
	x.choose(votes, all)
	x.settle()
	if got := instancesIn(t, x.salvage().History(0)); len(got) != all {
		t.Errorf("a start finds %d instances of %d: %v", len(got), all, got)
	}
}
