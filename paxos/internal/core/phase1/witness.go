package phase1

import (
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/wire"
)

// Witness is what a proposer has seen of the leaders since its process started. It bounds the votes
// that a missing voter may hold, so that phase 1 need not wait for that voter because of a doubtful
// log. PROTOCOL.md, E5.
type Witness struct {
	leader wire.Ballot // the highest ballot that it has seen lead
	seenAt wire.Time
	own    logEnd // of its own last term

	silence [wire.MaxNodes]wire.Time // of each voter, counted only while a leader is seen
	left    [wire.MaxNodes]logEnd    // when that reached a lease

	cuts [wire.MaxNodes]cut // of each voter that was doubtful when this proposer won a ballot
}

// cut bounds the votes that an acceptor may have lost at one of its starts. Whatever it accepts
// afterwards it keeps, so the bound outlasts later terms.
type cut struct {
	start wire.Incarnation
	lost  logEnd
}

// logEnd says that a leader had proposed nothing at or above an instance.
type logEnd struct {
	ballot wire.Ballot // 0: nothing is known
	until  wire.Instance
}

// Hear notes a vote or a lease renewal of another node.
func (w *Witness) Hear(m *wire.Message) {
	if m.FromSeat != 0 && m.From < wire.MaxNodes {
		w.silence[m.From], w.left[m.From] = 0, logEnd{}
	}
}

// Leave notes that a node has shut down.
func (w *Witness) Leave(g *group.View, id wire.NodeID) {
	if id < wire.MaxNodes {
		w.silence[id] = g.Lease
	}
}

// SeeLeader notes a heartbeat, of this proposer or another. exact says that high is the end of the
// leader's log.
func (w *Witness) SeeLeader(g *group.View, now wire.Time, b wire.Ballot, high wire.Instance,
	exact bool) {
	// After a longer gap this node may itself have been paused or cut off.
	passed := min(now-w.seenAt, g.Lease/4)
	w.leader, w.seenAt = b, now
	for _, id := range g.Acceptors {
		w.silence[id] += passed
		// Only a learner renews a lease, so the silence of another voter means nothing.
		if w.silence[id] >= g.Lease && w.left[id].ballot == 0 && exact && g.Learner.Of(id) >= 0 {
			w.left[id] = logEnd{b, high}
		}
	}
}

// EndBallot notes how far this proposer has got with a ballot that it gives up.
func (w *Witness) EndBallot(b wire.Ballot, next wire.Instance) {
	if b == w.leader {
		w.own = logEnd{b, next}
	}
}

// noteCuts is called when phase 1 is won. If this proposer was also the leader before, the doubtful
// acceptors can have lost only votes of that term or of an earlier one.
func (rc *Recovery) noteCuts() {
	w := &rc.Witness
	if w.own.ballot != w.leader || rc.wentOnUnseen() {
		return
	}
	for k, id := range rc.group.Acceptors {
		if r := &rc.promises[k]; r.doubt && w.cuts[id].start != r.start {
			w.cuts[id] = cut{r.start, w.own}
		}
	}
}

// coversCuts reports whether the promises make up for all votes that doubtful acceptors have lost.
func (rc *Recovery) coversCuts() bool {
	for k, id := range rc.group.Acceptors {
		r, c := &rc.promises[k], rc.Witness.cuts[id]
		if r.done && r.doubt && (r.start != c.start || !rc.covers(c.lost)) {
			return false
		}
	}
	return true
}

// excused returns the missing voters that hold no chosen value which the promises lack.
func (rc *Recovery) excused(missing wire.NodeSet) (ids wire.NodeSet) {
	w := &rc.Witness
	if rc.wentOnUnseen() {
		return 0
	}
	coversOwnTerm := w.own.ballot == w.leader && rc.covers(w.own)
	if coversOwnTerm || rc.coversCuts() {
		return missing
	}
	for ; missing != 0; missing &= missing - 1 {
		if id := missing.Least(); rc.covers(w.left[id]) {
			ids |= wire.SetOf(id)
		}
	}
	return ids
}

// wentOnUnseen reports whether the promises show that the cluster has worked without the witness:
// under a later leader, or by trimming instances that no intact log reaches.
func (rc *Recovery) wentOnUnseen() bool {
	reached := false
	for k := range rc.promises {
		r := &rc.promises[k]
		if r.leader > rc.Witness.leader {
			return true
		}
		if r.done && !r.doubt && r.high >= rc.window.Low() {
			reached = true
		}
	}
	return !reached
}

// covers reports whether the promises report all that a leader had proposed, at its ballot or a
// later one.
func (rc *Recovery) covers(e logEnd) bool {
	for i := rc.window.Low(); i < e.until; i++ {
		if s := rc.window.Reported(i); s == nil || s.ReportedBallot() < e.ballot {
			return false
		}
	}
	return e.ballot != 0
}
