package node

import (
	"cmp"
	"slices"
	"sync"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/health"
)

// A process relays an operator's request to the leader's, in Admin messages. The loop only copies
// them: goroutines do the rest (process_relay.go). PROTOCOL.md, "Admin".

// adminMessage is an Admin message, or a request of this process if from is 0.
type adminMessage struct {
	from            paxos.NodeID
	flags           uint8
	token, sequence uint64
	text            string
}

// adminAnswer is the flag of an answer. Its last part also has wire.FlagLast.
const adminAnswer = wire.FlagValues

// adminSurvey is the flag of a request for a survey (process_survey.go).
const adminSurvey = wire.FlagClient

// adminQueues connects the loop with the goroutines that handle Admin messages.
type adminQueues struct {
	requests, answers chan adminMessage // nil: the node has no such goroutines
	asking            sync.Mutex        // held while a request awaits its answer

	surveys chan adminMessage     // requests; apart, so that clients cannot crowd operators out
	pauses  [paxos.MaxNodes]int64 // the longest since each node's last survey; the loop owns them
	traces  bool                  // the text of a request is a query for Spec.Trace
}

func (q *adminQueues) open(traces bool) {
	q.traces = traces
	q.requests, q.answers = make(chan adminMessage, 8), make(chan adminMessage, 64)
	q.surveys = make(chan adminMessage, 8)
}

// takeAdmin takes an Admin message from a server. A request must name this incarnation, so that one
// from before a restart cannot be replayed. A client may only ask for a survey.
func (n *Node) takeAdmin(m *paxos.Message) bool {
	if m.Flags == adminSurvey {
		request := adminMessage{from: m.From, flags: adminSurvey, token: m.Token}
		if n.admin.traces {
			request.text = string(m.Data)
		}
		n.toAdmin(request)
		return true
	}
	if n.net.Roles(m.From)&cluster.Replica == 0 {
		return false
	}
	if health.IsReport(m) {
		return n.takeReport(m)
	}
	if m.Flags&adminAnswer != 0 || m.Sequence == uint64(n.incarnation) {
		n.toAdmin(adminMessage{m.From, m.Flags, m.Token, m.Sequence, string(m.Data)})
	}
	return true
}

// toAdmin queues a message, or drops it: all are repeated.
func (n *Node) toAdmin(m adminMessage) {
	queue := n.admin.requests
	if m.flags&adminAnswer != 0 {
		queue = n.admin.answers
	} else if m.flags == adminSurvey {
		queue = n.admin.surveys
	}
	select {
	case queue <- m:
	default:
	}
}

// sendAdmin sends a message from the loop.
func (n *Node) sendAdmin(to paxos.NodeID, m adminMessage) {
	n.net.Send(n.adminSender(), &paxos.Message{Kind: wire.KindAdmin, To: to, Flags: m.flags,
		Token: m.token, Sequence: m.sequence, Data: []byte(m.text)})
}

// adminSender returns the index of the local node that sends Admin messages. That is a server if
// there is one, since peers take only surveys from a client.
func (n *Node) adminSender() int {
	isServer := func(l *localNode) bool { return n.net.Roles(l.id)&cluster.Replica != 0 }
	return max(slices.IndexFunc(n.nodes, isServer), 0)
}

// remoteLeader returns the leader as far as a local role knows, if it runs in another process.
func (n *Node) remoteLeader() (leader paxos.NodeID) {
	for _, l := range n.nodes {
		if r := l.proposer; r != nil {
			if _, leads := r.Leading(); leads {
				return 0
			}
			leader = r.Leader()
		}
		if r := l.acceptor; r != nil {
			leader = cmp.Or(leader, r.Heard().Proposer())
		}
		if r := l.learner; r != nil {
			leader = cmp.Or(leader, r.Leader())
		}
	}
	if n.net.ProcessOf(leader) == 0 {
		return 0
	}
	return leader
}

// sendAnswer sends an answer in parts that fit any path.
func (n *Node) sendAnswer(to paxos.NodeID, m adminMessage) {
	size := wire.Capacity(wire.KindAdmin, min(n.mtu, link.BaseMTU))
	for at := 0; at < len(m.text); at += size {
		part := adminMessage{flags: adminAnswer, token: m.token, sequence: uint64(at),
			text: m.text[at:min(at+size, len(m.text))]}
		if at+size >= len(m.text) {
			part.flags |= wire.FlagLast
		}
		n.sendAdmin(to, part)
	}
}
