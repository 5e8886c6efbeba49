package reads

import "wirepaxos/paxos/internal/core/wire"

// Freshness tracks how stale a learner's state is. Only a leader with a quorum keeps sending
// heartbeats, and each carries the end of the log. So one measure covers both a lost quorum and a
// backlog.
type Freshness struct {
	end    wire.Instance // end of the log in a heartbeat, not yet seen delivered
	ballot wire.Ballot   // of that heartbeat; 0: none has come
	heard  wire.Time     // when it came

	known bool      // the learner has reached the end that a heartbeat named
	asOf  wire.Time // when the latest such heartbeat came
}

// Note records a heartbeat of the leader. next is the delivered watermark.
func (f *Freshness) Note(now wire.Time, b wire.Ballot, end, next wire.Instance) {
	reached := f.ballot != 0 && next >= f.end
	if reached {
		f.known, f.asOf = true, f.heard
	}
	if reached || f.ballot != b { // the log of a new leader may be shorter
		f.end = end
		f.ballot = b
		f.heard = now
	}
}

// Covers reports whether the learner has delivered all that a leader had proposed by some time.
func (f *Freshness) Covers(t wire.Time) bool { return f.known && f.asOf > t }
