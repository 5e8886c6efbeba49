package replica

import "wirepaxos/paxos/internal/shell/call"

// The copy into the ring is the costliest one of a long command, since the ring is not in the
// cache. So the loop applies a value with such calls at once, from one buffer that is. The value
// gets its record as usual, and only the calls that the loop leaves are copied there. The state
// machine never gets the learner's own bytes: if it changed them, it would damage the log.

// minLent is the length of a call from which its copy costs more than a fast Apply.
const minLent = 512

// lend adds a record with calls, and applies as much of the ring as the loop may. It reports false
// if it has done nothing.
func (f *feeder) lend(r record, from origin) bool {
	a := f.to
	if !f.live || !a.mayBorrow(r.value) || !a.using.TryLock() {
		return false
	}
	valueEnd := f.reserve(r)
	f.countCalls(r.value, from, valueEnd)
	f.publish() // nobody else reads the ring while the lock is held
	a.ring.lent = append(a.ring.lent[:0], r.value...)
	a.ring.lentEnd = valueEnd
	s := stint{onLoop: true, began: a.share.lendingSince}
	a.workOnLoop(&s)
	a.ring.lentEnd = 0
	if applied := a.ring.taken.Load() + headerSize; applied < valueEnd {
		left := min(int(valueEnd-applied), len(r.value))
		f.fill(valueEnd, r.value[len(r.value)-left:])
	}
	a.using.Unlock()
	if s.long {
		a.share.handOver()
	}
	return true
}

// mayBorrow reports whether to apply a value with calls at once. That delays what the cycle sends,
// so all such values of a cycle share the time of one turn.
func (a *applier) mayBorrow(value []byte) bool {
	s := &a.share
	if s.short == nil || len(value) < minLent || s.handed.Load() || a.pace.cost.Load() >= fastCost {
		return false
	}
	if first, _ := call.Cut(value[call.HeadSize:]); len(first) < minLent {
		return false
	}
	now := s.clock()
	if s.lendingSince == 0 {
		s.lendingSince = now
	}
	return now-s.lendingSince <= turnNs
}
