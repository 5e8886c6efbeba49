package votes

import (
	"wirepaxos/paxos/internal/core/ring"
	"wirepaxos/paxos/internal/core/wire"
)

// Hold keeps the value of an Accept or Stored until it is delivered. It wants the value of the
// chosen ballot, or of the highest while none is chosen. A value in fragments is held when the last
// of them has come.
func (w *Window) Hold(now wire.Time, m *wire.Message) (wanted, held bool) {
	if m.Instance < w.next {
		return false, false
	}
	if m.Instance >= w.End() {
		*w.drops.OutOfWindow++
		return false, false
	}
	s := w.slot(m.Instance)
	if !s.wants(m.Ballot) {
		return false, false
	}
	value := m.Data
	if !wire.IsWhole(m) {
		w.fragments.SetObsolete(w.next, 0)
		var done bool
		value, done = w.fragments.Add(now, ring.AcceptKey(m), m)
		if !done {
			return true, false
		}
	}
	if !w.makeRoom(m.Instance, len(value)) {
		*w.drops.StoreFull++
		return true, false
	}
	s.ballot = m.Ballot
	s.length = uint32(len(value))
	s.at = w.values.Put(m.Instance, value)
	return true, true
}

func (s *slot) wants(b wire.Ballot) bool {
	if s.chosen != 0 {
		return b == s.chosen && b != s.ballot
	}
	return b > s.ballot
}

// makeRoom frees ring space and reports whether a value fits. For the next instance to deliver it
// drops all other values if necessary: repair fetches them again, and nothing else would free
// space.
func (w *Window) makeRoom(i wire.Instance, length int) bool {
	w.values.Rewind(w.next, w.position) // a learner's messages never reference the ring
	if w.values.Fits(length) {
		return true
	}
	w.values.Reclaim(w.next, w.position)
	w.values.Release()
	if !w.values.Fits(length) && i == w.next {
		w.forget()
	}
	return w.values.Fits(length)
}

// forget drops all held values. An instance that was chosen at several ballots now waits for the
// value of the highest: acceptors repeat a value only with the last ballot at which they accepted
// it.
func (w *Window) forget() {
	w.values.Clear()
	w.values.Release()
	for at := range w.slots {
		s := &w.slots[at]
		s.ballot = 0
		for _, b := range s.votes {
			if b > s.chosen && s.count(b) >= w.group.Quorum(s.instance) {
				s.chosen = b
			}
		}
	}
	*w.drops.Forgotten++
}

// position is the window's ring.PositionFunc.
func (w *Window) position(i wire.Instance) *uint64 {
	if s := &w.slots[i&w.mask]; i >= w.next && s.instance == i && s.ballot != 0 {
		return &s.at
	}
	return nil
}

// EvictStale gives the loop's pool back the buffers that it needs. Call it at the end of a step.
func (w *Window) EvictStale() { ring.EvictStale(&w.values, &w.fragments, w.position) }

// Fragments counts the fragments of accepted and repaired values.
func (w *Window) Fragments() ring.FragmentCounters { return w.fragments.Counters }
