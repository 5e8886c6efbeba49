package election

import (
	"fmt"

	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// Handover is a leadership transfer. The leader asks another proposer to start phase 1, and keeps
// leading until it is preempted. Clients notice only a redirect. A stray request is harmless, since
// starting phase 1 is always safe.
type Handover struct {
	To    wire.NodeID // 0: no handover is under way
	until wire.Time   // when the leader gives up
}

// HandoverTimeouts is for how many leader timeouts the leader repeats its request.
const HandoverTimeouts = 8

// BeginHandover starts asking a proposer to take over.
func (hb *Heartbeats) BeginHandover(now wire.Time, to wire.NodeID) {
	hb.Handover = Handover{To: to, until: now + HandoverTimeouts*hb.group.Timeout(to)}
	hb.Next = now
}

// NotLeading is the error of a request that only the leader can fulfil.
func (el *Election) NotLeading() error {
	if el.Leader != 0 && el.Leader != el.group.ID {
		return fmt.Errorf("proposer %d does not lead, node %d does: ask the process of node %d",
			el.group.ID, el.Leader, el.Leader)
	}
	return fmt.Errorf(
		"proposer %d does not lead, and knows no leader: `wirepaxos admin status` says why",
		el.group.ID)
}

// TickHandover repeats the request with each heartbeat. It reports false when the handover times
// out.
func (hb *Heartbeats) TickHandover(now wire.Time, b wire.Ballot, out *outbox.Outbox) bool {
	h := &hb.Handover
	if h.To == 0 {
		return true
	}
	if now >= h.until {
		outbox.Emit(out, outbox.Event{Kind: outbox.EventHandoverFailed, Node: h.To, Ballot: b})
		h.To = 0
		return false
	}
	out.Send(wire.KindHandover, h.To).Ballot = b
	return true
}

// CancelHandover ends a handover, if one is under way.
func (hb *Heartbeats) CancelHandover() { hb.Handover.To = 0 }
