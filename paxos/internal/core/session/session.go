// Package session gives clients exactly-once delivery. The Table is replicated state: every learner
// applies the same values in the same order, so all of them deliver only the first instance of a
// value that was chosen twice. Replies batches the outcomes for the clients. PROTOCOL.md,
// "Sessions".
package session

import (
	"encoding/binary"

	"wirepaxos/paxos/internal/core/wire"
)

// session is one client's session.
//
// A client opens it with a ValueOpen. The answer carries the session's generation, a fencing number
// that is never reused. Each value carries its generation, and only values of the current one are
// delivered. So a delayed value cannot reach a session that was reopened, or resumed by another
// client.
//
// bits records which of the last SessionSpan sequences were delivered. That is enough: a client
// never runs further past its oldest unanswered sequence, and names that one in each value.
type session struct {
	client     wire.ClientID
	token      uint64        // of the session-open request that issued the generation
	base       uint64        // every sequence below was answered
	last       wire.Instance // of its last use
	key        wire.Instance // heap key, a stale copy of last: see Table.oldest
	generation uint32
	heapIndex  int32  // in Table.order
	second     uint32 // of its last use, by the replicated clock
	class      class
	keyClass   class // heap key, a stale copy of class
	bits       [sessionWords]uint64
}

const (
	sessionWords  = wire.SessionSpan / 64
	maxGeneration = 1<<32 - 1
)

// Answer is the answer to a request to open or close a session.
type Answer struct {
	Status     wire.Status
	Fresh      bool   // the client got a new generation
	Generation uint32 // of the session, 0 if there is none; for a close, the one that it named
	Next       uint64 // if opened: the sequence above all that were delivered
	Token      uint64 // of the session-open request
}

// Apply records a chosen value. fresh reports whether it must be delivered now; status is the
// answer to its client.
func (t *Table) Apply(v *wire.Value, i wire.Instance) (fresh bool, status wire.Status) {
	s := t.Of(v.Client)
	switch {
	case s == nil || v.Generation > s.generation:
		return false, wire.StatusUnknown
	case v.Generation < s.generation:
		return false, wire.StatusFenced
	}
	t.use(s, i)
	s.advance(v.Oldest)
	switch {
	case v.Sequence < s.base:
		return false, wire.StatusOld
	case v.Sequence-s.base >= wire.SessionSpan:
		return false, wire.StatusOutOfWindow
	}
	word, bit := &s.bits[v.Sequence/64%sessionWords], uint64(1)<<(v.Sequence%64)
	if *word&bit != 0 {
		return false, wire.StatusDelivered
	}
	*word |= bit
	return true, wire.StatusDelivered
}

// Change applies a chosen request to open or close a session.
func (t *Table) Change(v *wire.Value, i wire.Instance) Answer {
	if v.Kind == wire.ValueClose {
		return t.close(v)
	}
	return t.open(v, i)
}

// open creates a session, or issues a new generation for one that still has the expected
// generation. A request with the session's own token is a duplicate or a renewal, and gets the same
// answer as the first.
func (t *Table) open(v *wire.Value, i wire.Instance) Answer {
	a := Answer{Token: le.Uint64(v.Data)}
	s := t.Of(v.Client)
	if s == nil && v.Generation == 0 {
		t.orphan(v.Client.Node(), a.Token)
	}
	switch {
	case s != nil && s.token == a.Token:
	case s == nil && v.Generation != 0:
		a.Status = wire.StatusUnknown
		return a
	case s != nil && s.generation != v.Generation:
		a.Status, a.Generation = wire.StatusTaken, s.generation
		return a
	case t.Opened == maxGeneration, s == nil && !t.makeRoom(i):
		a.Status = wire.StatusNoRoom
		return a
	default:
		if s == nil {
			s = t.insert(v.Client, i)
		}
		t.Opened++
		s.token = a.Token
		s.generation = t.Opened
		a.Fresh = true
		t.classify(s)
	}
	t.use(s, i)
	a.Status = wire.StatusOpened
	a.Generation = s.generation
	a.Next = s.next()
	return a
}

// close ends a session if it still has the generation that the client names.
func (t *Table) close(v *wire.Value) Answer {
	a := Answer{Status: wire.StatusClosed, Generation: v.Generation}
	s := t.Of(v.Client)
	switch {
	case s == nil || v.Generation > s.generation:
		a.Status = wire.StatusUnknown
	case v.Generation < s.generation:
		a.Status = wire.StatusFenced
	default:
		t.remove(s)
	}
	return a
}

// expects reports whether a value of the session can still be delivered.
func (s *session) expects(sequence uint64) bool {
	return sequence >= s.base && (sequence-s.base >= wire.SessionSpan || // Oldest raises the base
		s.bits[sequence/64%sessionWords]&(1<<(sequence%64)) == 0)
}

// next returns the sequence above all that were delivered.
func (s *session) next() uint64 {
	for q := s.base + wire.SessionSpan; q > s.base; {
		q--
		if s.bits[q/64%sessionWords]&(1<<(q%64)) != 0 {
			return q + 1
		}
	}
	return s.base
}

// advance raises the base to the client's oldest unanswered sequence.
func (s *session) advance(oldest uint64) {
	if oldest <= s.base {
		return
	}
	if oldest-s.base >= wire.SessionSpan {
		s.bits = [sessionWords]uint64{}
		s.base = oldest
		return
	}
	for ; s.base < oldest; s.base++ {
		s.bits[s.base/64%sessionWords] &^= 1 << (s.base % 64)
	}
}

// equals reports whether two sessions agree in all that only a use changes. o may be nil.
func (s *session) equals(o *session) bool {
	return o != nil && s.token == o.token && s.base == o.base && s.last == o.last &&
		s.generation == o.generation && s.bits == o.bits
}

var le = binary.LittleEndian
