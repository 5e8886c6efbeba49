package paxos

import "bytes"

// How an acceptor stores values: one for each instance of its window, in a ring whose size is
// configured apart from the window.
//
// The ring must never fill up with values that cannot be delivered. Learners deliver in order, so
// they would wait for an earlier instance that found no room; the low watermark would wait for the
// learners, and room for the low watermark. Two rules in fits prevent that:
//
//   - A value of a new instance is stored only if the values of all earlier instances that are
//     missing here would still fit after it, each as large as a value can be. Half of the ring is
//     enough for them: an acceptor that was paused has to vote although it missed many.
//   - Any value that is stored leaves room for the instance at the low watermark, even if a later
//     ballot replaces that instance's value.

// store makes m's value the accepted one of its instance. If it returns anything but ReasonNone,
// nothing has changed, and the acceptor must not vote (P4).
func (a *Acceptor) store(m *Message, out *Outbox) Reason {
	s := &a.slots[m.Instance&a.mask]
	again := s.instance == m.Instance && s.ballot != 0
	if again {
		same := bytes.Equal(a.values.get(s.at, s.length), m.Data)
		if m.Ballot == s.ballot && !same {
			a.Counters.Conflicts++
			return ReasonConflict
		}
		if same { // a retry, or a later leader proposes the value that it found here
			if m.Ballot != s.ballot {
				if s.ballot = m.Ballot; a.durable {
					a.logAgain(m, s, out)
				}
			}
			a.Counters.Again++
			return ReasonNone
		}
	}
	if !a.fits(m.Instance, len(m.Data)) {
		a.noRoom = true
		a.lowNoRoom = a.lowNoRoom || m.Instance == a.low
		a.Counters.StoreFull++
		return ReasonStoreFull
	}
	a.keep(s, m)
	if a.durable {
		out.log(Record{Kind: RecordAccept, Ballot: m.Ballot, Incarnation: m.FromIncarnation,
			Instance: m.Instance, Data: a.values.get(s.at, s.length)})
	}
	a.Counters.Accepts++
	return ReasonNone
}

// keep stores m's value in the slot of its instance.
func (a *Acceptor) keep(s *acceptorSlot, m *Message) {
	if s.instance != m.Instance || s.ballot == 0 {
		a.stored++
	}
	// Assigning a literal would copy it.
	s.instance, s.ballot, s.length = m.Instance, m.Ballot, uint32(len(m.Data))
	s.at = a.values.put(m.Instance, m.Data)
	if m.Instance >= a.high {
		a.high = m.Instance + 1
	}
}

// fits reports whether a value may be stored. The counts of largest values leave one for the end of
// the buffer, where a record may not fit, and spare leaves an eighth of the ring for values that
// later ballots replace.
//
// The instance at the low watermark may use all that the others leave. Once it is delivered, the
// low watermark rises and frees room for everything else.
func (a *Acceptor) fits(i Instance, length int) bool {
	switch {
	case i == a.low:
		return a.values.fits(length)
	case i >= a.high:
		missing := uint64(i-a.low) - a.stored
		reserve := min((missing+1)*a.largest, uint64(len(a.values.buf))/2)
		return recordSize(length)+reserve+a.spare <= a.values.free()
	default:
		return recordSize(length)+3*a.largest <= a.values.free()
	}
}

// makeRoom begins a step: no message shows a stored value any more.
func (a *Acceptor) makeRoom() {
	if a.values.holdsAny() || a.pieces.pooled != 0 {
		a.values.evict(a.position)
		a.pieces.evict()
	}
	if a.values.crowded() || a.noRoom {
		a.values.reclaim(a.low, a.position)
	}
	if a.noRoom {
		a.compact()
		a.noRoom, a.lowNoRoom = false, false
	}
	a.values.release()
}

// position returns where the acceptor keeps the position of an instance's value, or nil.
func (a *Acceptor) position(i Instance) *uint64 {
	if s := a.slot(i); s != nil {
		return &s.at
	}
	return nil
}

// compact frees room between living values, where others were replaced or came late. It takes long,
// so it runs only after a value found no room, and only if that frees an eighth of the ring, or
// anything at all for the instance at the low watermark.
func (a *Acceptor) compact() {
	living := uint64(0)
	for i := a.low; i < a.high; i++ {
		if s := a.slot(i); s != nil {
			living += recordSize(int(s.length))
		}
	}
	dead := a.values.used() - living
	if dead == 0 || dead < uint64(len(a.values.buf))/8 && !a.lowNoRoom {
		return
	}
	a.values.compact(a.position)
	a.Counters.Compactions++
}

// trim raises the low watermark (P5). The caller has checked that the ballot is not outdated: a
// replaced leader may not know what learners have said since.
func (a *Acceptor) trim(low Instance) {
	if low <= a.low || a.seat == 0 {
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
