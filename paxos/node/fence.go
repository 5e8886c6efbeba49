package node

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/bootstrap"
)

// The fence keeps a cluster that was recovered from a disaster from serving beside another cluster
// with the same past. Package bootstrap has its rules.

// addFence sets up the fence, if the cluster was bootstrapped and has had a disaster recovery.
func (n *Node) addFence(c *Config) {
	self, err := bootstrap.Parse(c.File.Charter)
	if err != nil || !self.IsRecovered() {
		return
	}
	for _, r := range n.roles.acceptors {
		n.fence, n.fenced = bootstrap.NewFence(self, c.Draw), r.localRole
	}
}

// tickFence asks the other replicas for their cluster, and reports a rival.
func (n *Node) tickFence() {
	s, before := n.fenced, n.fence.Rival()
	n.fence.Tick(n.now, n.voters(), func(h bootstrap.Header) { n.net.SendBootstrap(h, nil) })
	if n.fence.Rival() != before {
		n.hooks.notice(Notice{Node: s.node, Role: s.kind,
			Event: paxos.Event{Kind: paxos.EventFenced, Node: n.fence.Rival()}})
	}
}

// voters returns the size of the membership, or 0 if no local acceptor is in it.
func (n *Node) voters() int {
	for _, r := range n.roles.acceptors {
		if m := r.Members(); m.Has(r.node) {
			return m.Size()
		}
	}
	return 0
}

// votersIfVoting is voters for the answers to other clusters' fences: it returns 0 for a member
// that has lost its vote. An acceptor in its rollback check has not, and may vote at any moment.
func (n *Node) votersIfVoting() int {
	for _, r := range n.roles.acceptors {
		if r.Seat() != 0 {
			return n.voters()
		}
	}
	return 0
}

// noteRival adds another cluster with the same past to the verdict. Health warnings have the rest.
func (n *Node) noteRival(now paxos.Time, h *control.ClusterHealth) {
	switch {
	case n.fence.Rival() != 0: // the advice for a lost quorum would mislead
		h.Causes = []string{n.fence.Describe()}
	case n.roster.HasRival(now):
		h.Causes = append(h.Causes, "nodes of another cluster with the same past are running, "+
			`and may answer clients: see "Two clusters that meet" in the runbook`)
	default:
		return
	}
	h.Verdict = max(h.Verdict, control.Degraded)
}

// isFencedOff reports whether a closed fence drops a message. The rollback check goes on behind it.
func isFencedOff(m paxos.Message) bool {
	return m.Kind != wire.KindRecall && m.Kind != wire.KindWord && m.Kind != wire.KindMembers
}
