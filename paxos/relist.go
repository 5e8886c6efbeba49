package paxos

import (
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/wire"
)

// The lists of nodes change with the roster. They only say whom a role talks to: Membership decides
// whose votes count. So roles may get a new list at different times, and a wrong one costs progress
// alone. Call SetMembers between two steps. Members.First, Durable and the first membership stay.

// SetMembers replaces the lists of nodes.
func (a *Acceptor) SetMembers(m Members) {
	a.cfg.Members = m
	a.learner, a.proposer = group.NewIndex(m.Learners), group.NewIndex(m.Proposers)
	a.leases.Retain(wire.SetOfAll(m.Learners))
	r := &a.rollback
	r.counting = wire.SetOfAll(m.Proposers) | wire.SetOfAll(m.Learners)
	asked := r.counting // a new member may know a later position too (G9)
	if r.asks {
		asked |= wire.SetOfAll(m.Acceptors)
	}
	if r.hasBegun() {
		r.waits = asked &^ r.answered &^ wire.SetOf(a.cfg.ID)
	}
}

// SetMembers replaces the lists of nodes.
func (p *Proposer) SetMembers(m Members) {
	move := p.group.SetMembers(&m)
	p.window.Reorder(&move, p.recovery.Reported)
	group.Reorder(&move, &p.acceptors.Of)
	p.acceptors.Ledger.Reorder(&move)
	p.recovery.Reorder(&move)
	p.election.Reorder(&move)
	p.heartbeats.Reorder(&move)
	p.learners.Relist()
	p.followers.Relist(&move)
	p.levels.Relist(m.Learners)
}

// SetMembers replaces the lists of nodes.
func (l *Learner) SetMembers(m Members) {
	move := l.group.SetMembers(&m)
	l.window.Reorder(&move)
	l.ledger.Reorder(&move)
	l.reads.Reorder(&move)
	l.register.Relist(&move)
	l.repair.Relist()
}
