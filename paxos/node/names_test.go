package node

import (
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/paxos/internal/shell/health"
)

// A process that answers for a peer but has no vote may be a copy (H7).
func TestVotelessPeerIsLookedUp(t *testing.T) {
	o := newOutage(t, 1, true)
	n, peer := o.leader.node, o.first.node
	id := peer.here.Least()
	for _, votes := range []bool{true, false} {
		n.reports.Take(o.Now, id, peer.incarnation, &health.Report{Votes: votes})
		if got := n.needsLookup(o.Now, dataplane.Peer(id)); got == votes {
			t.Errorf("it votes: %v; its name is looked up: %v", votes, got)
		}
	}
}
