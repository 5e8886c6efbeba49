package node

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// earlyFlush lets a cycle without a backlog send first, and keep the books afterwards. The roles
// take the same steps and write the same messages. Only the order in which they leave differs:
//
//   - A leader's Accept leaves with its own vote, before its learner and proposer read that vote.
//     Among three replicas, the follower that answers the client gets them before the other.
//   - That follower sends its reply before its vote, which no client waits for.
//   - Any other follower sends its vote before its learner delivers.
//
// A cycle flushes early at most once, and not at all if it has received more than one frame.
type earlyFlush struct {
	possible bool
	later    paxos.NodeSet // their Accepts and votes wait for the end of the first pass
	waiting  [8]postponed
	n        int // length of waiting
}

// postponed is a message in an outbox, which is valid until its role steps again.
type postponed struct {
	sender int
	m      *paxos.Message
	to     paxos.NodeSet
}

// planEarlyFlush decides whether the node flushes early. Only a loop that spins has the time for a
// second flush; any other shares its core. With a log, votes wait for the disk anyway.
func (n *Node) planEarlyFlush(c *Config) {
	acceptors, learners := n.roles.acceptors, n.roles.learners
	if c.VoteDelay == 0 || len(n.disk.logs) > 0 || len(acceptors) == 0 || len(learners) == 0 {
		return
	}
	n.early.possible = true
	acceptors[len(acceptors)-1].pushes = true
	learners[len(learners)-1].pushes = true
}

// whoMayWait returns the nodes that are not on the way of the value which has just arrived.
func (n *Node) whoMayWait() paxos.NodeSet {
	if in := n.roles.acceptors[0].inbox; len(in) > 0 && in[0].Kind == wire.KindAccept {
		return n.net.BehindReply()
	}
	for _, p := range n.roles.proposers {
		if len(p.inbox) > 0 && p.inbox[0].Kind == wire.KindSubmit {
			return n.net.BehindFollower(&p.inbox[0])
		}
	}
	return 0
}

// postpone keeps an Accept or a vote for those nodes that may wait, and returns the others.
func (n *Node) postpone(sender int, m *paxos.Message, to paxos.NodeSet) (now paxos.NodeSet) {
	e := &n.early
	if m.Kind != wire.KindAccept && m.Kind != wire.KindAccepted {
		return to
	}
	if e.n == len(e.waiting) { // m must not overtake them, since that would look like a loss
		n.sendPostponed()
		return to
	}
	e.waiting[e.n] = postponed{sender, m, to & e.later}
	e.n++
	return to &^ e.later
}

// sendPostponed sends the messages that have waited. No others wait in this cycle.
func (n *Node) sendPostponed() {
	e := &n.early
	for _, p := range e.waiting[:e.n] {
		n.net.SendMany(p.sender, p.m, p.to)
	}
	e.later, e.n = 0, 0
}
