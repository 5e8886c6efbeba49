package check

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/election"
	"wirepaxos/paxos/internal/core/wire"
)

// isolation checks that a learner that hears no leader asks not to be waited for (PROTOCOL.md,
// "Stalled learners"). Leaders also evict silent and slow learners, so throughput seldom shows it:
//
//	isolation  after eight leader timeouts without a leader, each Hi has FlagAway
type isolation struct {
	ignore
	suite    *Suite
	timeout  int64 // minimum leader timeout
	learners [paxos.MaxNodes]leaderless
}

type leaderless struct {
	since int64 // by its own clock: a leader's last message, or the end of an announced pause
	steps int   // consecutive steps after isolatedAfter leader timeouts of silence
}

const isolatedAfter = 8

func (c *isolation) onStart(a *Actor) {
	if a.Role == cluster.Learner {
		c.learners[a.Node] = leaderless{}
	}
}

func (c *isolation) onStep(a *Actor, in []paxos.Message) {
	if a.Role != cluster.Learner {
		return
	}
	l := &c.learners[a.Node]
	if l.since == 0 {
		l.since = a.Now
	}
	for i := range in {
		switch m := &in[i]; {
		case m.Kind == wire.KindHeartbeat && m.Flags&wire.FlagAway != 0:
			l.since = a.Now + election.IdlePause(c.timeout)
		case m.Kind == wire.KindHeartbeat, m.Kind == wire.KindAccept:
			l.since = max(l.since, a.Now)
		}
	}
	l.steps++
	silence := a.Now - l.since
	if silence < isolatedAfter*c.timeout ||
		a.PathTimeout != nil && silence < isolatedAfter*a.PathTimeout() {
		l.steps = 0
	}
}

// onSent checks an isolated learner's lease renewal. It allows one step of grace, because a learner
// answers messages before it checks its timers.
func (c *isolation) onSent(a *Actor, m *paxos.Message) {
	l := &c.learners[a.Node]
	if a.Role == cluster.Learner && m.Kind == wire.KindHi && l.steps > 1 &&
		m.Flags&wire.FlagAway == 0 {
		c.suite.Fail("isolation", "%v has heard no leader for %d µs, and its Hi has no flag away",
			a, (a.Now-l.since)/1000)
	}
}
