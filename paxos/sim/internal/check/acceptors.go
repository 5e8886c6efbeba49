package check

import (
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
)

// acceptors compares what each acceptor answers with what it received (PROTOCOL.md, P1 to P5):
//
//	promise    it promises no ballot below its last promise or vote
//	vote       it votes for no ballot below its promise, and only when asked to
//	report     a Promise lists every instance in which it voted, with the last ballot and its value
//	amnesia    with storage "memory" it has lost its vote after a restart, if it promised or voted before;
//	           with a log it remembers every promise and vote that it has sent
//	preempted  a refusal names the higher ballot that it promised, or one that two incarnations used
//	clock      a Promise has the clock of the highest ballot whose heartbeat it answered (T2)
//	window     it votes only from its low watermark to the end of its window, and trims no further than its leader said
//
// A step only shows all messages received and all sent. Which one answers which is not always
// clear: the checker then assumes the legal case.
type acceptors struct {
	ignore
	suite   *Suite
	ledger  *ledger
	window  paxos.Instance
	durable bool
	nodes   [paxos.MaxNodes]acceptor

	// A proposer that lost its disk may prepare a ballot again, which acceptors refuse (P1).
	owners map[paxos.Ballot]paxos.Incarnation
	reused map[paxos.Ballot]bool
}

type acceptor struct {
	votes []paxos.Ballot // by instance, the last; 0: none

	// The promised ballot, which votes raise too. If an Accept arrived more than once in this step,
	// its vote may have come after a Prepare of this step. Such a vote is not yet in surePromise,
	// and the vote that it replaced is in unsure.
	surePromise paxos.Ballot
	promise     paxos.Ballot
	unsure      []vote

	latest paxos.Ballot // the highest that it received
	clock  paxos.Ballot // the highest whose heartbeat it answered
	// Low watermarks that it received: minLow with a ballot that it surely followed, maxLow with
	// one that it may have followed.
	minLow, maxLow paxos.Instance

	sent     []vote // in this step
	replaced []vote // in this step, by votes for higher ballots
	unsent   []vote // that it may have cast above its low watermark while its outbox overflowed

	joinEpoch paxos.Epoch
	blank     bool        // it started without a join epoch or any state
	epoch     paxos.Epoch // that it surely knew at the end of its last step
	active    bool        // it promised or voted
	start     int         // Actor.Start at its last promise or vote

	// With a log: what it has sent, and votes that it may or may not remember after a restart,
	// since nobody was told.
	told  told
	maybe []vote
}

type vote struct {
	ballot   paxos.Ballot
	instance paxos.Instance
	answered bool // the Accept that it answers was found
}

func newAcceptors(s *Suite, c Cluster, l *ledger) *acceptors {
	return &acceptors{suite: s, ledger: l, window: paxos.Instance(c.Window),
		durable: c.Members.Durable, owners: map[paxos.Ballot]paxos.Incarnation{},
		reused: map[paxos.Ballot]bool{}}
}

// onStep goes through the received messages in order and finds the answer to each.
func (c *acceptors) onStep(a *Actor, in []paxos.Message, out *paxos.Outbox) {
	if a.Role != cluster.Acceptor || a.Asks {
		return
	}
	e := &c.nodes[a.Node]
	if a.Seat == 0 {
		e.blank = true // it may detect the loss of its state only after starting
	}
	if a.Seat > e.joinEpoch {
		if e.blank { // it rejoined as a new member
			*e = acceptor{epoch: e.epoch, latest: e.latest, maxLow: e.maxLow}
		}
		e.joinEpoch = a.Seat
	}
	defer func() { e.epoch = a.Epoch }()
	e.collectVotes(out)
	e.surePromise, e.unsure = e.promise, e.unsure[:0]
	pages := out.After
	for i := range in {
		m := &in[i]
		switch m.Kind {
		case wire.KindHeartbeat:
			e.receiveLow(m)
		case wire.KindMembers:
			e.maxLow = max(e.maxLow, m.Low)
		case wire.KindAccept:
			e.latest = max(e.latest, m.Ballot)
			e.receiveLow(m)
			if c.durable && out.Dropped > 0 { // it may have logged a vote that the outbox dropped
				e.maybe = append(e.maybe, vote{ballot: m.Ballot, instance: m.Instance})
			}
			if out.Dropped > 0 && m.Instance >= e.minLow {
				e.unsent = append(e.unsent, vote{ballot: m.Ballot, instance: m.Instance})
			}
			c.checkVote(a, e, m, in[i+1:])
		case wire.KindPrepare:
			e.latest = max(e.latest, m.Ballot)
			c.noteOwner(m)
			pages = c.checkPromise(a, e, m, pages)
		}
	}
	for _, v := range e.sent { // the rest answers Repeat with earlier votes
		if !v.answered && e.voteIn(v.instance) != v.ballot && !slices.Contains(e.replaced, v) &&
			!slices.Contains(e.maybe, v) && out.Dropped == 0 {
			c.suite.Fail("vote", "%v accepted ballot %v in instance %d without being asked to", a,
				v.ballot, v.instance)
		}
	}
	if len(e.sent) > 0 || slices.ContainsFunc(out.After, isPromise) {
		if e.active && e.start != a.Start && !c.durable {
			c.suite.Fail("amnesia", "%v promises or votes after restart %d, and did so before it",
				a, a.Start)
		}
		e.active, e.start = true, a.Start
	}
}

func (c *acceptors) noteOwner(prepare *paxos.Message) {
	owner, known := c.owners[prepare.Ballot]
	if known && owner != prepare.FromIncarnation {
		c.reused[prepare.Ballot] = true
	}
	c.owners[prepare.Ballot] = prepare.FromIncarnation
}

func isPromise(m paxos.Message) bool { return m.Kind == wire.KindPromise }

func (c *acceptors) onSent(a *Actor, m *paxos.Message) {
	if a.Role != cluster.Acceptor {
		return
	}
	if m.Kind == wire.KindPreempted &&
		(m.Promised < m.Ballot || m.Promised == m.Ballot && !c.reused[m.Ballot]) {
		c.suite.Fail("preempted", "%v refuses ballot %v because it promised %v, which is no higher",
			a, m.Ballot, m.Promised)
	}
	e := &c.nodes[a.Node]
	if m.Kind == wire.KindHeard {
		e.clock = max(e.clock, m.Ballot)
	} else if m.Kind == wire.KindPromise && m.Promised < e.clock {
		c.suite.Fail("clock", "%v reports the clock of ballot %v, and has answered a heartbeat of %v",
			a, m.Promised, e.clock)
	}
	if c.durable {
		e.told.add(m)
	}
}

// onStart resets the model of an acceptor with a WAL to the promises and votes that it sent. It may
// remember more. If it starts without a join epoch, the model holds until it gets a new one.
func (c *acceptors) onStart(a *Actor) {
	if a.Role != cluster.Acceptor {
		return
	}
	e := &c.nodes[a.Node]
	e.blank = a.Seat == 0
	if !c.durable {
		return
	}
	for i, b := range e.votes {
		if told := e.told.voteIn(paxos.Instance(i)); b != told {
			e.maybe = append(e.maybe, vote{ballot: b, instance: paxos.Instance(i)})
			e.votes[i] = told
		}
	}
	e.promise, e.minLow = e.told.promise, 0
}

// receiveLow records the low watermark that a leader sends.
func (e *acceptor) receiveLow(m *paxos.Message) {
	if m.Ballot.Proposer() != m.From {
		return
	}
	if m.Ballot >= e.surePromise {
		e.maxLow = max(e.maxLow, m.Low)
	}
	if m.Ballot >= e.latest && m.Epoch <= e.epoch {
		e.minLow = max(e.minLow, m.Low)
	}
}

func (e *acceptor) voteIn(i paxos.Instance) paxos.Ballot {
	if i >= paxos.Instance(len(e.votes)) {
		return 0
	}
	return e.votes[i]
}

// sureVoteIn returns the lowest vote that a Promise of this step may report for an instance.
func (e *acceptor) sureVoteIn(i paxos.Instance) paxos.Ballot {
	for _, v := range e.unsure {
		if v.instance == i {
			return v.ballot
		}
	}
	return e.votes[i]
}

// collectVotes lists the votes that a step sends, each once however many nodes get it.
func (e *acceptor) collectVotes(out *paxos.Outbox) {
	e.sent, e.replaced = e.sent[:0], e.replaced[:0]
	var last *byte
	for i := range out.After {
		m := &out.After[i]
		if m.Kind != wire.KindAccepted || len(m.Data) == 0 || &m.Data[0] == last {
			continue
		}
		last = &m.Data[0]
		eachRange(m.Data, func(first paxos.Instance, count uint32) {
			if first >= unreachable || count > unreachable {
				return // the ledger reports it
			}
			for k := range paxos.Instance(count) {
				e.sent = append(e.sent, vote{ballot: m.Ballot, instance: first + k})
			}
		})
	}
}

// checkVote finds the vote that answers an Accept, if there is one. Earlier votes may be repeated
// whatever was promised since.
//
// A vote may also answer a later copy of the Accept: its last fragment, or a retry after a refusal.
func (c *acceptors) checkVote(a *Actor, e *acceptor, m *paxos.Message, later []paxos.Message) {
	v := vote{ballot: m.Ballot, instance: m.Instance}
	i := slices.Index(e.sent, v)
	if i < 0 {
		return
	}
	e.sent[i].answered = true
	if e.voteIn(m.Instance) == m.Ballot || slices.Contains(e.replaced, v) {
		return
	}
	switch {
	case m.Ballot < e.surePromise:
		c.suite.Fail("vote", "%v accepted ballot %v in instance %d after it had promised %v", a,
			m.Ballot, m.Instance, e.surePromise)
	case m.Instance < e.minLow && !slices.Contains(e.unsent, v):
		c.suite.Fail("window", "%v accepted in instance %d, below the low watermark %d", a,
			m.Instance, e.minLow)
	case m.Instance >= e.maxLow+c.window:
		c.suite.Fail("window", "%v accepted in instance %d, beyond its window of %d from %d on", a,
			m.Instance, c.window, e.maxLow)
	}
	for paxos.Instance(len(e.votes)) <= m.Instance {
		e.votes = append(e.votes, 0)
	}
	before := vote{ballot: e.votes[m.Instance], instance: m.Instance}
	e.replaced = append(e.replaced, before)
	if c.durable && before.ballot > e.told.voteIn(m.Instance) {
		e.maybe = append(e.maybe, before)
	}
	e.votes[m.Instance] = max(e.votes[m.Instance], m.Ballot)
	e.promise = max(e.promise, m.Ballot)
	if slices.ContainsFunc(later, func(x paxos.Message) bool {
		return x.Kind == wire.KindAccept && x.Ballot == m.Ballot && x.Instance == m.Instance
	}) {
		e.unsure = append(e.unsure, before)
	} else {
		e.surePromise = max(e.surePromise, m.Ballot)
	}
}

// checkPromise finds the pages that answer a Prepare, if there are any, and returns the messages
// behind them. Each page begins where the one before ended.
func (c *acceptors) checkPromise(a *Actor, e *acceptor, m *paxos.Message,
	out []paxos.Message) (rest []paxos.Message) {
	next := m.Instance
	for i := range out {
		p := &out[i]
		if p.Kind != wire.KindPromise {
			continue
		}
		if p.Ballot != m.Ballot || p.To != m.From || p.Instance != next {
			return out[i:]
		}
		if p.Ballot < e.surePromise {
			c.suite.Fail("promise", "%v promised ballot %v after %v", a, p.Ballot, e.surePromise)
		}
		if p.Low > e.maxLow {
			c.suite.Fail("window", "%v trimmed below %d, but its leader told it to trim below %d",
				a, p.Low, e.maxLow)
		}
		e.promise, e.surePromise = max(e.promise, p.Ballot), max(e.surePromise, p.Ballot)
		c.checkPage(a, e, p)
		next = p.Until
		if p.Flags&wire.FlagLast != 0 {
			return out[i+1:]
		}
	}
	return nil
}

// checkPage compares the reports of a page with the votes.
func (c *acceptors) checkPage(a *Actor, e *acceptor, p *paxos.Message) {
	reports := p.Data
	end := paxos.Instance(len(e.votes))
	if p.Flags&wire.FlagLast == 0 {
		end = min(end, p.Until)
	}
	for i := max(p.Instance, p.Low); i < end; i++ {
		for len(reports) >= reportSize && reportAt(reports).instance < i {
			reports = reports[reportSize:]
		}
		voted := e.sureVoteIn(i)
		if voted == 0 {
			continue
		}
		if len(reports) < reportSize || reportAt(reports).instance != i {
			c.suite.Fail("report", "%v promised %v without its vote for ballot %v in instance %d",
				a, p.Ballot, voted, i)
			return
		}
		r := reportAt(reports)
		q := c.ledger.find(r.ballot, i)
		if r.ballot < voted || q == nil || q.digest != r.digest || len(q.data) != int(r.length) {
			c.suite.Fail("report",
				"%v promised %v and reported ballot %v in instance %d, where it voted for another value with ballot %v",
				a, p.Ballot, r.ballot, i, voted)
			return
		}
	}
}
