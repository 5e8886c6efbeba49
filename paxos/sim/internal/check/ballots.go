package check

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
)

// ballots checks which ballots proposers use:
//
//	ballot owner   a proposer uses only ballots with its own id
//	ballot reused  no two incarnations of a proposer use the same ballot, unless its disk was lost
type ballots struct {
	ignore
	suite *Suite
	used  [paxos.MaxNodes][]ballotUse // by proposer, in the order of first use
}

type ballotUse struct {
	ballot      paxos.Ballot
	incarnation paxos.Incarnation
}

func newBallots(s *Suite) *ballots { return &ballots{suite: s} }

func (c *ballots) onStart(a *Actor) {
	if a.DiskLost { // the record of its reserved ballot rounds is lost too
		c.used[a.Node] = nil
	}
}

func (c *ballots) onSent(a *Actor, m *paxos.Message) {
	usesBallot := m.Kind == wire.KindPrepare || m.Kind == wire.KindAccept ||
		m.Kind == wire.KindHeartbeat
	if a.Role != cluster.Proposer || !usesBallot {
		return
	}
	used, use := c.used[a.Node], ballotUse{m.Ballot, a.Incarnation}
	if n := len(used); n > 0 && used[n-1] == use {
		return
	}
	if m.Ballot.Proposer() != a.Node {
		c.suite.Fail("ballot owner", "%v sends %v with ballot %v of another proposer", a, m.Kind,
			m.Ballot)
	}
	for _, u := range used {
		if u.ballot == m.Ballot && u.incarnation != a.Incarnation {
			c.suite.Fail("ballot reused", "%v uses ballot %v again after a restart", a, m.Ballot)
		}
	}
	c.used[a.Node] = append(used, use)
}
