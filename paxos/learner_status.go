package paxos

import (
	"wirepaxos/paxos/internal/core/election"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// Delivered returns the delivered watermark, how many values were delivered, and the running hash
// over them. Learners with the same watermark have the same count and hash.
func (l *Learner) Delivered() (watermark Instance, values, hash uint64) {
	return l.window.Next(), l.history.Values(), l.history.Hash()
}

// High returns the instance above the highest that the learner has heard of.
func (l *Learner) High() Instance { return l.window.High() }

// Backlog reports whether the learner cannot keep up with the leader, since it gets no Accepts or
// its link to the leader is congested. It also returns how many instances it is known to be behind.
// That may be 0, because news of later instances waits in the link's queue too. There is no backlog
// while no leader is heard, since the cluster may be down then.
func (l *Learner) Backlog(now Time) (known Instance, lags bool) {
	next := l.window.Next()
	keepsUp := l.repair.Vouched() <= next && !l.group.Link(l.Leader()).Congested(now)
	if keepsUp || l.register.Isolated() {
		return 0, false
	}
	return max(l.window.High(), next) - next, true
}

// Leader returns the proposer that leads, as far as this learner knows; 0: none.
func (l *Learner) Leader() NodeID { return l.register.Leader.ID() }

// Members returns the latest membership that was delivered.
func (l *Learner) Members() Membership { return l.group.Membership }

// Roster returns the latest roster that was delivered. A learner allocates when that changes.
func (l *Learner) Roster() wire.Roster { return l.roster }

// Time returns the replicated clock as of the delivered watermark.
func (l *Learner) Time() Time { return l.time.Now }

// Sessions returns the number of client sessions.
func (l *Learner) Sessions() int { return l.sessions.Len }

// RefusesSessions reports whether a new client would get no session, if the replicated clock had
// run on for some time since Time.
func (l *Learner) RefusesSessions(after Time) bool {
	return l.sessions.Refuses(l.window.Next(), l.time.Now+after)
}

// Expects reports whether the learner may still deliver a value that a client has sent. It will not
// if a snapshot covered the value.
func (l *Learner) Expects(client ClientID, generation uint32, sequence uint64) bool {
	return l.sessions.Expects(client, generation, sequence)
}

// Fragments counts the fragments of accepted and repaired values.
func (l *Learner) Fragments() FragmentCounters { return l.window.Fragments() }

// PathTimeout returns three probe timeouts of the path to the leader or to a quorum, whichever is
// longer. It is 0 on a LAN. A timeout for a read or a write should not be shorter.
func (l *Learner) PathTimeout() Time { return l.group.PathTimeout(l.Leader()) }

// Fresh reports whether the learner has delivered all that a leader had proposed two seconds ago,
// or four leader timeouts ago if that is longer. It is for health checks and does not make a read
// linearizable.
func (l *Learner) Fresh(now Time) bool {
	timeout := l.group.Timeout(l.Leader())
	if l.repair.Vouched() > l.window.Next() { // a queue that its backlog fills is no excuse
		timeout = l.group.LeaderTimeout
	}
	return l.fresh.Covers(now - max(election.MaxStaleness, 4*timeout))
}

// Level returns the feature level that is in force in the next instance.
func (l *Learner) Level() Level { return l.level.InForce() }

// HoldsLevel reports whether only HoldLevel keeps this learner from advertising a higher level.
func (l *Learner) HoldsLevel() bool { return l.level.Held() }

// Ended reports whether delivery has ended for good: the application missed values, the log has
// forked, or it requires an unsupported feature level.
func (l *Learner) Ended() bool { return l.snapshot.missed != 0 || l.level.Ended() || l.Forked() }

// Missed returns how many values the application missed, for which delivery has stopped.
func (l *Learner) Missed() uint64 { return l.snapshot.missed }

// Outdated returns an error if delivery has ended because of an unsupported feature level.
func (l *Learner) Outdated() error {
	if !l.level.Ended() {
		return nil
	}
	return outbox.OutdatedError(l.level.Needs())
}

// Forked reports whether delivery has ended because learners have delivered different logs.
func (l *Learner) Forked() bool { return l.history.Forked() }

// Fork returns the event that describes the fork of a learner that is Forked.
func (l *Learner) Fork() Event { return l.history.Fork() }

// Agreed returns the instance below which another learner was seen to have delivered the same.
func (l *Learner) Agreed(id NodeID) Instance { return l.history.Agreed(id) }
