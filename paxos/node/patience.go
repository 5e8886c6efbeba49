package node

import (
	"math"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/link"
)

// patience says which messages between replicas may wait for the next frame to their node. Loops
// without a core of their own are woken for each frame, and that costs more than what the frame
// asks for. A leader needs one vote of three beside its own, so only one follower has to hear of a
// value at once. Nobody waits for the other's copy, nor for votes to replicas that know enough
// without them. They leave with whatever else is sent there, or when they have waited for ns.
//
// A follower at once hears of all values while clients of its learner submit some: it answers them.
// A read there waits for nothing either. The leader's answer takes along what waits.
type patience struct {
	ns       paxos.Time    // how long messages may wait; 0: no message does
	replicas paxos.NodeSet // the other ones; a node without an acceptor or a learner is none
	enough   int           // so many votes, beside that of the leader's node, are a majority
	links    *link.Table

	asked  [paxos.MaxNodes]paxos.Time // when a client of the node's learner submitted last
	voted  [paxos.MaxNodes]paxos.Time // when the node's acceptor voted last
	prompt paxos.NodeSet              // those that hear of values at once,
	at     paxos.Time                 // as of then
}

// recently is how long a vote or a value of a client counts: many times as long as a vote may wait,
// and short enough for values to be late only for a moment after a follower has died.
const recently = 10_000_000

func newPatience(c *Config, here paxos.NodeSet, links *link.Table) patience {
	p := patience{ns: c.Patience, links: links}
	acceptors := 0
	for i := range c.File.Nodes {
		n := &c.File.Nodes[i]
		if n.Roles.Has(cluster.Acceptor) {
			acceptors++
			if n.Roles.Has(cluster.Learner) {
				p.replicas |= paxos.SetOf(paxos.NodeID(n.ID))
			}
		}
	}
	p.enough = acceptors / 2
	if (p.replicas&here).Len() != 1 || c.File.Batch == cluster.BatchOff {
		p.ns = 0
	}
	p.replicas &^= here
	return p
}

// note notes who takes part. m has arrived, or is sent within this process.
func (p *patience) note(now paxos.Time, m *paxos.Message) {
	switch m.Kind {
	case paxos.KindAccepted:
		p.voted[m.From] = now
	case paxos.KindSubmit, paxos.KindSubmitPart:
		if m.Leader < paxos.MaxNodes { // 0: an earlier version, which does not tell its learner
			p.asked[m.Leader] = now
		}
	}
}

// mayWait reports whether a message to some nodes may wait.
func (p *patience) mayWait(now paxos.Time, m *paxos.Message, to paxos.NodeSet) bool {
	if to&^p.replicas != 0 {
		return false
	}
	switch m.Kind {
	case paxos.KindAccept:
		return to&p.hurry(now) == 0
	case paxos.KindAccepted:
		leader := m.Ballot.Proposer()
		if leader == m.From {
			return to&p.hurry(now) == 0
		}
		return p.enough == 1 && !to.Has(leader) && p.replicas.Has(leader)
	}
	return false
}

// hurry returns the replicas that hear of values at once: those whose clients wait, and as many
// others as complete a majority. Only near ones without a backlog count for that. If too few of
// those have voted lately, all do.
func (p *patience) hurry(now paxos.Time) paxos.NodeSet {
	if p.at == now {
		return p.prompt
	}
	p.at, p.prompt = now, 0
	missing, spare := p.enough, paxos.NodeSet(0)
	if now-p.asked[0] < recently {
		missing = paxos.MaxNodes
	}
	nearest := paxos.Time(math.MaxInt64)
	for rest := p.replicas; rest != 0; rest &= rest - 1 {
		l := p.links.Of(uint16(rest.Least()))
		if !l.Silent {
			nearest = min(nearest, l.RTT)
		}
	}
	for rest := p.replicas; rest != 0; rest &= rest - 1 {
		id := rest.Least()
		l := p.links.Of(uint16(id))
		asked := now-p.asked[id] < recently
		voted := now-p.voted[id] < recently+l.RTT && l.RTT-nearest <= p.ns && l.Budget() > 0
		switch {
		case asked:
			p.prompt |= paxos.SetOf(id)
			if voted {
				missing--
			}
		case voted:
			spare |= paxos.SetOf(id)
		}
	}
	for ; spare != 0 && missing > 0; spare &= spare - 1 {
		p.prompt |= paxos.SetOf(spare.Least())
		missing--
	}
	if missing > 0 {
		p.prompt = p.replicas
	}
	return p.prompt
}
