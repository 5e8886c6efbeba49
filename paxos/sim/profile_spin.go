package sim

import (
	"fmt"

	"wirepaxos/dataplane/simwire"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/node"
)

// The timed profiles have replicas with all four roles, and clients on machines of their own.
// Without logs there are three replicas, and they send as loops that spin do: they flush early and
// delay votes. With logs they coalesce messages, as loops that sleep do.

// placeTimed replaces the nodes of the plan.
func (c *plan) placeTimed(r *random, p *Profile) {
	f := c.file
	f.Nodes, f.SlowLearner = nil, cluster.SlowAuto
	c.shared = false
	voters := 3
	if p.durable {
		voters = pick(r, 3, 3, 5)
		c.voteDelay, c.coalesceNs = 0, 1*ms
	} else {
		c.voteDelay, c.coalesceNs = 50*us, 0
	}
	for k := range voters {
		n := cluster.NewNode(uint16(firstAcceptor+k), cluster.Replica|cluster.Client)
		n.Endpoint = fmt.Sprintf("r%d", n.ID)
		f.Nodes = append(f.Nodes, n)
	}
	for k := range r.between(1, 2) {
		n := cluster.NewNode(uint16(firstClient+k), cluster.Client)
		n.Endpoint = fmt.Sprintf("c%d", n.ID)
		f.Nodes = append(f.Nodes, n)
	}
}

// Features of the way of a value. They are read from the order of steps and frames, so a mechanism
// counts only if it has an effect.
const (
	earlyFlushes     = "early flushes"
	acceptsPostponed = "accepts behind that of the answering follower"
	votesPostponed   = "votes behind a reply"
	votesDelayed     = "votes delayed"
	acceptsCoalesced = "accepts coalesced"
)

// turnOrder is what a machine has done in its current turn.
type turnOrder struct {
	turn         uint64 // world.turns
	proposedAt   int64  // the last step that wrote an Accept, also of an earlier turn
	votedAt      int64  // likewise for a vote
	frames       int    // sent
	sent         kinds  // since the last step
	flushedEarly kinds  // sent before that step
	proposed     bool   // the proposer has written an Accept since that flush
	voted        bool   // the acceptor has written a vote since that flush
}

// maxLoneFrames is the most frames that a lone value causes in a turn. More may fill a burst, which
// is flushed at once too.
const maxLoneFrames = 4

// kinds is a set of kinds of messages.
type kinds uint64

func (k kinds) has(kind paxos.Kind) bool { return k&(1<<kind) != 0 }

// currentTurn returns the order of this turn so far, or nil unless the profile is timed.
func (m *machine) currentTurn() *turnOrder {
	if !m.w.profile.timed {
		return nil
	}
	o := &m.order
	if o.turn != m.w.turns {
		*o = turnOrder{turn: m.w.turns, proposedAt: o.proposedAt, votedAt: o.votedAt}
	}
	return o
}

// watchStepOrder counts a step that follows a flush in the same turn.
func (m *machine) watchStepOrder(s *node.Stepped) {
	o := m.currentTurn()
	if o == nil {
		return
	}
	if o.sent != 0 && o.frames <= maxLoneFrames {
		m.w.features[earlyFlushes]++
		o.flushedEarly, o.sent = o.sent, 0
		o.proposed, o.voted = false, false
	}
	for _, list := range [][]paxos.Message{s.Out.Now, s.Out.After} {
		for i := range list {
			switch list[i].Kind {
			case wire.KindAccept:
				o.proposed, o.proposedAt = true, m.w.now
			case wire.KindAccepted:
				o.voted, o.votedAt = true, m.w.now
			}
		}
	}
}

// watchFrameOrder counts the Accepts and votes that leave later than they were written.
func (w *world) watchFrameOrder(e *simwire.TapEvent) {
	o := w.machines[e.From].currentTurn()
	if o == nil || e.Kind != simwire.Sent {
		return
	}
	o.frames++
	// Until the cluster has recovered, the queues of links change the order too.
	isDirect := w.servedAt != 0 && o.frames <= maxLoneFrames && o.proposedAt == w.now
	_, rest, drop := w.read(e.Data)
	for len(rest) > 0 && drop == paxos.DropNone {
		var m paxos.Message
		rest, drop = paxos.Decode(rest, &m)
		o.sent |= 1 << m.Kind
		isAccept, isVote := m.Kind == wire.KindAccept, m.Kind == wire.KindAccepted
		switch {
		case isAccept && isDirect && o.flushedEarly.has(wire.KindAccept) && !o.proposed:
			w.features[acceptsPostponed]++
		case isVote && o.flushedEarly.has(wire.KindReply) && !o.voted && o.votedAt == w.now:
			w.features[votesPostponed]++
		case isVote && w.hasWaited(o.votedAt, w.plan.voteDelay):
			w.features[votesDelayed]++
		case isAccept && w.hasWaited(o.proposedAt, w.plan.coalesceNs):
			w.features[acceptsCoalesced]++
		}
	}
}

// hasWaited reports whether just a delay has passed since a time, by any machine's clock. A frame
// that waits for another reason hardly leaves at that moment.
func (w *world) hasWaited(since, delay int64) bool {
	late := w.now - since - delay
	return delay > 0 && max(late, -late) <= 2*maxDrift
}
