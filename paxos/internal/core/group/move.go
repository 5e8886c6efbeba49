package group

import "wirepaxos/paxos/internal/core/wire"

// Move says how the list of acceptors has changed: it has the old position of each new one, or -1.
// Each table that is indexed by position follows the list by Reorder.
type Move [wire.MaxAcceptors]int8

// NewMove returns the move from the list that was has indexed to acceptors.
func NewMove(was *Index, acceptors []wire.NodeID) (m Move) {
	for k := range m {
		m[k] = -1
		if k < len(acceptors) {
			m[k] = was[acceptors[k]]
		}
	}
	return m
}

// Reorder moves the entries of a table. Those of new acceptors are zero.
func Reorder[T any](m *Move, table *[wire.MaxAcceptors]T) {
	var next [wire.MaxAcceptors]T
	for k, old := range m {
		if old >= 0 {
			next[k] = table[old]
		}
	}
	*table = next
}

// Bits is Reorder for a set in which bit k is acceptor k.
func (m *Move) Bits(set uint8) (next uint8) {
	for k, old := range m {
		if old >= 0 {
			next |= set >> old & 1 << k
		}
	}
	return next
}

// Reorder makes the ledger follow the list of acceptors.
func (v *Ledger) Reorder(m *Move) {
	Reorder(m, &v.joinEpoch)
	Reorder(m, &v.first)
	Reorder(m, &v.acked)
}

// SetMembers replaces the lists of nodes.
func (g *View) SetMembers(m *wire.Members) Move {
	move := NewMove(&g.Acceptor, m.Acceptors)
	g.Members, g.Acceptor = *m, NewIndex(m.Acceptors)
	g.Proposer, g.Learner = NewIndex(m.Proposers), NewIndex(m.Learners)
	g.Voters.Set(g.Membership, &g.Acceptor)
	return move
}
