package check

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
)

// choice checks what a proposer proposes after phase 1 ("Paxos Made Simple", section 2.2, P2c;
// PROTOCOL.md, L2). It finds a wrong choice even where no harm came of it:
//
//	choice  if acceptors reported values, the proposer proposes the one reported with the highest ballot by some quorum
//
// A proposer may go by any quorum that promised. So the check is: among the acceptors that promised
// the instance, a quorum reported no higher ballot than the proposed value was reported with.
type choice struct {
	ignore
	ledger    *ledger
	suite     *Suite
	durable   bool // acceptors remember earlier pages after a restart
	proposers [paxos.MaxNodes]phase1
}

// phase1 is what a proposer received for its latest ballot.
type phase1 struct {
	ballot    paxos.Ballot
	acceptors [paxos.MaxAcceptors]promised
	reports   int            // in all pages
	checked   paxos.Instance // the last instance checked, plus 1: an Accept goes to many nodes
}

// promised is what one incarnation of an acceptor promised.
type promised struct {
	incarnation paxos.Incarnation
	joinEpoch   paxos.Epoch
	pages       []page
	reports     []report
}

// page is a range of instances, without an end if it is the last.
type page struct {
	from, until paxos.Instance
	last        bool
}

func newChoice(s *Suite, c Cluster, l *ledger) *choice {
	return &choice{suite: s, ledger: l, durable: c.Members.Durable}
}

func (c *choice) onStep(a *Actor, in []paxos.Message, _ *paxos.Outbox) {
	if a.Role != cluster.Proposer {
		return
	}
	for i := range in {
		m := &in[i]
		if k := c.ledger.acceptors[m.From]; m.Kind == wire.KindPromise && k >= 0 &&
			m.Ballot.Proposer() == a.Node {
			c.proposers[a.Node].receive(m, int(k), c.durable)
		}
	}
}

// receive adds a page of acceptor k.
func (p *phase1) receive(m *paxos.Message, k int, durable bool) {
	if m.Ballot < p.ballot {
		return
	}
	if m.Ballot > p.ballot {
		p.ballot, p.checked, p.reports = m.Ballot, 0, 0
		for k := range p.acceptors {
			e := &p.acceptors[k]
			e.pages, e.reports = e.pages[:0], e.reports[:0]
		}
	}
	e := &p.acceptors[k]
	if e.incarnation != m.FromIncarnation && !durable || e.joinEpoch != m.FromSeat {
		p.reports -= len(e.reports)
		e.incarnation, e.pages, e.reports = m.FromIncarnation, e.pages[:0], e.reports[:0]
		e.joinEpoch = m.FromSeat
	}
	before := len(e.reports)
	for data := m.Data; len(data) >= reportSize; data = data[reportSize:] {
		r := reportAt(data)
		if r.ballot >= m.Ballot { // a late page, from after this ballot's phase 2 began
			e.reports = e.reports[:before]
			return
		}
		e.reports = append(e.reports, r)
	}
	p.reports += len(e.reports) - before
	e.pages = append(e.pages, page{m.Instance, m.Until, m.Flags&wire.FlagLast != 0})
}

// about returns what the acceptor reported for an instance, with ballot 0 if it had not voted
// there, and whether it promised the instance at all.
func (e *promised) about(i paxos.Instance) (r report, isPromised bool) {
	for _, p := range e.pages {
		isPromised = isPromised || i >= p.from && (i < p.until || p.last)
	}
	for _, x := range e.reports {
		if x.instance == i {
			r = x
		}
	}
	return r, isPromised
}

// onSent checks each Accept, which the ledger has recorded by now.
func (c *choice) onSent(a *Actor, m *paxos.Message) {
	p := &c.proposers[a.Node]
	if m.Kind != wire.KindAccept || a.Role != cluster.Proposer || m.Ballot != p.ballot ||
		p.reports == 0 || p.checked == m.Instance+1 {
		return
	}
	proposed := c.ledger.find(m.Ballot, m.Instance)
	if proposed == nil || proposed.missing > 0 {
		return
	}
	p.checked = m.Instance + 1
	var best, highest paxos.Ballot // reported with the proposed value, and with any
	for k := range p.acceptors {
		r, _ := p.acceptors[k].about(m.Instance)
		highest = max(highest, r.ballot)
		if r.digest == proposed.digest && int(r.length) == len(proposed.data) {
			best = max(best, r.ballot)
		}
	}
	agreeing, members := 0, c.ledger.members(m.Instance)
	for node, k := range c.ledger.acceptors {
		if k < 0 || p.acceptors[k].joinEpoch != members.joinEpochs[node] {
			continue
		}
		if r, ok := p.acceptors[k].about(m.Instance); ok && r.ballot <= best {
			agreeing++
		}
	}
	if highest > 0 && agreeing < members.quorum() {
		c.suite.Fail("choice",
			"%v proposes with ballot %v in instance %d a value reported with ballot %v (0.0: not reported), although ballot %v was reported",
			a, m.Ballot, m.Instance, best, highest)
	}
}
