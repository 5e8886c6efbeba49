package election

import (
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// A proposer's record of who led and why that changed, for operators.

// Reason is the cause of a leadership change: see outbox.Leadership.
type Reason struct {
	Cause  outbox.Cause
	Node   wire.NodeID
	Lasted wire.Time
}

// LeadershipChanges is how many changes a proposer keeps.
const LeadershipChanges = 16

// History holds the last changes of leadership.
type History struct {
	changes [LeadershipChanges]outbox.Leadership
	n       uint64                   // changes ever; the last is at (n-1) mod LeadershipChanges
	Causes  [outbox.AllCauses]uint64 // how often each cause changed the leadership
}

// Start begins the history with no leader.
func (h *History) Start(now wire.Time) { h.changes[0], h.n = outbox.Leadership{Since: now}, 1 }

// record keeps l if it differs from the last change. Two entries without a leader do not differ.
func (h *History) record(l outbox.Leadership) {
	if last := h.Last(); last.Leader == l.Leader && (l.Leader == 0 || last.Ballot == l.Ballot) {
		return
	}
	h.changes[h.n%LeadershipChanges] = l
	h.n++
}

func (h *History) Last() outbox.Leadership { return h.changes[(h.n-1)%LeadershipChanges] }

// Span returns the age of the oldest change, or wire.Never until the history has wrapped.
func (h *History) Span(now wire.Time) wire.Time {
	if h.n <= LeadershipChanges {
		return wire.Never
	}
	return now - h.changes[h.n%LeadershipChanges].Since
}

// setLeader records the new leader (0: none), its ballot and the cause.
func (el *Election) setLeader(now wire.Time, leader wire.NodeID, b wire.Ballot, why Reason) {
	el.Leader = leader
	el.History.Causes[why.Cause]++
	el.History.record(outbox.Leadership{Leader: leader, Ballot: b, Since: now, Cause: why.Cause,
		Node: why.Node, For: why.Lasted})
}

// Changes returns the history, oldest first.
func (el *Election) Changes() []outbox.Leadership {
	h := &el.History
	var list []outbox.Leadership
	for i := h.n - min(h.n, LeadershipChanges); i < h.n; i++ {
		list = append(list, h.changes[i%LeadershipChanges])
	}
	return list
}
