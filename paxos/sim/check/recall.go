package check

import (
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
)

// recall checks when a restarted acceptor stops waiting for answers (PROTOCOL.md, W5):
//
//	recall  those that have answered make a quorum with it, in some membership
type recall struct {
	ignore
	suite    *Suite
	ledger   *ledger
	answered [paxos.MaxNodes]paxos.NodeSet // by acceptor, itself included; empty: it does not wait
}

func (c *recall) onStart(a *Actor) {
	if a.Role != cluster.Acceptor {
		return
	}
	c.answered[a.Node] = 0
	if a.Asks && !a.Misled {
		c.answered[a.Node] = paxos.SetOf(a.Node)
	}
}

func (c *recall) onStep(a *Actor, in []paxos.Message) {
	answered := &c.answered[a.Node]
	if a.Role != cluster.Acceptor || *answered == 0 {
		return
	}
	for i := range in {
		if m := &in[i]; m.Kind == paxos.KindWord && m.Token == uint64(a.Incarnation) {
			*answered |= paxos.SetOf(m.From)
		}
	}
	if a.Asks {
		return
	}
	isQuorum := func(m membership) bool {
		n := 0
		for id, joinEpoch := range m.joinEpochs {
			if joinEpoch != 0 && answered.Has(paxos.NodeID(id)) {
				n++
			}
		}
		return n >= m.quorum()
	}
	if !slices.ContainsFunc(c.ledger.memberships, isQuorum) {
		c.suite.Fail("recall", "%v stops waiting, and the %d nodes that answered are no quorum with it",
			a, answered.Len()-1)
	}
	*answered = 0
}
