package node

import (
	"sync/atomic"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/internal/shell/storage"
	"wirepaxos/paxos/wal"
)

// localNode is a node of this loop, with its roles. A role that it does not have is nil.
type localNode struct {
	id        paxos.NodeID
	joinEpoch paxos.Epoch // of its acceptor, and so of its frames

	heard group.Positions // by its proposer and its learner; its log keeps them

	client   *clientRole
	proposer *proposerRole
	acceptor *acceptorRole
	learner  *learnerRole
}

// role is a protocol role or a client, with the hooks that run around its steps.
type role interface {
	// before runs before a step. If it reports false, the step is skipped and the inbox is dropped.
	// The senders retransmit.
	before(n *Node) bool
	Step(now paxos.Time, in []paxos.Message, out *paxos.Outbox)
	Deadline() paxos.Time
	// after runs after a step, and sets when the next is due. It reports whether promises and votes
	// are held for a WAL sync.
	after(n *Node) (held bool)
}

// localRole holds the inbox, outbox and deadline of a role. Every role embeds it.
//
// A message in the inbox points into a received frame, or into the memory of the role that sent it,
// which is valid until that role steps again. So each pass over the roles empties every inbox.
type localRole struct {
	node  paxos.NodeID
	set   paxos.NodeSet // of that node alone
	index int           // of the node in Config.Nodes
	kind  cluster.Roles // a single one
	owner *localNode
	role  role
	inbox []paxos.Message
	out   *paxos.Outbox
	due   paxos.Time

	pushes bool // an early flush may follow its step

	state      *statedir.State // of the node; nil: it needs none
	stateWrite *wal.Work       // writes to state; nil: the role never does
	reported   atomic.Uint32   // the last diskFault that Process.report has logged
}

// log returns the log that the role writes to, or nil. Any goroutine may call it.
func (s *localRole) log() *storage.Log {
	switch l := s.owner; {
	case s.kind == cluster.Acceptor && l.acceptor.durable != nil:
		return l.acceptor.durable.Log
	case s.kind == cluster.Learner && l.learner.journal != nil:
		return l.learner.journal.Log()
	}
	return nil
}
