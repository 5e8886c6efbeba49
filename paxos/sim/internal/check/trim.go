package check

import (
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
)

// trim checks the low watermark of proposers:
//
//	trim  no instance is trimmed that a registered learner has yet to deliver, or that only a
//	      minority has reported: of the voters if they are replicas, else of three or more durable
//	      learners with the application. Progress reported with FlagAway does not count as a copy.
//	      Durable replicas are left to Survives
//	kept  a leader trims only after its heartbeats were answered by a quorum of the membership in
//	      force at the low watermark (T4), or at the first instance that is not chosen (M9)
//
// A learner stops counting when its lease ends, when it is dropped for being slow, or when it
// leaves. Its Hi messages say how far it has delivered.
type trim struct {
	ignore
	suite     *Suite
	ledger    *ledger // knows who votes
	learners  []paxos.NodeID
	plain     paxos.NodeSet
	durable   bool
	roster    bool
	kept      [paxos.MaxNodes]paxos.Instance // the highest that a learner reported without FlagAway
	delivered [paxos.MaxNodes]paxos.Instance // the highest that a learner reported
	gone      [paxos.MaxNodes]bool           // for some proposer
	low       paxos.Instance                 // the highest low watermark checked

	// The join epoch under which each acceptor has answered the heartbeats of a ballot. A proposer
	// may trim at the very end of one ballot and announce the trim in the next.
	heard map[paxos.Ballot]*[paxos.MaxNodes]paxos.Epoch
	led   [paxos.MaxNodes][2]paxos.Ballot // the last by which a proposer led, and the one before
}

func newTrim(s *Suite, c Cluster, l *ledger) *trim {
	return &trim{suite: s, ledger: l, learners: c.Members.Learners, plain: c.Plain,
		durable: c.Members.Durable, roster: c.Roster, low: c.Members.First,
		heard: map[paxos.Ballot]*[paxos.MaxNodes]paxos.Epoch{}}
}

func (c *trim) onEvent(a *Actor, e *paxos.Event) {
	if a.Role == cluster.Proposer &&
		(e.Kind == paxos.EventLeaseExpired || e.Kind == paxos.EventLetGo) {
		c.gone[e.Node] = true
	}
}

func (c *trim) onSent(a *Actor, m *paxos.Message) {
	if led := &c.led[a.Node]; m.Kind == wire.KindHeartbeat && m.Ballot != led[0] {
		led[0], led[1] = m.Ballot, led[0]
	}
	switch {
	case a.Role == cluster.Learner && m.Kind == wire.KindHi:
		c.delivered[a.Node] = max(c.delivered[a.Node], m.Instance)
		if m.Flags&wire.FlagAway == 0 {
			c.kept[a.Node] = max(c.kept[a.Node], m.Instance)
		}
	case a.Role == cluster.Learner && m.Kind == wire.KindDelete:
		c.gone[a.Node] = true
	case a.Role == cluster.Acceptor && m.Kind == wire.KindHeard:
		if c.heard[m.Ballot] == nil {
			c.heard[m.Ballot] = &[paxos.MaxNodes]paxos.Epoch{}
		}
		c.heard[m.Ballot][a.Node] = a.Seat
	case m.Low <= c.low:
	case a.Role == cluster.Proposer &&
		(m.Kind == wire.KindAccept || m.Kind == wire.KindHeartbeat):
		old, open := c.ledger.members(c.low), c.ledger.members(max(c.low, c.ledger.read))
		if n := c.answered(a, old); n < old.quorum() && c.answered(a, open) < open.quorum() {
			c.suite.Fail("kept", "%v trims below %d, but only %d acceptors have answered it",
				a, m.Low, n)
		}
		c.low = m.Low
		c.check(a, m.Low)
	}
}

// answered returns how many acceptors of a membership have answered a proposer by one ballot.
func (c *trim) answered(a *Actor, voters *membership) (maxVotes int) {
	for _, b := range c.led[a.Node] {
		heard, n := c.heard[b], 0
		for id, joinEpoch := range voters.joinEpochs {
			if heard != nil && joinEpoch != 0 && heard[id] == joinEpoch {
				n++
			}
		}
		maxVotes = max(maxVotes, n)
	}
	return maxVotes
}

func (c *trim) check(a *Actor, low paxos.Instance) {
	for _, id := range c.learners {
		// A roster may drop a node while it has no vote, and a leader may adopt that roster late.
		lacks := func(m membership) bool { return !m.voters().Has(id) }
		c.gone[id] = c.gone[id] || c.roster && slices.ContainsFunc(c.ledger.memberships, lacks)
		if c.delivered[id] < low && !c.gone[id] {
			c.suite.Fail("trim",
				"%v trims below %d, but learner %d, whose lease is valid, delivered only up to %d",
				a, low, id, c.delivered[id])
		}
	}
	var holders paxos.NodeSet
	for _, id := range c.learners {
		holders |= paxos.SetOf(id) &^ c.plain
	}
	switch voters := c.ledger.members(low).voters(); {
	case voters&^holders == 0 && c.durable:
	case voters&^holders == 0:
		c.checkCopies(a, low, voters, voters.Len()/2+1)
	case c.durable && holders.Len() > 2:
		c.checkCopies(a, low, holders, holders.Len()/2+1)
	case c.durable && len(c.learners) > 2:
		c.checkCopies(a, low, holders|c.plain, 2)
		fallthrough
	default:
		c.checkCopies(a, low, holders, 1)
	}
}

// checkCopies checks that enough of some learners have the trimmed instances.
func (c *trim) checkCopies(a *Actor, low paxos.Instance, among paxos.NodeSet, want int) {
	have := 0
	for _, id := range c.learners {
		if among.Has(id) && c.kept[id] >= low {
			have++
		}
	}
	if have < want {
		c.suite.Fail("trim",
			"%v trims below %d, but %d of learners %v have delivered that far, want %d",
			a, low, have, nodesOf(among), want)
	}
}
