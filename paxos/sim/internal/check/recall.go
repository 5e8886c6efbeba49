package check

import (
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
)

// recall checks the rollback detection of a restarted acceptor (PROTOCOL.md, W5):
//
//	recall    when it stops waiting, the nodes that answered make a quorum with it
//	rollback  once an answer is past the end of its WAL, however late, it gives up its join epoch
type recall struct {
	ignore
	suite     *Suite
	ledger    *ledger
	acceptors [paxos.MaxNodes]recalling
}

// recalling is the state of one start of an acceptor.
type recalling struct {
	waits     bool
	joinEpoch paxos.Epoch   // at the start
	answered  paxos.NodeSet // itself included; empty: it asks nobody
	provedBy  paxos.NodeID  // its answer proves a rollback; 0: none does
}

func (c *recall) onStart(a *Actor) {
	if a.Role != cluster.Acceptor {
		return
	}
	r := &c.acceptors[a.Node]
	*r = recalling{}
	if a.Asks && !a.Misled {
		*r = recalling{waits: true, joinEpoch: a.Seat, answered: paxos.SetOf(a.Node)}
	}
}

func (c *recall) onStep(a *Actor, in []paxos.Message) {
	r := &c.acceptors[a.Node]
	if a.Role != cluster.Acceptor || r.answered == 0 {
		return
	}
	for i := range in {
		m := &in[i]
		if m.Kind != wire.KindWord || m.Token != uint64(a.Incarnation) || r.answered.Has(m.From) {
			continue
		}
		r.answered |= paxos.SetOf(m.From)
		joinEpoch := paxos.Epoch(m.Generation)
		isLater := m.Sequence > a.Logged && m.Flags&wire.FlagValues == 0 // else it is recorded: W6
		if joinEpoch > r.joinEpoch || (joinEpoch == r.joinEpoch && isLater) {
			r.provedBy = m.From
		}
	}
	if a.Asks {
		return
	}
	if r.waits && !c.ledger.isAnyQuorum(r.answered) {
		c.suite.Fail("recall", "%v stops waiting, and the %d nodes that answered are no quorum with it",
			a, r.answered.Len()-1)
	}
	r.waits = false
	if r.provedBy != 0 && a.Seat != 0 && a.Seat == r.joinEpoch {
		c.suite.Fail("rollback", "%v keeps join epoch %d, although node %d proved a rollback",
			a, a.Seat, r.provedBy)
	}
}

// BackUp notes what acceptors have promised and accepted by now. Call restore before they start
// from a backup of this moment, if no running node can tell them: they keep their join epochs.
func (s *Suite) BackUp(ids []paxos.NodeID) (restore func()) {
	var saved []acceptor
	for _, id := range ids {
		e := s.acceptors.nodes[id]
		e.votes, e.maybe = slices.Clone(e.votes), slices.Clone(e.maybe)
		e.told.votes = slices.Clone(e.told.votes)
		saved = append(saved, e)
	}
	return func() {
		for i, id := range ids {
			s.acceptors.nodes[id] = saved[i]
		}
	}
}
