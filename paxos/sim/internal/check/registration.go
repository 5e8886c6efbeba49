package check

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
)

// registration checks how often learners register (PROTOCOL.md, "Registration"):
//
//	registration  once a node answered, a learner sends it Hi only to renew, a few times in a lease,
//	              or to poll it while a read lacks an answer
//
// No other checker would notice a learner that registers for ever; only the load would grow.
type registration struct {
	ignore
	suite *Suite
	now   func() int64
	lease int64
	pairs [paxos.MaxNodes][paxos.MaxNodes]registered // by learner and the node it registers with
	reads [paxos.MaxNodes]openRead                   // by learner
}

type registered struct {
	learner   paxos.Incarnation // 0: it got no answer yet
	other     paxos.Incarnation
	countedAt int64 // when counting began
	count     int   // of Hi since then
}

// openRead is the last request of a learner for a read index.
type openRead struct {
	token   uint64
	sentAt  int64 // the last time
	missing paxos.NodeSet
}

// maxHi limits a learner's Hi (registration) messages per lease period. It sends one every eighth
// of a lease and after installing a snapshot. The rest is a margin for clock error.
const maxHi = 24

func newRegistration(s *Suite, c Cluster) *registration {
	return &registration{suite: s, now: c.Now, lease: c.Lease}
}

func (c *registration) onStep(a *Actor, in []paxos.Message, _ *paxos.Outbox) {
	if a.Role != cluster.Learner {
		return
	}
	for i := range in {
		m := &in[i]
		if read := &c.reads[a.Node]; m.Kind == wire.KindReadMark && m.Token == read.token {
			read.missing &^= paxos.SetOf(m.From)
		}
		r := &c.pairs[a.Node][m.From]
		isAnswer := m.Kind == wire.KindOK && m.Flags&wire.FlagClient == 0 && m.Question == 0
		if isAnswer && (r.learner != a.Incarnation || r.other != m.FromIncarnation) {
			*r = registered{learner: a.Incarnation, other: m.FromIncarnation, countedAt: c.now()}
		}
	}
}

func (c *registration) onSent(a *Actor, m *paxos.Message) {
	read := &c.reads[a.Node]
	if m.Kind == wire.KindRead {
		if m.Token != read.token {
			*read = openRead{token: m.Token}
		}
		read.sentAt = c.now()
		read.missing |= paxos.SetOf(m.To)
	}
	if read.missing != 0 && c.now()-read.sentAt < c.lease/8 {
		return
	}
	// Hi with other flags or a challenge renews, or answers a challenge.
	const always = wire.FlagValues | wire.FlagPlain
	if a.Role != cluster.Learner || m.Kind != wire.KindHi || m.Flags&^always != 0 ||
		m.Question != 0 || m.To >= paxos.MaxNodes {
		return
	}
	r := &c.pairs[a.Node][m.To]
	if r.learner != a.Incarnation {
		return
	}
	if now := c.now(); now-r.countedAt > c.lease {
		r.countedAt, r.count = now, 0
	}
	r.count++
	if r.count > maxHi {
		c.suite.Fail("registration",
			"%v sent Hi to node %d %d times in a lease although it answered", a, m.To, r.count)
	}
}
