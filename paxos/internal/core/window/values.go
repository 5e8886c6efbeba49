package window

import (
	"wirepaxos/paxos/internal/core/ring"
	"wirepaxos/paxos/internal/core/wire"
)

// BeginStep frees ring space, which the last step's messages no longer reference. submits shares
// the loop's pool with the ring.
func (w *Window) BeginStep(submits *ring.Reassembler) {
	ring.EvictStale(&w.values, submits, w.position)
	w.values.Rewind(w.chosen, w.position)
	if w.ringFull {
		w.ringFull = false
		w.values.Reclaim(w.chosen, w.position)
		// Recovered values arrive in any order, which leaves holes between live records.
		w.values.Compact(w.position)
	}
	w.values.Release()
}

// Fits reports whether the ring has space for the value of an instance. During a recovery values
// arrive in any order, and largest is the length of the largest batch; else it is 0. Space is then
// reserved for the first unchosen instance: acceptors may refuse all others until they have it.
func (w *Window) Fits(i wire.Instance, length, largest int) bool {
	if w.fits(i, length, largest) {
		return true
	}
	w.values.Reclaim(w.chosen, w.position)
	if !w.fits(i, length, largest) {
		w.ringFull = largest != 0
		return false
	}
	return true
}

// fits doubles the reserve, for the padding at the end of the buffer.
func (w *Window) fits(i wire.Instance, length, largest int) bool {
	return w.values.Fits(length) && (largest == 0 || i == w.chosen ||
		ring.RecordSize(length)+2*ring.RecordSize(largest) <= w.values.Free())
}

// Value returns the value of a Proposed slot.
func (w *Window) Value(s *Slot) []byte { return w.values.Get(s.at, s.length) }

// DropValues frees all values, when the proposer stops leading.
func (w *Window) DropValues() { w.values.Clear() }

// position is the window's ring.PositionFunc. A chosen value may be freed, since acceptors have it.
func (w *Window) position(i wire.Instance) *uint64 {
	s := w.Proposed(i)
	if i < w.low || s == nil {
		return nil
	}
	return &s.at
}
