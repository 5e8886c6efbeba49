package paxos

// freshness is how old a learner's state is. Only a leader with a quorum goes on sending
// heartbeats, and each names the end of the log. So one measure covers a lost quorum and a backlog.
type freshness struct {
	end    Instance // named by a heartbeat; the learner has yet to be seen there
	ballot Ballot   // of that heartbeat; 0: none has come
	heard  Time     // when it came

	known bool // the learner has reached the end that a heartbeat named
	asOf  Time // when the latest such heartbeat came
}

// note takes a heartbeat of the leader. next is the delivered watermark.
func (f *freshness) note(now Time, m *Message, next Instance) {
	reached := f.ballot != 0 && next >= f.end
	if reached {
		f.known, f.asOf = true, f.heard
	}
	if reached || f.ballot != m.Ballot { // the log of a new leader may be shorter
		f.end, f.ballot, f.heard = m.High, m.Ballot, now
	}
}

// maxStaleness is the age from which a state is stale, unless timeouts are long. An election or a
// burst of values takes far less.
const maxStaleness Time = 2e9

// Fresh reports whether the learner has delivered all that a leader had proposed a moment ago: two
// seconds, or four leader timeouts if that is longer. It is for health checks, and no permit to
// read.
func (l *Learner) Fresh(now Time) bool {
	return l.fresh.known &&
		now-l.fresh.asOf < max(maxStaleness, 4*l.cfg.LeaderTimeout, 4*l.PathTimeout())
}
