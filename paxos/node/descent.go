package node

import (
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/group"
)

// localLogs gives the transport the evidence for its check of descent: PROTOCOL.md, "Descent".
type localLogs struct{ n *Node }

func (l localLogs) Witness(id paxos.NodeID) *group.Positions {
	witness := &l.n.nodes[0].heard
	for _, other := range l.n.nodes[1:] {
		best, _ := witness.Latest(id)
		if heard, _ := other.heard.Latest(id); heard.IsAfter(best) {
			witness = &other.heard
		}
	}
	return witness
}

func (l localLogs) Prove(id paxos.NodeID, sequence uint64) group.Proof {
	for _, r := range l.n.roles.durableAcceptors {
		if r.node == id {
			return r.prove(sequence)
		}
	}
	return group.Proof{}
}

func (r *acceptorRole) prove(sequence uint64) group.Proof {
	skips, end := &r.owner.heard.Own, r.durable.WAL.Newest()
	proof := group.Proof{JoinEpoch: r.Seat(), Last: skips.Last(end, sequence), End: end, Found: end}
	if sources, complete := r.Sources(); complete {
		proof.Found, proof.Sources = skips.Found(), sources
	}
	return proof
}

// Asked repeats the health reports, which the peer has dropped so far. If the log lacks the
// position, another process has voted in this one's name, so the rollback check is repeated.
func (l localLogs) Asked(by paxos.NodeID, contains bool) {
	n := l.n
	if contains && n.reports != nil {
		n.sendReports(paxos.SetOf(by), false)
	}
	if !contains && !n.roles.durableAcceptors[0].Asks() {
		n.recallAgain()
	}
}

// isRefused reports whether a peer ignores this process, since the log of a local acceptor lacks a
// vote. Other faults are then its effects, and their advice would mislead.
func (n *Node) isRefused() bool {
	return slices.ContainsFunc(n.roles.durableAcceptors, (*acceptorRole).IsBehind)
}
