// Package votes finds out what is chosen, for a learner.
//
// For each instance a Window counts the ballot at which each acceptor accepted last, never one that
// was merely promised. An instance is chosen once a quorum accepted at one ballot ("Paxos Made
// Simple", section 2.3). It is Ready once the window also holds the value that came with exactly
// that ballot. The learner then takes the Value and calls Advance.
package votes

import (
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/ring"
	"wirepaxos/paxos/internal/core/wire"
)

// Window holds the votes and values of the instances above the delivered watermark.
type Window struct {
	next      wire.Instance
	high      wire.Instance // at least next and low
	low       wire.Instance
	mask      wire.Instance
	slots     []slot
	group     *group.View
	values    ring.Ring
	fragments ring.Reassembler
	drops     Drops
}

// Drops points to the counters of paxos.LearnerCounters with these names.
type Drops struct{ OutOfWindow, StoreFull, Forgotten *uint64 }

type slot struct {
	instance wire.Instance
	votes    [wire.MaxAcceptors]wire.Ballot // the ballot at which each acceptor accepted last
	chosen   wire.Ballot                    // at which a quorum accepted; 0: none yet
	ballot   wire.Ballot                    // of the value held; 0: none
	at       uint64                         // position of the value in the ring
	length   uint32                         // of the value
}

// New returns a window of size instances, a power of two, that begins at instance 0.
func New(g *group.View, size int, values ring.Ring, fragments ring.Reassembler, d Drops) Window {
	return Window{group: g, mask: wire.Instance(size - 1), slots: make([]slot, size),
		values: values, fragments: fragments, drops: d, low: g.First, high: g.First}
}

// Next returns the delivered watermark: everything below is delivered.
func (w *Window) Next() wire.Instance { return w.next }

// High returns the instance above the highest that the learner has heard of.
func (w *Window) High() wire.Instance { return w.high }

// Low returns the highest low watermark heard of. Acceptors cannot retransmit anything below.
func (w *Window) Low() wire.Instance { return w.low }

// End returns the first instance beyond the window.
func (w *Window) End() wire.Instance { return w.next + w.mask + 1 }

// NoteHigh notes that the log has the instances below high.
func (w *Window) NoteHigh(high wire.Instance) { w.high = max(w.high, high) }

// NoteLow notes a low watermark.
func (w *Window) NoteLow(low wire.Instance) {
	if low > w.low {
		w.low, w.high = low, max(w.high, low)
	}
}

// slot returns the slot of an instance in the window. It clears a slot that still belongs to an
// earlier instance.
func (w *Window) slot(i wire.Instance) *slot {
	s := &w.slots[i&w.mask]
	if s.instance != i {
		*s = slot{instance: i}
	}
	if i >= w.high {
		w.high = i + 1
	}
	return s
}

// CountAccepted counts the votes in an Accepted of acceptor k. One message costs no more work than
// the window has instances, whatever its ranges.
func (w *Window) CountAccepted(k int, m *wire.Message) {
	first, until := w.group.Span(k, m.FromSeat)
	budget := w.mask + 1
	for list := m.Data; len(list) >= wire.AcceptedEntrySize; list = list[wire.AcceptedEntrySize:] {
		r, ok := wire.AcceptedRangeAt(list)
		if !ok {
			return
		}
		end := r.First + wire.Instance(r.Count)
		if end > w.End() {
			*w.drops.OutOfWindow++
			w.NoteHigh(min(end, wire.MaxInstance))
			end = w.End()
		}
		end = min(end, until)
		for i := max(r.First, w.next, first); i < end && budget > 0; i++ {
			budget--
			w.vote(i, k, m.Ballot)
		}
	}
}

// CountStored counts the vote that acceptor k sends with a retransmitted value. It reports whether
// the instance is in the window.
func (w *Window) CountStored(k int, m *wire.Message) bool {
	if m.Instance < w.next || m.Instance >= w.End() {
		return false
	}
	if first, until := w.group.Span(k, m.FromSeat); first <= m.Instance && m.Instance < until {
		w.vote(m.Instance, k, m.Ballot)
	}
	return true
}

// vote notes that acceptor k accepted an instance of the window at ballot b.
func (w *Window) vote(i wire.Instance, k int, b wire.Ballot) {
	s := w.slot(i)
	if s.votes[k] >= b {
		return
	}
	s.votes[k] = b
	// A later quorum may choose the same value at a higher ballot. Switch to it if the value of the
	// first ballot is missing: acceptors repeat a value only with its last ballot.
	if (s.chosen == 0 || s.ballot != s.chosen) && s.count(b) >= w.group.Quorum(i) {
		s.chosen = b
	}
}

// count returns how many acceptors accepted last at ballot b.
func (s *slot) count(b wire.Ballot) (n int) {
	for k := range s.votes {
		if s.votes[k] == b {
			n++
		}
	}
	return n
}

// Vouch takes a leader's statement that [from, until) is chosen at its ballot b, in place of votes.
// It returns the instance up to which the window has taken it.
func (w *Window) Vouch(from, until wire.Instance, b wire.Ballot) wire.Instance {
	i := max(from, w.next)
	for ; i < min(until, w.End()); i++ {
		if s := w.slot(i); !w.Ready(i) && s.chosen < b {
			s.chosen = b
		}
	}
	return i
}

// Reorder follows a change of the list of acceptors.
func (w *Window) Reorder(m *group.Move) {
	for i := w.next; i < min(w.high, w.End()); i++ {
		if s := &w.slots[i&w.mask]; s.instance == i {
			group.Reorder(m, &s.votes)
		}
	}
}

// Has reports whether the next instance is known to be chosen, and whether a value for it is held.
func (w *Window) Has() (chosen, value bool) {
	s := &w.slots[w.next&w.mask]
	return s.instance == w.next && s.chosen != 0, s.instance == w.next && s.ballot != 0
}

// Ready reports whether an instance can be delivered as soon as all earlier ones are.
func (w *Window) Ready(i wire.Instance) bool {
	s := &w.slots[i&w.mask]
	return s.instance == i && s.chosen != 0 && s.ballot == s.chosen && i < w.high
}

// Value returns the value of the next instance, which must be Ready. It is valid until Hold.
func (w *Window) Value() []byte {
	s := &w.slots[w.next&w.mask]
	return w.values.Get(s.at, s.length)
}

// Advance moves past the next instance, which is delivered.
func (w *Window) Advance() {
	s := &w.slots[w.next&w.mask]
	s.chosen, s.ballot = 0, 0
	w.next++
	w.high = max(w.high, w.next)
}

// SkipTo moves past instances that a checkpoint, the journal or another learner has supplied.
func (w *Window) SkipTo(next wire.Instance) { w.next, w.high = next, max(w.high, next) }
