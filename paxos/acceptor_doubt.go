package paxos

import "wirepaxos/paxos/internal/core/wire"

// A start that cuts a bad last group commit from the WAL cannot know whether the acceptor had
// acknowledged it. The acceptor keeps its vote, but says in Promise and ReadMark that it may have
// accepted more than it reports. So does one whose WAL ends before a position that a peer has
// recorded on its disk. PROTOCOL.md, "A doubtful log" and W6.

// doubt is the state of an acceptor whose WAL may lack its last votes.
type doubt struct {
	flags    uint8    // FlagDoubt, perhaps with FlagRolledBack; or 0
	ballot   Ballot   // of the leader whose heartbeat gave until; 0: none has come
	until    Instance // above all instances in which a lost vote may matter
	prepared Ballot   // the last that it has promised during the doubt

	stale [MaxNodes]Ballot // the first of each proposer that it has seen during the doubt
}

// Doubt tells a restored acceptor that its WAL may lack its last votes.
func (a *Acceptor) Doubt() { a.doubt = doubt{flags: wire.FlagDoubt} }

// DoubtAll tells an acceptor that its WAL was rolled back, and may lack any promise or vote.
func (a *Acceptor) DoubtAll() { a.doubt = doubt{flags: wire.FlagDoubt | wire.FlagRolledBack} }

// Doubts reports whether such votes may still matter.
func (a *Acceptor) Doubts() bool { return a.doubt.flags != 0 }

// DoubtsAll reports whether the doubt is that of DoubtAll.
func (a *Acceptor) DoubtsAll() bool { return a.doubt.flags&wire.FlagRolledBack != 0 }

// Trust ends the doubt at an operator's risk: a value that was chosen with a lost vote may be lost.
func (a *Acceptor) Trust() {
	if a.DoubtsAll() {
		a.rollback.recovered = true
		a.wal.changing = true // its record gives the WAL a position above the lost ones
	}
	a.doubt = doubt{}
}

// mayHaveOutbid reports whether the acceptor may have promised a higher ballot than m's in the lost
// part of its WAL. Only a phase 1 that began after the acceptor's start rules that out. So the
// acceptor preempts the first ballot that it sees of each proposer, and votes only after a promise.
func (a *Acceptor) mayHaveOutbid(m *Message) bool {
	if !a.DoubtsAll() {
		return false
	}
	stale := &a.doubt.stale[m.From]
	if *stale == 0 {
		*stale = m.Ballot
	}
	if m.Kind == wire.KindPrepare {
		return m.Ballot <= *stale
	}
	return m.Ballot != a.doubt.prepared
}

// settleDoubt handles a heartbeat. A leader has every chosen value below the end of its log, so the
// lost votes no longer matter once that much is trimmed (E3).
func (a *Acceptor) settleDoubt(m *Message) {
	d := &a.doubt
	if m.Ballot > d.ballot && m.Flags&wire.FlagTail == 0 { // else High is not the end
		d.ballot, d.until = m.Ballot, m.High
	}
	if d.ballot != 0 && a.low >= d.until {
		a.Trust()
	}
}
