package reconfig

import "wirepaxos/paxos/internal/core/wire"

// Learner is the learner on the leader's loop.
type Learner interface {
	Delivered() (watermark wire.Instance, values, hash uint64)
	Level() wire.Level
	Members() wire.Membership
	Roster() wire.Roster
}

// Follow makes the planner pursue the goals of a learner's roster.
func (p *Planner) Follow(l Learner) { p.learner = l }

// knowsRoster reports whether the learner has delivered all that may change the roster.
func (p *Planner) knowsRoster() bool {
	if p.learner == nil {
		return false
	}
	next, _, _ := p.learner.Delivered()
	return next >= p.rosterAt && p.learner.Level().Library >= wire.LevelRoster &&
		p.learner.Members().Epoch == p.group.Membership.Epoch
}

// changesRoster reports whether a change of the roster is requested, or may be under way.
func (p *Planner) changesRoster() bool {
	if p.roster != nil {
		return true
	}
	return p.learner != nil && p.learner.Roster().Version != 0 && !p.knowsRoster()
}

// RequestRoster asks for next to follow the learner's roster, and reports whether it took the
// request.
func (p *Planner) RequestRoster(next wire.Roster) bool {
	if p.Busy() || !p.knowsRoster() {
		return false
	}
	next.Version = p.learner.Roster().Version + 1
	if !next.Valid() {
		return false
	}
	data := wire.EncodeRoster(next)
	p.roster = make([]byte, wire.ValueHeaderSize+len(data))
	wire.PutValue(p.roster, 0, &wire.Value{Data: data})
	return true
}

// newVoter returns the change that admits a new replica which has caught up, if the voters after it
// have a quorum (G2).
func (p *Planner) newVoter(now wire.Time) wire.Change {
	if p.roster != nil || !p.knowsRoster() {
		return wire.Change{}
	}
	g := p.group
	for _, e := range p.learner.Roster().Replicas {
		if e.Goal != wire.GoalVote || g.NodesNow.Has(e.Node) ||
			!p.mayJoin(now, g.Acceptor.Of(e.Node)) {
			continue
		}
		c := wire.Change{In: e.Node}
		if g.NodesNow.Has(e.Replaces) {
			c.Out = e.Replaces
		}
		voters := g.NodesNow&^wire.SetOf(c.Out) | wire.SetOf(c.In)
		living := voters & (p.heartbeats.Living(now) | wire.SetOf(c.In))
		if living.Len() >= wire.Quorum(voters.Len()) && p.awaited(now, c) == 0 {
			return c
		}
	}
	return wire.Change{}
}

// NextRoster returns the batch of the requested roster, or else of one without a replica that
// leaves, or nil. Call it when Next finds no change. A leader that leaves must hand over first
// (G3).
func (p *Planner) NextRoster(now wire.Time) (batch []byte, handOver bool) {
	leaving := p.Leaving()
	switch {
	case p.roster != nil || leaving == 0 || !p.knowsRoster():
	case leaving.Has(p.group.ID):
		return nil, true
	case p.RequestRoster(p.learner.Roster().Without(leaving.Least())):
		p.heartbeats.BeatNow(now)
	}
	return p.roster, false
}

// RosterProposed notes that the window's last instance holds the batch that NextRoster returned.
func (p *Planner) RosterProposed() { p.roster, p.rosterAt = nil, p.window.Next() }

// Leaving returns the replicas that are to be taken off the roster.
func (p *Planner) Leaving() (s wire.NodeSet) {
	if p.learner != nil {
		for _, e := range p.learner.Roster().Replicas {
			s = wire.With(s, e.Node, e.Goal == wire.GoalLeave)
		}
	}
	return s &^ p.group.NodesNow
}
