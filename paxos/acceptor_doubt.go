package paxos

import "wirepaxos/paxos/internal/core/wire"

// A start that cuts a bad last group commit from the WAL cannot know whether the acceptor had
// acknowledged it. The acceptor keeps its vote, but says in Promise and ReadMark that it may have
// accepted more than it reports. PROTOCOL.md, "A doubtful log".

// doubt is the state of an acceptor whose WAL may lack its last votes.
type doubt struct {
	flags  uint8    // FlagDoubt, or 0
	ballot Ballot   // of the leader whose heartbeat gave until; 0: none has come
	until  Instance // above all instances in which a lost vote may matter
}

// Doubt tells a restored acceptor that its WAL may lack its last votes.
func (a *Acceptor) Doubt() { a.doubt = doubt{flags: wire.FlagDoubt} }

// Doubts reports whether such votes may still matter.
func (a *Acceptor) Doubts() bool { return a.doubt.flags != 0 }

// Trust ends the doubt at an operator's risk: a value that was chosen with a lost vote may be lost.
func (a *Acceptor) Trust() { a.doubt = doubt{} }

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
