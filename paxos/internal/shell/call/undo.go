package call

import (
	"cmp"

	"wirepaxos/paxos"
)

// A timeout only guesses at a loss: the answer may wait for a disk or a core. If every copy of a
// repeated command gets its answer, nothing was lost, and the caller takes back what the timeout
// has cost it, as TCP does (RFC 3708). PROTOCOL.md, Q36.

// undo is the state of a caller before the timeouts of one command.
type undo struct {
	sequence uint64
	owed     int // its copies without an answer; 0: there is nothing to undo

	window  int
	lengths lengths
	offload offload

	peer       int // was to answer the first copy
	suspicion  suspicion
	answeredAt paxos.Time // the first answer; 0: there was none

	// wasTimely says that peer has answered first, or nearly so. A stall of the whole cluster ends
	// for all copies at once, and then their order is chance.
	wasTimely bool
}

// prepareUndo is called at a timeout, before that changes anything.
func (l *lane) prepareUndo() {
	c := l.c
	u := &c.undo
	call := l.calls[l.unsent%Span]
	switch {
	case l.kind != Command || l.unsent == l.next || call == nil || len(call.Result) > 0:
		u.owed = 0
	case u.owed == 0 || u.sequence != l.unsent:
		*u = undo{sequence: l.unsent, owed: call.requests, window: l.window,
			lengths: c.lengths, offload: c.offload, peer: c.replyPeer}
		u.suspicion = c.peers[max(u.peer, 0)].suspicion
	}
}

// noteCopy is called when a call is sent again.
func (u *undo) noteCopy(sequence uint64) {
	if u.owed > 0 && u.sequence == sequence {
		u.owed++
	}
}

// countForUndo takes an answer to the command of the undo, which may have ended.
func (l *lane) countForUndo(a *Answer, peer int) {
	c := l.c
	u := &c.undo
	beginsOutcome := a.Offset == 0 && (a.Status <= paused || a.Status == resultPart)
	if !beginsOutcome {
		return
	}
	u.answeredAt = cmp.Or(u.answeredAt, c.now)
	if peer == u.peer {
		u.wasTimely = u.wasTimely || c.now-u.answeredAt <= nearNs
	}
	u.owed--
	if u.owed > 0 {
		return
	}
	l.window = max(l.window, u.window)
	c.lengths = u.lengths
	u.offload.on = c.offload.on
	c.offload = u.offload
	if u.wasTimely {
		c.peers[u.peer].suspicion = u.suspicion
		c.choose()
	}
}
