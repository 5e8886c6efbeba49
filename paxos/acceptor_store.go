package paxos

import (
	"bytes"

	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/ring"
	"wirepaxos/paxos/internal/core/wire"
)

// An acceptor stores one value per instance of its window, in a ring whose size is configured
// separately.
//
// The ring must never fill with values that cannot be delivered. That would deadlock: learners wait
// for an earlier instance that did not fit, the low watermark waits for the learners, and free
// space waits for the low watermark. Two rules in fits prevent it:
//
//   - A value of a new instance must leave space for all earlier instances that are missing here,
//     each at the maximum size. This reserve is capped at half of the ring: an acceptor that was
//     paused has to vote although it missed many.
//   - Every stored value leaves space for the instance at the low watermark, even if a later ballot
//     replaces that instance's value.

// store makes m's value the accepted one of its instance. If it returns anything but ReasonNone,
// nothing has changed, and the acceptor must not vote (P4).
func (a *Acceptor) store(m *Message, out *Outbox) wire.Reason {
	s := &a.slots[m.Instance&a.mask]
	again := s.instance == m.Instance && s.ballot != 0
	if again {
		same := bytes.Equal(a.values.Get(s.at, s.length), m.Data)
		if m.Ballot == s.ballot && !same {
			a.Counters.Conflicts++
			return wire.ReasonConflict
		}
		if same { // a retry, or a later leader proposes the value that it found here
			if m.Ballot != s.ballot {
				s.ballot = m.Ballot
				if a.wal.durable {
					a.logAgain(m, s, out)
				}
			}
			a.Counters.Again++
			return wire.ReasonNone
		}
	}
	if !a.fits(m.Instance, len(m.Data)) {
		a.full = true
		a.fullAtLow = a.fullAtLow || m.Instance == a.low
		a.Counters.StoreFull++
		return wire.ReasonStoreFull
	}
	a.keep(s, m)
	if a.wal.durable {
		outbox.Log(out, Record{Kind: outbox.RecordAccept, Ballot: m.Ballot,
			Incarnation: m.FromIncarnation, Instance: m.Instance,
			Data: a.values.Get(s.at, s.length)})
	}
	a.Counters.Accepts++
	return wire.ReasonNone
}

// keep stores m's value in the slot of its instance.
func (a *Acceptor) keep(s *acceptorSlot, m *Message) {
	if s.instance != m.Instance || s.ballot == 0 {
		a.stored++
	}
	// Assigning a literal would copy it.
	s.instance = m.Instance
	s.ballot = m.Ballot
	s.length = uint32(len(m.Data))
	s.at = a.values.Put(m.Instance, m.Data)
	if m.Instance >= a.high {
		a.high = m.Instance + 1
	}
}

// fits reports whether a value may be stored. Each reserve includes one largest value for the
// padding at the end of the buffer. spare keeps an eighth of the ring for values that later ballots
// replace.
//
// The instance at the low watermark may use all free space: its delivery frees more.
func (a *Acceptor) fits(i Instance, length int) bool {
	switch {
	case i == a.low:
		return a.values.Fits(length)
	case i >= a.high:
		missing := uint64(i-a.low) - a.stored
		reserve := min((missing+1)*a.largest, a.values.Size()/2)
		return ring.RecordSize(length)+reserve+a.spare <= a.values.Free()
	default:
		return ring.RecordSize(length)+3*a.largest <= a.values.Free()
	}
}

// reclaim frees ring space at the start of a step, when no message references a stored value.
func (a *Acceptor) reclaim() {
	ring.EvictStale(&a.values, &a.fragments, a.position)
	a.values.Rewind(a.low, a.position)
	if a.full {
		a.values.Reclaim(a.low, a.position)
		a.compact()
		a.full, a.fullAtLow = false, false
	}
	a.values.Release()
}

// position is the acceptor's ring.PositionFunc.
func (a *Acceptor) position(i Instance) *uint64 {
	if s := a.slot(i); s != nil {
		return &s.at
	}
	return nil
}

// compact closes the holes that replaced or late values left in the ring. It is slow, so it runs
// only after a value did not fit, and only if it frees an eighth of the ring, or any space for the
// instance at the low watermark.
func (a *Acceptor) compact() {
	living := uint64(0)
	for i := a.low; i < a.high; i++ {
		if s := a.slot(i); s != nil {
			living += ring.RecordSize(int(s.length))
		}
	}
	dead := a.values.Used() - living
	pays := dead >= a.values.Size()/8 || a.fullAtLow
	if dead == 0 || !pays {
		return
	}
	a.values.Compact(a.position)
	a.Counters.Compactions++
}

// trim raises the low watermark. An acceptor may forget only instances below it (P5). The caller
// has checked the sender's ballot, because a deposed leader may have missed the learners' later
// progress reports.
func (a *Acceptor) trim(low Instance) {
	if low <= a.low || a.joinEpoch == 0 {
		return
	}
	// Slots below low keep their content. A later instance of the window is told apart by its
	// number.
	if end := min(low, a.high); a.stored == uint64(a.high-a.low) {
		a.stored -= uint64(end - a.low) // nothing is missing
	} else {
		for i := a.low; i < end; i++ {
			if s := &a.slots[i&a.mask]; s.ballot != 0 && s.instance == i {
				a.stored--
			}
		}
	}
	a.low = low
	a.high = max(a.high, low)
}
