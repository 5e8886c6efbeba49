package check

import (
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
)

// timeSource checks which clock a new leader continues (PROTOCOL.md, T3). It finds a wrong one
// even if no value is delivered with a wrong time:
//
//	time source  of the clocks that some quorum reported, it is the latest of the highest ballot
type timeSource struct {
	ignore
	suite     *Suite
	ledger    *ledger
	proposers [paxos.MaxNodes]clockReports
}

// clockReports are the clocks in the promises to a proposer's latest ballot.
type clockReports struct {
	ballot  paxos.Ballot
	list    []clockReport
	checked bool
}

type clockReport struct {
	from   paxos.NodeID
	ballot paxos.Ballot // 0: the acceptor keeps no clock
	ahead  int64        // of the proposer's own clock
}

func (c *timeSource) onStart(a *Actor) {
	if a.Role == cluster.Proposer {
		c.proposers[a.Node] = clockReports{}
	}
}

func (c *timeSource) onStep(a *Actor, in []paxos.Message) {
	p := &c.proposers[a.Node]
	if a.Role != cluster.Proposer || p.checked {
		return
	}
	for i := range in {
		if m := &in[i]; m.Kind == paxos.KindPromise && m.Ballot == p.ballot {
			p.list = append(p.list, clockReport{m.From, m.Promised, m.Age - a.Now})
		}
	}
}

// onSent checks the first heartbeat of each ballot.
func (c *timeSource) onSent(a *Actor, m *paxos.Message) {
	p := &c.proposers[a.Node]
	if m.Kind == paxos.KindPrepare && m.Ballot > p.ballot {
		*p = clockReports{ballot: m.Ballot, list: p.list[:0]}
	}
	if m.Kind != paxos.KindHeartbeat || m.Ballot != p.ballot || p.checked || a.Misled {
		return
	}
	p.checked = true
	ahead := m.Age - a.Now
	isSource := func(r clockReport) bool {
		return (ahead == r.ahead || r.ballot == 0 && ahead < r.ahead) &&
			c.ledger.isAnyQuorum(p.upTo(r))
	}
	if !slices.ContainsFunc(p.list, isSource) {
		c.suite.Fail("time source",
			"%v leads with ballot %v and a clock %d ns ahead of its own; promises reported %+v",
			a, m.Ballot, ahead, p.list)
	}
}

// upTo returns the acceptors that reported a clock that does not take precedence over r.
func (p *clockReports) upTo(r clockReport) (nodes paxos.NodeSet) {
	for _, o := range p.list {
		if o.ballot == 0 || o.ballot < r.ballot || o.ballot == r.ballot && o.ahead <= r.ahead {
			nodes |= paxos.SetOf(o.from)
		}
	}
	return nodes
}
