package storedtest

import (
	"time"

	"wirepaxos/paxos/replica"
)

// Deadline implements replica.DeadlineMachine.
func (l *Ledger) Deadline() (at time.Duration, ok bool) {
	if len(l.Deadlines) == 0 {
		return 0, false
	}
	return l.Deadlines[0], true
}

// Expire handles only one deadline, so that the state shows how often it was called.
func (l *Ledger) Expire(replica.Tick) {
	l.Deadlines = l.Deadlines[1:]
	l.Expired++
}
