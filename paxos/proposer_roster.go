package paxos

import (
	"wirepaxos/paxos/internal/wire"
)

// A leader pursues the goals of the roster that its own learner has delivered: it makes new
// replicas voters, and takes removed ones off. PROTOCOL.md, "The roster".

// ChangeRoster asks for next to follow the roster of this node's learner, and reports whether the
// request was taken. It is not unless this proposer leads and no change is under way. The request
// is lost with the leadership, so repeat it until the learner has the result.
func (p *Proposer) ChangeRoster(now Time, next Roster) bool {
	if p.phase != leading || p.Changing() || !p.knowsRoster() {
		return false
	}
	next.Version = p.learner.roster.Version + 1
	if !next.Valid() {
		return false
	}
	data := wire.EncodeRoster(next)
	p.change.roster = make([]byte, wire.ValueHeaderSize+len(data))
	wire.PutValue(p.change.roster, 0, &Value{Data: data})
	p.heartbeats.BeatNow(now)
	return true
}

// knowsRoster reports whether this node's learner has delivered all that may change the roster.
func (p *Proposer) knowsRoster() bool {
	l := p.learner
	return l != nil && l.window.Next() >= p.change.rosterAt &&
		l.Level().Library >= wire.LevelRoster && l.Members().Epoch == p.group.Membership.Epoch
}

// changesRoster reports whether a change of the roster is requested, or may be under way.
func (p *Proposer) changesRoster() bool {
	return p.change.roster != nil ||
		p.learner != nil && p.learner.roster.Version != 0 && !p.knowsRoster()
}

// newVoter returns the change that admits a new replica which has caught up, if the voters after it
// have a quorum (G2).
func (p *Proposer) newVoter(now Time) Change {
	if p.change.roster != nil || !p.knowsRoster() {
		return Change{}
	}
	for _, e := range p.learner.roster.Replicas {
		k := p.group.Acceptor.Of(e.Node)
		if e.Goal != wire.GoalVote || k < 0 || p.group.NodesNow.Has(e.Node) ||
			!p.answers(now, k) || p.acceptors.Of[k].Identity == 0 {
			continue
		}
		c := Change{In: e.Node}
		if p.group.NodesNow.Has(e.Replaces) {
			c.Out = e.Replaces
		}
		voters := p.group.NodesNow&^wire.SetOf(c.Out) | wire.SetOf(c.In)
		living := voters & (p.living(now) | wire.SetOf(c.In))
		if living.Len() >= wire.Quorum(voters.Len()) && p.awaited(now, c) == 0 {
			return c
		}
	}
	return Change{}
}

// tickRoster proposes the requested roster, or else one without a replica that leaves. The last
// membership change has ended. A leader that leaves hands over first (G3).
func (p *Proposer) tickRoster(now Time, out *Outbox) {
	c := &p.change
	if leaving := p.leaving(); c.roster == nil && leaving != 0 && p.knowsRoster() {
		if !leaving.Has(p.cfg.ID) {
			p.ChangeRoster(now, p.learner.roster.Without(leaving.Least()))
		} else if to := p.Successor(now, 0, 0); to != 0 && p.HandoverTo() == 0 {
			p.heartbeats.BeginHandover(now, to)
		}
	}
	if c.roster != nil && p.proposeOwn(now, c.roster, out) {
		c.roster, c.rosterAt = nil, p.window.Next()
	}
}

// leaving returns the replicas that are to be taken off the roster.
func (p *Proposer) leaving() (s NodeSet) {
	if p.learner != nil {
		for _, e := range p.learner.roster.Replicas {
			s = wire.With(s, e.Node, e.Goal == wire.GoalLeave)
		}
	}
	return s &^ p.group.NodesNow
}
