package store

import (
	"math"
	"time"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/paxos/replica"
)

// A key ends when the replicated clock passes its expiry time. Each log entry removes only some of
// the keys that have ended, so the others may stay in their table for seconds. Commands and WATCH
// take them for missing. As in Redis, DBSIZE and maxmemory count them until they are removed.

// hasEnded reports whether the key of a slot has expired as of the last log entry.
func (s *dataset) hasEnded(at slot) bool {
	deadline := at.expiry().deadline
	return deadline != 0 && deadline <= lastExpired(s.now, s.level)
}

// live returns the slot of a key. It does not exist if the key is missing or has ended.
func (s *dataset) live(database int, key string) slot {
	at := s.databases[database].keys.get(key)
	if at.exists() && s.hasEnded(at) {
		return slot{}
	}
	return at
}

// MayHaveExpired reports whether a key is alive as of the last log entry, although its time may be
// over by now. Only another entry can tell: see Store.ClockBound.
//
//go:noinline
func (store *Store) MayHaveExpired(database int, key []byte) bool {
	s := datasetOf(store)
	at := s.live(database, borrow(key))
	if !at.exists() || at.expiry().deadline == 0 {
		return false
	}
	read := call{dataset: s, reading: true}
	read.dependOn(at.expiry().deadline)
	return read.volatile
}

// expiryStep makes keys that expire close together share a log entry. Changing it needs a new
// feature level.
const expiryStep = 100 * time.Millisecond

// Deadline implements replica.DeadlineMachine. Keys that have expired already do not wait for the
// next expiryStep.
func (store *Store) Deadline() (at time.Duration, ok bool) {
	s := datasetOf(store)
	now, at, _ := s.NextExpiry()
	switch {
	case at > math.MaxInt64/2:
		return 0, false
	case at <= now:
		return at - time.Millisecond - s.clockState.skipped, true
	}
	return at - at%expiryStep + expiryStep - s.clockState.skipped, true
}

// Expire implements replica.DeadlineMachine. Below feature level 8 only a request expires keys.
func (store *Store) Expire(t replica.Tick) {
	s := datasetOf(store)
	if t.Level < feature.ExpiryTicks {
		return
	}
	if s.Applied != nil {
		defer s.Applied()
	}
	s.advance(t.Time, t.Level)
	s.expire()
	s.packCollections()
}

// expireAtOnce bounds how many keys expire removes for one log entry, and how many removeMet does.
const expireAtOnce = 1000

// expire removes the keys that ended first.
func (s *dataset) expire() {
	now, left := lastExpired(s.now, s.level), expireAtOnce
	for i := range s.databases {
		for ; left > 0 && s.databases[i].deadlines.Len() > 0; left-- {
			first, _ := s.databases[i].deadlines.Min()
			if first.deadline > now {
				break
			}
			s.remove(i, first.key)
		}
	}
	s.waiters.spent = work{}
	if s.waiters.due { // consumers of a stream that has expired
		// The last request may be a read of this replica, and after a restore there is none.
		if s.level >= feature.SizedWaiters || s.granted == (grant{}) {
			s.granted = s.fullGrant()
		}
		s.serveWaiters(0)
	}
}

// noteMet records that a command has looked up a key that has ended.
func (c *call) noteMet(database int, at slot) {
	if !c.reading && c.level >= feature.EndedKeys && len(c.met) < expireAtOnce {
		c.met = append(c.met, databaseKey{database, at.key()})
	}
}

// removeMet removes the ended keys that a request has looked up, ahead of their turn. A client has
// seen them gone, so subscribers, clients' caches and blocked consumers learn of it at once, as in
// Redis. It runs after the request, so that it needs no budget and no undo record.
func (s *dataset) removeMet() {
	if len(s.call.met) == 0 {
		return
	}
	for _, k := range s.call.met {
		if !s.live(k.database, k.key).exists() { // the request may have set it since
			s.remove(k.database, k.key)
		}
	}
	s.call.met = nil
	if s.waiters.due {
		s.serveWaiters(s.request.Wall)
	}
}
