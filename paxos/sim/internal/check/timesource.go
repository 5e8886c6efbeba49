package check

import (
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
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
	at     int64        // when it arrived, by that clock
}

// minAhead returns how far the reported clock is still ahead, if it has run 0.1 % slow since.
func (r clockReport) minAhead(now int64) int64 { return r.ahead - (now-r.at)/1000 - 1 }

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
		if m := &in[i]; m.Kind == wire.KindPromise && m.Ballot == p.ballot {
			p.list = append(p.list, clockReport{m.From, m.Promised, m.Age - a.Now, a.Now})
		}
	}
}

// onSent checks the first heartbeat of each ballot.
func (c *timeSource) onSent(a *Actor, m *paxos.Message) {
	p := &c.proposers[a.Node]
	if m.Kind == wire.KindPrepare && m.Ballot > p.ballot {
		*p = clockReports{ballot: m.Ballot, list: p.list[:0]}
	}
	if m.Kind != wire.KindHeartbeat || m.Ballot != p.ballot || p.checked || a.Misled {
		return
	}
	p.checked = true
	ahead := m.Age - a.Now
	isSource := func(r clockReport) bool {
		isBehind := r.ballot != 0 && ahead < r.minAhead(a.Now)
		return !isBehind && ahead <= r.ahead && c.ledger.isAnyQuorum(p.upTo(r, a.Now))
	}
	if !slices.ContainsFunc(p.list, isSource) {
		c.suite.Fail("time source",
			"%v leads with ballot %v and a clock %d ns ahead of its own; promises reported %+v",
			a, m.Ballot, ahead, p.list)
	}
}

// upTo returns the acceptors that reported a clock that does not take precedence over r.
func (p *clockReports) upTo(r clockReport, now int64) (nodes paxos.NodeSet) {
	for _, o := range p.list {
		isEarlier := o.ballot == r.ballot && o.minAhead(now) <= r.ahead
		if o.ballot == 0 || o.ballot < r.ballot || isEarlier {
			nodes |= paxos.SetOf(o.from)
		}
	}
	return nodes
}
