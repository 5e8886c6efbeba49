package replica

import (
	"sync/atomic"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/logclock"
)

// clockBound bounds the replicated clock from above, without an entry in the log. The loop writes
// it, and any goroutine may read it. (paxos/PROTOCOL.md, "A bound on the clock")
type clockBound struct {
	ceiling atomic.Int64 // a logclock.Ceiling
	ahead   atomic.Int64 // the latest timestamp minus the local time of its delivery
	logged  paxos.Time   // that timestamp; it belongs to the loop
}

func (b *clockBound) init() { b.ceiling.Store(int64(logclock.NoCeiling)) }

// noteOwn records the timestamp of a value that this replica first sent at a local time.
func (b *clockBound) noteOwn(sentAt, stamp paxos.Time) {
	if c := int64(logclock.CeilingOf(sentAt, stamp)); c < b.ceiling.Load() {
		b.ceiling.Store(c)
	}
}

// noteLogged runs after each step of the learner, whose clock shows logged. A timestamp above the
// bound proves that the local clock has stood still, as on a suspended machine.
//
// It reads the local clock itself, once for each timestamp. The time of the step is that of the
// cycle's start, and a loop that has stalled since then gets timestamps from after it.
func (b *clockBound) noteLogged(localClock func() paxos.Time, logged paxos.Time) {
	if logged == b.logged {
		return
	}
	now := localClock()
	b.logged = logged
	b.ahead.Store(logged - now)
	if bound, ok := logclock.Ceiling(b.ceiling.Load()).At(now); ok && logged > bound {
		b.init()
	}
}

func (b *clockBound) at(now paxos.Time) (bound, excess paxos.Time, ok bool) {
	bound, ok = logclock.Ceiling(b.ceiling.Load()).At(now)
	if !ok {
		return 0, 0, false
	}
	return bound, max(bound-(now+b.ahead.Load()), 0), true
}

// ClockBound returns a time that the clock of Command.Time has not passed yet. So the function of a
// Read can tell that a deadline is still ahead, without a command. The bound never shows that a
// deadline has passed: only the log decides that. Apply and Expire must not use it, since it
// differs between replicas.
//
// excess estimates by how much the bound is too high at most. That is about the time of a Submit,
// and grows by a millisecond a second until this replica submits again. ok is false if the replica
// has no bound; a Submit gives it one. ClockBound is safe for concurrent use, and does not wait.
func (r *Replica) ClockBound() (bound, excess time.Duration, ok bool) {
	at, over, ok := r.reads.clock.at(dataplane.Now())
	if ok && r.applier.local != nil {
		at += r.applier.local.skipped()
	}
	return time.Duration(at), time.Duration(over), ok
}
