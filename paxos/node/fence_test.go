package node

import (
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
)

// N4: a member counts for another cluster's fence unless it has lost its vote. It does count during
// its rollback check.
func TestOnlyMembersWithAVoteCountForAFence(t *testing.T) {
	f := rigFile(t)
	r := newRig(t, f, "m", nil)
	n := r.node
	acceptor := r.roleOf(acceptor3, cluster.Acceptor).owner.acceptor
	size := n.voters()
	if got := n.votersIfVoting(); got != size || size == 0 {
		t.Fatalf("a voter names %d of %d voters", got, size)
	}
	acceptor.Recall(1, 1e9)
	if got := n.votersIfVoting(); got != size || !acceptor.Asks() {
		t.Errorf("in its rollback check it names %d of %d voters", got, size)
	}
	acceptor.Acceptor = paxos.NewAcceptor(paxos.AcceptorConfig{ID: acceptor3,
		Members: f.Members(), Window: 2, ValueBytes: 1 << 20, MTU: n.mtu})
	if got := n.votersIfVoting(); got != 0 {
		t.Errorf("without a vote it names %d voters", got)
	}
	if n.voters() != size {
		t.Error("without a vote it does not look for rivals of its own cluster")
	}
}
