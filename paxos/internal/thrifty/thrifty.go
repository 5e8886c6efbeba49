// Package thrifty chooses the quorum that gets a value at once. Like the roles it is pure.
//
// A loop without a core of its own is woken for each frame, which costs more than handling the
// frame. A leader of three needs one vote besides its own, so only one follower needs the Accept at
// once. The other follower's copy is not urgent, nor are votes to replicas that see a quorum
// without them. Such messages are coalesced with the next frame to their node, or sent after
// Policy.Delay.
//
// A follower gets all values at once while its learner has active clients, since it answers them.
// Reads are not delayed either: the leader's read index reply flushes the pending frame.
package thrifty

import (
	"math"

	"wirepaxos/paxos/internal/link"
	"wirepaxos/paxos/internal/wire"
)

// Policy is the state of one process. It is not safe for concurrent use.
type Policy struct {
	Delay wire.Time // maximum coalescing delay; 0: no message is delayed
	// ClientReplicas is client.Config.Replicas: the acceptors, if they are three remote replicas
	// and this process has no learner.
	ClientReplicas wire.NodeSet

	replicas wire.NodeSet // the remote nodes that are both acceptor and learner
	needed   int          // votes that form a majority with the leader's own
	links    *link.Table

	submitted [wire.MaxNodes]wire.Time // when a client of the node's learner submitted last
	voted     [wire.MaxNodes]wire.Time // when the node's acceptor voted last
	cached    wire.NodeSet             // the last result of urgent
	cachedAt  wire.Time                // when it was computed
}

// Recent is how long a vote or a submission counts as activity, in nanoseconds. It is many
// coalescing delays, yet short, since values are delayed for this long after a follower dies.
const Recent = 10_000_000

// New returns the policy of the process that runs the local nodes. It delays messages only if
// exactly one of them is a replica.
func New(acceptors, learners, local wire.NodeSet, delay wire.Time, links *link.Table) Policy {
	replicas := acceptors & learners
	if (replicas & local).Len() != 1 {
		delay = 0
	}
	p := Policy{Delay: delay, replicas: replicas &^ local, needed: acceptors.Len() / 2,
		links: links}
	if acceptors.Len() == 3 && p.replicas == acceptors && learners&local == 0 {
		p.ClientReplicas = replicas
	}
	return p
}

// Observe records votes and submissions. Call it with each message for a local role.
func (p *Policy) Observe(now wire.Time, m *wire.Message) {
	switch m.Kind {
	case wire.KindAccepted:
		p.voted[m.From] = now
	case wire.KindSubmit, wire.KindSubmitPart:
		if m.Leader < wire.MaxNodes { // 0: an older client, which does not name its learner
			p.submitted[m.Leader] = now
		}
	}
}

// MayDelay reports whether m may wait for the next frame to the given nodes.
func (p *Policy) MayDelay(now wire.Time, m *wire.Message, to wire.NodeSet) bool {
	if to&^p.replicas != 0 {
		return false
	}
	switch m.Kind {
	case wire.KindAccept:
		return to&p.urgent(now) == 0
	case wire.KindAccepted:
		if m.Ballot.Proposer() == m.From {
			return to&p.urgent(now) == 0
		}
		return p.IsThirdVote(m, to)
	}
	return false
}

// DecidesAlone reports whether a node is another replica whose vote makes a quorum with this one's.
func (p *Policy) DecidesAlone(id wire.NodeID) bool { return p.needed == 1 && p.replicas.Has(id) }

// IsThirdVote reports whether a vote goes from one follower of three replicas to the other, which
// has a quorum without it: the leader's vote and its own.
func (p *Policy) IsThirdVote(m *wire.Message, to wire.NodeSet) bool {
	leader := m.Ballot.Proposer()
	return p.DecidesAlone(leader) && to&^p.replicas == 0 && !to.Has(leader)
}

// urgent returns the replicas that get values at once: those with active clients, and enough others
// for a majority. Only nearby replicas without a backlog count towards it. If too few of those have
// voted recently, all replicas are urgent.
func (p *Policy) urgent(now wire.Time) wire.NodeSet {
	if p.cachedAt == now {
		return p.cached
	}
	p.cachedAt, p.cached = now, 0
	missing, spare := p.needed, wire.NodeSet(0)
	if now-p.submitted[0] < Recent {
		missing = wire.MaxNodes
	}
	nearest := wire.Time(math.MaxInt64)
	for rest := p.replicas; rest != 0; rest &= rest - 1 {
		l := p.links.Of(uint16(rest.Least()))
		if !l.Silent {
			nearest = min(nearest, l.RTT)
		}
	}
	for rest := p.replicas; rest != 0; rest &= rest - 1 {
		id := rest.Least()
		l := p.links.Of(uint16(id))
		submitted := now-p.submitted[id] < Recent
		voted := now-p.voted[id] < Recent+l.RTT && l.RTT-nearest <= p.Delay && l.Budget() > 0
		switch {
		case submitted:
			p.cached |= wire.SetOf(id)
			if voted {
				missing--
			}
		case voted:
			spare |= wire.SetOf(id)
		}
	}
	for ; spare != 0 && missing > 0; spare &= spare - 1 {
		p.cached |= wire.SetOf(spare.Least())
		missing--
	}
	if missing > 0 {
		p.cached = p.replicas
	}
	return p.cached
}
