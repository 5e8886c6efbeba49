package check

import (
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/election"
	"wirepaxos/paxos/internal/core/wire"
)

// leadership checks that leaders step down in time and are left alone while they work (PROTOCOL.md,
// "Leader"). Agreement does not depend on it:
//
//	contact      a leader stops when no quorum has answered its heartbeats for a few leader timeouts
//	undisturbed  no proposer preempts a leader that a quorum hears, except for a handover
//	handover     a request to hand over is refused, with a reason, exactly if it is impossible
//
// Contact is measured by the leader's clock, which heartbeats carry and answers return. Undisturbed
// is measured in virtual time, with a margin for clocks that drift.
type leadership struct {
	ignore
	suite     *Suite
	ledger    *ledger // knows who votes
	now       func() int64
	timeout   int64                // minimum leader timeout
	longest   int64                // maximum leader timeout
	index     [paxos.MaxNodes]int8 // of acceptors
	acceptors [paxos.MaxAcceptors]following
	proposers [paxos.MaxNodes]candidate

	acknowledged func(leader, acceptor paxos.NodeID) (at int64, ok bool) // see Cluster
}

// following is which leader an acceptor hears.
type following struct {
	leader      paxos.Ballot
	since, last int64 // it answered the leader's heartbeats without a break from since to last
}

type candidate struct {
	prepared paxos.Ballot // of its last Prepare
	leads    bool         // as it reports itself
	asked    bool         // to take over, or to restart phase 1 for new members, in this step

	ballot paxos.Ballot // of its heartbeats
	// when it sent the last heartbeat that each acceptor answered
	answered [paxos.MaxAcceptors]int64
	waiting  [paxos.MaxAcceptors]int64 // when each last said that it waits for its disk
	idleAt   int64                     // when it last announced a pause

	preparedAt int64
	behind     int64 // its clock is so far behind virtual time, as of its last heartbeat or Probe
	slowest    int64 // the longest that phase 1 or a new answer to a heartbeat took in this ballot
	stalest    int64 // slowest pre-vote answer since its last phase 1
}

// maxSilence is how many leader timeouts a leader may go on without answers from a quorum. The
// protocol allows four.
const maxSilence = 5

// longAgo is before the start of any run.
const longAgo = -1 << 62

func newLeadership(s *Suite, c Cluster, l *ledger) *leadership {
	return &leadership{suite: s, ledger: l, now: c.Now, timeout: c.LeaderTimeout,
		longest: max(c.LeaderTimeout, c.MaxLeaderTimeout), index: indexOf(c.Members.Acceptors),
		acknowledged: c.Acknowledged}
}

// changing reports whether the membership changed so lately that not everybody knows it.
func (c *leadership) changing() bool {
	return c.now()-c.ledger.changedAt <= (maxSilence+1)*c.longest
}

func (c *leadership) onStart(a *Actor) {
	switch {
	case a.Role == cluster.Proposer:
		c.proposers[a.Node] = candidate{}
	case a.Role == cluster.Acceptor && c.index[a.Node] >= 0:
		c.acceptors[c.index[a.Node]] = following{}
	}
}

func (c *leadership) onEvent(a *Actor, e *paxos.Event) {
	switch e.Kind {
	case paxos.EventLeading:
		c.proposers[a.Node].leads = true
	case paxos.EventPreempted, paxos.EventResigned:
		c.proposers[a.Node].leads = false
	}
}

func (c *leadership) onStep(a *Actor, in []paxos.Message, _ *paxos.Outbox) {
	if a.Role == cluster.Proposer {
		c.proposers[a.Node].asked = false
	}
	for i := range in {
		m := &in[i]
		switch a.Role {
		case cluster.Proposer:
			c.proposerReceives(a, m)
		case cluster.Acceptor:
			if k := c.index[a.Node]; k >= 0 && c.acceptors[k].leader != m.Ballot &&
				(m.Kind == wire.KindHeartbeat || m.Kind == wire.KindAccept) {
				c.acceptors[k] = following{leader: m.Ballot, last: longAgo}
			}
		}
	}
}

func (c *leadership) proposerReceives(a *Actor, m *paxos.Message) {
	p := &c.proposers[a.Node]
	switch k := c.index[m.From]; {
	case m.Kind == wire.KindHandover, m.Kind == wire.KindMembers:
		p.asked = true
	case m.Kind == wire.KindHeard && k >= 0 && m.Ballot == p.ballot &&
		m.Ballot.Proposer() == a.Node:
		if m.Sent > p.answered[k] {
			p.answered[k], p.slowest = m.Sent, max(p.slowest, c.now()-p.behind-m.Sent)
		}
	case m.Kind == wire.KindRefused && m.Reason == wire.ReasonNone && k >= 0:
		p.waiting[k] = a.Now
	case m.Kind == wire.KindProbed:
		p.stalest = max(p.stalest, c.now()-p.behind-m.Sent)
	}
}

func (c *leadership) onSent(a *Actor, m *paxos.Message) {
	if a.Misled { // it may lead itself, and disturbs nobody
		return
	}
	isOwn := a.Role == cluster.Proposer && m.Ballot.Proposer() == a.Node
	switch k := c.index[a.Node]; {
	case m.Kind == wire.KindHeard && a.Role == cluster.Acceptor && k >= 0:
		if m.Flags&wire.FlagGap == 0 { // else it wakes the leader
			c.acceptors[k].answer(m.Ballot, c.now(), c.timeout)
		}
	case m.Kind == wire.KindProbe:
		c.proposers[a.Node].behind = c.now() - m.Sent
	case m.Kind == wire.KindHeartbeat && isOwn:
		c.proposers[a.Node].behind = c.now() - m.Sent
		c.checkContact(a, m)
	case m.Kind == wire.KindPrepare && isOwn:
		c.checkUndisturbed(a, m)
	}
}

// answer records that an acceptor answers a heartbeat.
func (f *following) answer(leader paxos.Ballot, now, timeout int64) {
	if leader != f.leader {
		return
	}
	if !f.hears(now, timeout) {
		f.since = now
	}
	f.last = now
}

// hears reports whether the acceptor, if asked now, surely answers that it hears its leader. It
// does so for half a leader timeout, less the drift of clocks.
func (f *following) hears(now, timeout int64) bool { return now-f.last <= timeout*9/20 }

func (c *leadership) checkContact(a *Actor, m *paxos.Message) {
	p, sent := &c.proposers[a.Node], m.Sent
	if p.ballot != m.Ballot { // its first heartbeat: a quorum has just promised
		p.ballot, p.slowest, p.idleAt = m.Ballot, c.now()-p.preparedAt, longAgo
		for k := range p.answered {
			p.answered[k] = sent - 1 // an answer to this heartbeat is new, and counts for slowest
		}
	}
	voters, answered := c.ledger.ofEpoch(m.Epoch), []int64(nil)
	for node, k := range c.index {
		if voters.joinEpochs[node] != 0 {
			answered = append(answered, c.lastContact(a.Node, paxos.NodeID(node), k))
		}
	}
	slices.Sort(answered)
	timeout := max(c.longest, p.slowest)
	contact := answered[voters.size-voters.quorum()]
	if m.Flags&wire.FlagAway != 0 {
		p.idleAt = sent
	}
	if silence := sent - contact; silence > maxSilence*timeout {
		c.suite.Fail("contact",
			"%v still leads with ballot %v, although no quorum has answered it for %d µs, %d leader timeouts",
			a, m.Ballot, silence/1000, silence/timeout)
	}
}

// lastContact returns when acceptor k last supported a leader, by the leader's clock. An answer
// lasts through an announced pause. On a link that retransmits, acknowledged data counts too.
func (c *leadership) lastContact(leader, acceptor paxos.NodeID, k int8) int64 {
	p := &c.proposers[leader]
	last := p.answered[k]
	if last <= p.idleAt+1 { // multicast may add 1 to a heartbeat's time
		last += election.IdlePause(c.timeout)
	}
	last = max(last, p.waiting[k])
	if c.acknowledged == nil {
		return last
	}
	if at, ok := c.acknowledged(leader, acceptor); ok {
		return max(last, at-p.behind)
	}
	return last
}

// checkUndisturbed fails if a proposer begins phase 1 although a quorum has been hearing another
// leader for over a leader timeout. The margin is needed because a pre-vote answer stays valid for
// half a timeout after it arrives. A leader may restart its own phase 1.
func (c *leadership) checkUndisturbed(a *Actor, m *paxos.Message) {
	p, now := &c.proposers[a.Node], c.now()
	if m.Ballot <= p.prepared {
		return
	}
	heardFor := max(c.longest, c.longest/2+p.stalest) * 11 / 10
	p.prepared, p.preparedAt, p.stalest = m.Ballot, now, 0
	if p.leads || p.asked || c.changing() {
		return
	}
	voters := c.ledger.latest()
	for _, f := range c.acceptors {
		if f.leader == 0 || f.leader.Proposer() == a.Node {
			continue
		}
		hearing := 0
		for node, j := range c.index {
			if j < 0 || voters.joinEpochs[node] == 0 {
				continue
			}
			if e := &c.acceptors[j]; e.leader == f.leader && e.hears(now, c.timeout) &&
				now-e.since >= heardFor {
				hearing++
			}
		}
		if hearing >= voters.quorum() {
			c.suite.Fail("undisturbed",
				"%v begins phase 1 with ballot %v, although %d acceptors hear the leader with ballot %v",
				a, m.Ballot, hearing, f.leader)
			return
		}
	}
}

// Handover is a request to proposer From to hand over to node To, and its answer.
type Handover struct {
	From, To     paxos.NodeID
	FromLeads    bool
	ToIsProposer bool
	Underway     paxos.NodeID // to whom From is handing over already; 0: nobody
	Refusal      error
}

// HandoverAsked checks the answer to a request.
func (s *Suite) HandoverAsked(h *Handover) {
	isPossible := h.FromLeads && h.ToIsProposer && h.To != h.From && h.Underway == 0
	switch {
	case isPossible && h.Refusal != nil:
		s.Fail("handover", "proposer %d refuses to hand over to proposer %d: %v", h.From, h.To,
			h.Refusal)
	case !isPossible && h.Refusal == nil:
		s.Fail("handover",
			"proposer %d agrees to hand over to node %d, which is impossible: leads: %v, target is a proposer: %v, already handing over to: %d",
			h.From, h.To, h.FromLeads, h.ToIsProposer, h.Underway)
	case h.Refusal != nil && h.Refusal.Error() == "":
		s.Fail("handover", "proposer %d refuses to hand over to node %d without a reason", h.From,
			h.To)
	}
}
