// Package thrifty decides which messages may wait, and for how long. Like the roles it is pure. The
// transport asks it about each message, and sends a frame at once unless all its messages may wait.
//
// A value needs only a quorum, and a client only one learner's reply. Three rules delay the rest:
//
//   - Coalescing, for a loop that sleeps. Each frame wakes its receiver, which costs more than
//     handling the frame. A leader of three needs one vote besides its own, so only one follower
//     needs the Accept at once. The other follower's copy is not urgent, nor are votes to replicas
//     that see a quorum without them. They wait for the next frame to their node, or for
//     Config.CoalesceDelay. A follower gets all values at once while its learner has active
//     clients, since it answers them. Reads are not delayed either: the leader's read index reply
//     flushes the pending frame.
//   - Delayed votes, for a loop that spins. Learners answer clients without the proposer, which
//     needs votes only to free its window. So votes for a proposer wait for Config.VoteDelay, which
//     is far below its retry time. So do the votes between the followers of three replicas, except
//     with a log: the leader's disk may be the slowest.
//   - The order within a cycle, for a loop that spins. BehindReply and BehindFollower name the
//     nodes that are not on a lone value's way. The node sends to them after its early flush.
package thrifty

import (
	"math"

	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/wire"
)

// Config describes a process and its cluster.
type Config struct {
	Acceptors, Learners wire.NodeSet
	Local               wire.NodeSet // the nodes of this process
	Durable             bool         // votes wait for a log
	Links               *link.Table

	CoalesceDelay wire.Time // maximum delay of messages that are not urgent; 0: none
	VoteDelay     wire.Time // maximum delay of votes that no client waits for; 0: none
}

// Policy is the state of one process. It is not safe for concurrent use.
type Policy struct {
	cfg   Config
	kinds uint64 // a bit for each kind of message that a rule in force looks at

	replicas wire.NodeSet // the remote nodes that are both acceptor and learner
	needed   int          // votes that form a majority with the leader's own

	submitted [wire.MaxNodes]wire.Time // when a client of the node's learner submitted last
	voted     [wire.MaxNodes]wire.Time // when the node's acceptor voted last
	cached    wire.NodeSet             // the last result of urgent
	cachedAt  wire.Time                // when it was computed

	answersUntil wire.Time // until then this process counts as one that answers clients
}

// Recent is how long a vote or a submission counts as activity, in nanoseconds. It is many
// coalescing delays, yet short, since values are delayed for this long after a follower dies.
const Recent = 10_000_000

// maxDelayedVotes limits the instances that delayed votes name: a proposer whose window is nearly
// full needs them.
const maxDelayedVotes = 16

// New returns the policy of a process. It coalesces only if exactly one local node is a replica.
func New(c Config) Policy {
	replicas := c.Acceptors & c.Learners
	if (replicas & c.Local).Len() != 1 {
		c.CoalesceDelay = 0
	}
	p := Policy{cfg: c, replicas: replicas &^ c.Local, needed: c.Acceptors.Len() / 2}
	if c.CoalesceDelay > 0 {
		p.kinds |= 1<<wire.KindAccept | 1<<wire.KindAccepted
	}
	if c.VoteDelay > 0 {
		p.kinds |= 1<<wire.KindAccepted | 1<<wire.KindReply
	}
	return p
}

// SetReplicas changes the cluster to these replicas, and forgets their activity.
func (p *Policy) SetReplicas(all wire.NodeSet) {
	c, answersUntil := p.cfg, p.answersUntil
	c.Acceptors, c.Learners = all, all
	*p = New(c)
	p.answersUntil = answersUntil
}

// CoalesceDelay returns how long messages that are not urgent may wait; 0: not at all.
func (p *Policy) CoalesceDelay() wire.Time { return p.cfg.CoalesceDelay }

// MaxWait returns how long a frame may wait if all its messages may.
func (p *Policy) MaxWait() wire.Time { return max(p.cfg.VoteDelay, p.cfg.CoalesceDelay) }

// ClientReplicas returns client.Config.Replicas: the acceptors, if they are three remote replicas
// and this process has no learner.
func (p *Policy) ClientReplicas() wire.NodeSet {
	c := &p.cfg
	if c.Acceptors.Len() == 3 && p.replicas == c.Acceptors && c.Learners&c.Local == 0 {
		return p.replicas
	}
	return 0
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

// Frame is what the policy knows of an open frame.
type Frame struct {
	ToLearner bool // one of its receivers is a learner
	votes     int  // instances that its delayed votes name
}

// HasVotes reports whether the frame has delayed votes.
func (f *Frame) HasVotes() bool { return f.votes > 0 }

// MayWait reports whether m may wait in its frame to the given nodes. Call it once with each
// message that is sent.
func (p *Policy) MayWait(now wire.Time, m *wire.Message, to wire.NodeSet, f *Frame) bool {
	return p.kinds>>(m.Kind%64)&1 != 0 && p.mayWait(now, m, to, f) // short enough to be inlined
}

func (p *Policy) mayWait(now wire.Time, m *wire.Message, to wire.NodeSet, f *Frame) bool {
	if m.Kind == wire.KindReply {
		p.answersUntil = now + Recent
	}
	if p.cfg.VoteDelay > 0 && m.Kind == wire.KindAccepted && p.isSpareVote(m, to, f) {
		f.votes += wire.CountAccepted(m.Data)
		if f.votes < maxDelayedVotes {
			return true
		}
	}
	return p.cfg.CoalesceDelay > 0 && p.mayCoalesce(now, m, to)
}

// isSpareVote reports whether no client waits for a vote.
func (p *Policy) isSpareVote(m *wire.Message, to wire.NodeSet, f *Frame) bool {
	if !f.ToLearner {
		return true
	}
	return !p.cfg.Durable && p.isThirdVote(m, to)
}

// mayCoalesce reports whether m may wait for the next frame to the given nodes.
func (p *Policy) mayCoalesce(now wire.Time, m *wire.Message, to wire.NodeSet) bool {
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
		return p.isThirdVote(m, to)
	}
	return false
}

// BehindReply returns the nodes whose votes may follow the Reply to a value: all, if this process
// has lately answered a client of another. It needs Config.VoteDelay.
func (p *Policy) BehindReply(now wire.Time) wire.NodeSet {
	if now >= p.answersUntil {
		return 0
	}
	return ^p.cfg.Local
}

// BehindFollower returns the nodes that may get the value of a Submit after the follower that
// answers it. There are none if that follower is among the nodes that a multicast frame reaches.
func (p *Policy) BehindFollower(submit *wire.Message, multicast wire.NodeSet) wire.NodeSet {
	follower := submit.Leader
	if !p.decidesAlone(follower) || multicast.Has(follower) {
		return 0
	}
	return ^(p.cfg.Local | wire.SetOf(follower))
}

// decidesAlone reports whether a node is another replica whose vote makes a quorum with this one's.
func (p *Policy) decidesAlone(id wire.NodeID) bool { return p.needed == 1 && p.replicas.Has(id) }

// isThirdVote reports whether a vote goes from one follower of three replicas to the other, which
// has a quorum without it: the leader's vote and its own.
func (p *Policy) isThirdVote(m *wire.Message, to wire.NodeSet) bool {
	leader := m.Ballot.Proposer()
	return p.decidesAlone(leader) && to&^p.replicas == 0 && !to.Has(leader)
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
		l := p.cfg.Links.Of(uint16(rest.Least()))
		if !l.Silent {
			nearest = min(nearest, l.RTT)
		}
	}
	for rest := p.replicas; rest != 0; rest &= rest - 1 {
		id := rest.Least()
		l := p.cfg.Links.Of(uint16(id))
		submitted := now-p.submitted[id] < Recent
		isNear := l.RTT-nearest <= p.cfg.CoalesceDelay
		voted := now-p.voted[id] < Recent+l.RTT && isNear && l.Budget() > 0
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
