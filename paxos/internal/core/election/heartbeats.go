package election

import (
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/tracker"
	"wirepaxos/paxos/internal/core/wire"
)

// Heartbeats is the leader's side of failure detection. It schedules heartbeats, and checks that a
// quorum answers them and that proposals make progress.
type Heartbeats struct {
	group     *group.View
	election  *Election
	acceptors *tracker.Acceptors

	Next       wire.Time                    // when the next heartbeat is due
	Acked      [wire.MaxAcceptors]wire.Time // send time of the newest acknowledged heartbeat
	lag        [wire.MaxAcceptors]wire.Time // how long that answer took
	slowAt     [wire.MaxAcceptors]wire.Time // when it last said that an answer waits for its disk
	slowUntil  wire.Time                    // see WaitsForDisks
	beatAt     [wire.MaxNodes]wire.Time     // when the last heartbeat left for each node
	refusals   uint64                       // Accepts refused for lack of space
	progress   uint64                       // changes with each chosen instance or refusal
	ProgressAt wire.Time                    // when it changed last
	Handover   Handover
	activity   wire.Instance // changes when something was proposed or delivered
	Quiet      int           // heartbeats since then
}

// NewHeartbeats returns the leader's side of an election.
func NewHeartbeats(el *Election, a *tracker.Acceptors) Heartbeats {
	return Heartbeats{group: el.group, election: el, acceptors: a}
}

// QuietAfterBeats is the number of heartbeats without activity after which a leader sends fewer.
const QuietAfterBeats = 16

// ContactTimeouts is how many leader timeouts a leader survives without answers from a quorum. One
// would do with a core per loop. On shared cores answers are sometimes late, and a second leader is
// unlikely because the pre-vote asks the same acceptors.
const ContactTimeouts = 4

// Lead starts the heartbeats of a new leader.
func (hb *Heartbeats) Lead(now wire.Time) {
	for k := range hb.Acked {
		hb.Acked[k] = now - 1 // a quorum has just promised, but heard no heartbeat yet
		hb.lag[k] = now - hb.election.began
	}
	hb.Next = now
	hb.ProgressAt = now
	hb.beatAt = [wire.MaxNodes]wire.Time{}
}

// Schedule sets the time of the next heartbeat. The interval grows once the activity counter, mark,
// has stopped changing and the leader is not busy.
func (hb *Heartbeats) Schedule(now wire.Time, mark wire.Instance, busy bool) {
	if busy || mark != hb.activity {
		hb.activity, hb.Quiet = mark, 0
	}
	hb.Quiet++
	hb.Next = now + hb.group.Heartbeat
	if hb.Quiet > QuietAfterBeats {
		hb.Next = now + hb.group.QuietInterval()
	}
}

// BeatNow makes the next heartbeat due at once.
func (hb *Heartbeats) BeatNow(now wire.Time) { hb.Next = now }

// IsQuiet reports whether the leader has been inactive for long enough to pause.
func (hb *Heartbeats) IsQuiet(mark wire.Instance, busy bool) bool {
	return hb.Quiet > idleBeats && !busy && mark == hb.activity
}

// TakeTurn reports whether a node gets this heartbeat, and records it if so. Over a long or
// congested link a node gets one per round trip, but at least one per QuietInterval, so it need not
// know the leader's interval.
func (hb *Heartbeats) TakeTurn(now wire.Time, id wire.NodeID) bool {
	interval := min(group.FarPTO(hb.group.Links, id), hb.group.QuietInterval())
	if hb.beatAt[id] != 0 && hb.Next-hb.beatAt[id] <= interval {
		return false
	}
	hb.beatAt[id] = now
	return true
}

// Ack records acceptor k's answer to a heartbeat. stalled says that this loop was descheduled.
func (hb *Heartbeats) Ack(now wire.Time, k int, m *wire.Message, stalled bool) {
	if m.FromSeat == hb.group.Current[k] && m.Sent > hb.Acked[k] {
		hb.Acked[k] = m.Sent
		if !stalled { // else the answer waited in this node's receive queue
			hb.lag[k] = now - m.Sent
		}
	}
}

// LastContact returns the last time after which a quorum of acceptors is known to have heard this
// leader.
func (hb *Heartbeats) LastContact() wire.Time {
	var newest [wire.MaxAcceptors]wire.Time
	list := newest[:0]
	for k, joinEpoch := range hb.group.Current {
		if joinEpoch != 0 {
			list = append(list, hb.Acked[k])
		}
	}
	if len(list) < hb.group.QuorumNow { // this cluster file does not name enough of them
		return 0
	}
	for i := 1; i < len(list); i++ { // insertion sort, the newest first
		for j := i; j > 0 && list[j] > list[j-1]; j-- {
			list[j], list[j-1] = list[j-1], list[j]
		}
	}
	return list[hb.group.QuorumNow-1]
}

// CheckQuorum reports whether a quorum of acceptors has heard this leader recently. Each acceptor
// has its own timeout: the farthest may be needed at any moment, and a queue may grow faster than
// the link measures it. On a long or congested link acknowledged data counts too: heartbeats leave
// in a burst, and a short, full queue drops the same ones each time.
func (hb *Heartbeats) CheckQuorum(now wire.Time) bool {
	n := 0
	for k, id := range hb.group.Acceptors {
		l, heard := hb.group.Link(id), max(hb.election.Idle.SilentSince(hb.Acked[k]), hb.slowAt[k])
		if l.Repeats && !hb.acceptors.LostVote(k) {
			heard = max(heard, l.Reached)
		}
		if hb.group.Current[k] != 0 &&
			now-heard <= ContactTimeouts*max(hb.group.LeaderTimeout, hb.lag[k]) {
			n++
		}
	}
	return n >= hb.group.QuorumNow
}

// StuckFor returns the time since progress last changed or excused was last true. Backpressure
// counts as progress: learners cause it, and another leader could not help.
func (hb *Heartbeats) StuckFor(now wire.Time, progress uint64, excused bool) wire.Time {
	if mark := progress + hb.refusals; mark != hb.progress || excused {
		hb.progress, hb.ProgressAt = mark, now
	}
	return now - hb.ProgressAt
}

// NoteBackpressure records an Accept that was refused for lack of space.
func (hb *Heartbeats) NoteBackpressure() { hb.refusals++ }

// NoteSlowDisk records that acceptor k hears this leader, and waits for its disk. If the others are
// no quorum without it, that explains why nothing is chosen.
func (hb *Heartbeats) NoteSlowDisk(now wire.Time, k int) {
	hb.slowAt[k] = now
	if now-hb.LastContact() > hb.group.LeaderTimeout/2 {
		hb.ProgressAt, hb.slowUntil = now, now+hb.group.LeaderTimeout
	}
}

// WaitsForDisks reports whether slow disks have lately kept a quorum from answering.
func (hb *Heartbeats) WaitsForDisks(now wire.Time) bool { return now < hb.slowUntil }

// BeatSoon makes the next heartbeat due within the normal interval.
func (hb *Heartbeats) BeatSoon(now wire.Time) {
	hb.Next = min(hb.Next, now+hb.group.Heartbeat)
}

// Reorder follows a change of the list of acceptors.
func (hb *Heartbeats) Reorder(m *group.Move) {
	group.Reorder(m, &hb.Acked)
	group.Reorder(m, &hb.lag)
	group.Reorder(m, &hb.slowAt)
}

// Answers reports whether acceptor k was heard recently.
func (h *Heartbeats) Answers(now wire.Time, k int) bool {
	v := &h.acceptors.Of[k]
	return v.Incarnation != 0 &&
		now-h.election.Idle.SilentSince(v.Heard) < h.group.Timeout(h.group.Acceptors[k])
}

// Answering returns the acceptors that were heard recently, with or without a vote.
func (h *Heartbeats) Answering(now wire.Time) (s wire.NodeSet) {
	for k, id := range h.group.Acceptors {
		s = wire.With(s, id, h.Answers(now, k))
	}
	return s
}

// Living returns the acceptors of the latest membership that can vote and were heard recently.
func (h *Heartbeats) Living(now wire.Time) (s wire.NodeSet) {
	for k, id := range h.group.Acceptors {
		if h.group.Current[k] != 0 && !h.acceptors.LostVote(k) && h.Answers(now, k) {
			s |= wire.SetOf(id)
		}
	}
	return s
}
