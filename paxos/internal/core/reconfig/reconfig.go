// Package reconfig decides which change of the membership or the roster a leader proposes next.
//
// A leader changes the membership on an operator's request, to readmit an acceptor that has lost
// its promises, and for the goals of the roster that its own learner has delivered. Only one change
// runs at a time (M7). PROTOCOL.md, "The roster".
package reconfig

import (
	"errors"
	"fmt"

	"wirepaxos/paxos/internal/core/election"
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/tracker"
	"wirepaxos/paxos/internal/core/window"
	"wirepaxos/paxos/internal/core/wire"
)

// Planner holds a leader's requests and the progress of its change.
type Planner struct {
	group      *group.View
	window     *window.Window
	acceptors  *tracker.Acceptors
	learners   *tracker.Learners
	heartbeats *election.Heartbeats
	learner    Learner // nil: the node has none

	wanted wire.Change   // an operator's request, with only Out and In set; zero: none
	at     wire.Instance // above the instance in which the last change was proposed
	passed wire.Time     // when the low watermark was seen to have reached From; 0: not yet
	ended  bool          // a quorum knows that low watermark

	roster   []byte        // the batch of a requested roster; nil: none
	rosterAt wire.Instance // above every instance that may hold a roster
}

// New returns a Planner without a request.
func New(g *group.View, w *window.Window, a *tracker.Acceptors, l *tracker.Learners,
	h *election.Heartbeats) Planner {
	return Planner{group: g, window: w, acceptors: a, learners: l, heartbeats: h}
}

// Lead begins a ballot, after the window has. A request for a membership outlasts a new phase 1.
func (p *Planner) Lead() {
	p.at = 0
	p.passed = 0
	p.ended = false
	p.roster = nil
	p.rosterAt = p.window.Next()
}

// Cancel drops the request for a membership, when the leader or the membership changes.
func (p *Planner) Cancel() { p.wanted = wire.Change{} }

// Busy reports whether a change is requested or under way.
func (p *Planner) Busy() bool {
	return p.wanted != (wire.Change{}) || p.IsProposed() || !p.ended || p.changesRoster()
}

// IsProposed reports whether this ballot has proposed a change whose instance is not trimmed yet.
func (p *Planner) IsProposed() bool { return p.at > p.window.Low() }

// Ended reports whether the last change had ended at the last call of Next.
func (p *Planner) Ended() bool { return p.ended }

// Request checks an operator's request, and keeps it for Next.
func (p *Planner) Request(now wire.Time, c wire.Change) error {
	g, h := p.group, p.heartbeats
	size, living := g.Membership.Size(), (h.Living(now) &^ wire.SetOf(c.Out)).Len()
	if c.Out != 0 {
		size--
	}
	if c.In != 0 {
		size, living = size+1, living+1
	}
	k := g.Acceptor.Of(c.In)
	switch {
	case p.Busy():
		return errors.New("a change of the acceptors is under way: wait until it has ended")
	case c.Out != 0 && !g.Membership.Has(c.Out):
		return fmt.Errorf("node %d is no acceptor that votes", c.Out)
	case c.In != 0 && k < 0:
		return fmt.Errorf("node %d is no acceptor of the cluster file: choose from %v, or add it "+
			"to the file of all machines", c.In, g.Acceptors)
	case c.In != 0 && h.Answers(now, k) && p.acceptors.Of[k].Identity == 0:
		return fmt.Errorf("acceptor %d may not vote: `wirepaxos status` of its process says why",
			c.In)
	case c.In != 0 && g.Membership.Has(c.In) && (c.In != c.Out || !p.acceptors.LostVote(k)):
		return fmt.Errorf("acceptor %d votes already", c.In)
	case c.In != 0 && !h.Answers(now, k):
		return fmt.Errorf("acceptor %d does not answer: start it first", c.In)
	case size == 0 || size > wire.MaxAcceptors:
		return fmt.Errorf("that would leave %d acceptors: want 1 to %d", size, wire.MaxAcceptors)
	case living < wire.Quorum(size):
		return fmt.Errorf("of the %d acceptors after this change only %d would answer, and it "+
			"takes %d: start the others first", size, living, wire.Quorum(size))
	}
	if id := p.awaited(now, c); id != 0 {
		return tracker.CatchingUp{Node: id}
	}
	p.wanted = c
	return nil
}

// Next returns the change of the membership to propose, which is zero if none is needed. ok is
// false until the last change has ended.
func (p *Planner) Next(now wire.Time) (c wire.Change, ok bool) {
	if !p.checkEnded(now) || p.IsProposed() {
		return c, false
	}
	c = p.wanted
	if c == (wire.Change{}) {
		c = p.lostVoter(now)
	}
	if c == (wire.Change{}) {
		c = p.newVoter(now)
	}
	if c == (wire.Change{}) {
		return c, true
	}
	c.Epoch = p.group.Membership.Epoch + 1
	if c.In != 0 {
		c.Identity = p.acceptors.Of[p.group.Acceptor.Of(c.In)].Identity
	}
	return c, true
}

// Proposed notes that the window's last instance holds the change that Next returned.
func (p *Planner) Proposed() { p.at, p.wanted = p.window.Next(), wire.Change{} }

// checkEnded reports whether a quorum knows a low watermark at which the last change is in force
// (M7).
func (p *Planner) checkEnded(now wire.Time) bool {
	switch {
	case p.ended:
	case p.window.Low() < p.group.Membership.From:
	case p.passed == 0:
		p.passed = now // later heartbeats carry that watermark
	default:
		p.ended = p.heartbeats.LastContact() > p.passed
	}
	return p.ended
}

// lostVoter returns a change that readmits a reachable acceptor which has lost its promises, if the
// others are a quorum without it. A replica must have caught up first.
func (p *Planner) lostVoter(now wire.Time) wire.Change {
	for k, id := range p.group.Acceptors {
		c := wire.Change{Out: id, In: id}
		if p.acceptors.LostVote(k) && p.mayJoin(now, k) &&
			p.heartbeats.Living(now).Len() >= p.group.QuorumNow && p.awaited(now, c) == 0 {
			return c
		}
	}
	return wire.Change{}
}

// mayJoin reports whether acceptor k answers, and has an identity to admit.
func (p *Planner) mayJoin(now wire.Time, k int) bool {
	return k >= 0 && p.heartbeats.Answers(now, k) && p.acceptors.Of[k].Identity != 0
}

// awaited returns a replica that must catch up before a change, or 0.
func (p *Planner) awaited(now wire.Time, c wire.Change) wire.NodeID {
	return p.learners.Awaited(p.acceptors, c, p.heartbeats.Living(now)|wire.SetOf(c.In))
}
