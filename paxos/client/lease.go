package client

import (
	"slices"

	"wirepaxos/paxos"
)

// lease is the client's registration with one learner, which then sends the replies.
type lease struct {
	nodes  []paxos.NodeID
	at     int // index of the one in use
	length paxos.Time
	left   paxos.NodeSet // learners that were given up, and may still reply

	registered  bool       // it has answered the last Hi
	unanswering int        // learners that were given up since one answered
	heard       paxos.Time // its last message, or the start of the liveness check
	nextHi      paxos.Time
	renewal     paxos.Time
}

func (l *lease) node() paxos.NodeID { return l.nodes[l.at] }

// use begins to register with the learner at an index.
func (l *lease) use(now paxos.Time, at int) {
	l.at = at
	l.heard = now
	l.registered = false
	l.nextHi = now
	l.renewal = now
}

// relist keeps the learner in use, and reports whether it is still there.
func (l *lease) relist(nodes []paxos.NodeID) bool {
	at := slices.Index(nodes, l.node())
	l.nodes, l.at = nodes, max(0, at)
	l.left = 0 // it may have former members
	return at >= 0
}

// sent schedules the Hi after one that has left: often until the learner answers, and then in time
// to renew the lease. timeout is how long the learner may take.
func (l *lease) sent(now, timeout paxos.Time) {
	if now >= l.renewal {
		if l.registered { // count as unregistered until the learner confirms the renewal
			l.registered, l.heard = false, now
		}
		l.renewal = now + l.length/4
	}
	l.nextHi = l.renewal
	if !l.registered {
		l.nextHi = min(l.renewal, now+timeout/4)
	}
}

// confirm notes the learner's OK, and reports whether it replaces a learner that was given up.
// Replies may then have been lost: it answers only what is delivered from now on.
func (l *lease) confirm() (replaces bool) {
	if l.registered {
		return false
	}
	replaces = l.unanswering > 0
	l.registered = true
	l.nextHi = l.renewal
	l.unanswering = 0
	return replaces
}

// isDead is called while values get no answer. It registers again after a timeout, which a live
// learner answers at once, and reports true if that takes twice as long.
func (l *lease) isDead(now, timeout paxos.Time) bool {
	if l.registered && now-l.heard >= timeout {
		l.registered = false
		l.nextHi = now
		l.heard = now
		return false
	}
	return !l.registered && now-l.heard >= 2*timeout
}
