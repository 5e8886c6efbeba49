package register

import (
	"wirepaxos/paxos/internal/core/election"
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/wire"
)

// Leader is the proposer with the highest ballot that a learner has heard.
type Leader struct {
	ballot  wire.Ballot
	heardAt wire.Time
	idle    bool          // it announced a heartbeat pause then
	end     wire.Instance // it has proposed the instances below, or knows them to be chosen
}

// HearLeader notes an Accept or Heartbeat with its sender's own ballot, and its low watermark. It
// ignores a deposed leader, and reports false then.
func (r *Registration) HearLeader(now wire.Time, m *wire.Message) bool {
	l := &r.Leader
	if m.Ballot < l.ballot {
		return false
	}
	if m.Ballot > l.ballot { // the log of a new leader may be shorter
		l.end = 0
	}
	if m.Kind == wire.KindAccept {
		l.end = max(l.end, m.Instance+1)
	} else {
		l.end = max(l.end, m.High)
	}
	l.ballot = m.Ballot
	l.heardAt = now
	l.idle = m.Flags&wire.FlagIdle != 0
	r.window.NoteLow(m.Low)
	return true
}

// Proposed returns how far the leader's log is known to reach. The leader gets the instances below
// chosen without a further value. It returns 0 if the leader has fallen silent.
func (r *Registration) Proposed(now wire.Time) wire.Instance {
	if !r.Leader.heardWithin(r.group, now, quietAfter) {
		return 0
	}
	return r.Leader.end
}

// ID returns the leader; 0: none was heard.
func (l *Leader) ID() wire.NodeID { return l.ballot.Proposer() }

// HeardAfter reports whether a leader was heard after some time.
func (l *Leader) HeardAfter(t wire.Time) bool { return l.heardAt > t }

// heardWithin reports whether a leader was heard within so many leader timeouts.
func (l *Leader) heardWithin(g *group.View, now, timeouts wire.Time) bool {
	silence := now - l.heardAt
	if l.idle {
		silence -= election.IdlePause(g.LeaderTimeout)
	}
	return g.LeaderTimeout == 0 || silence < timeouts*g.LeaderTimeout ||
		silence < timeouts*g.PathTimeout(l.ID())
}
