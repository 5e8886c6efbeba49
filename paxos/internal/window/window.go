// Package window holds the instances that a proposer has in flight.
//
// Restart empties the window for a new ballot, Report fills slots from promises, and Lead begins
// phase 2. A slot then passes through Put, Vote and Choose, until Trim frees it. Other packages
// read the exported fields, and change them only through methods.
package window

import (
	"math/bits"

	"wirepaxos/paxos/internal/ring"
	"wirepaxos/paxos/internal/wire"
)

// Window holds a proposer's instances in flight, with their values and votes.
type Window struct {
	Ballot      wire.Ballot   // of this proposer; slots of another ballot are void
	Low         wire.Instance // everything below is delivered and trimmed
	Chosen      wire.Instance // everything below is chosen
	Next        wire.Instance // the next to propose in
	Unchosen    int           // instances below Next that are not chosen
	ExtraFrames int           // frames of their values, beyond one each
	LogBytes    uint64        // size of the values from Low on, as acceptors store them
	MovedAt     wire.Time     // when votes last advanced Chosen
	full        wire.Instance // Low+1 when an acceptor was last full; 0: never
	FullAt      wire.Time     // when an acceptor last refused this leader; 0: never

	Slots  []Slot
	Mask   wire.Instance
	Values ring.Ring

	MTU      int
	MaxBatch int // largest batch that fits one Accept
	Pacer    Pacer
	Took     Times // latency from proposal to chosen
}

// State is the stage of a slot.
type State uint8

const (
	Free     State = iota
	Reported       // phase 1 reported a value, which has not arrived
	Proposed       // the value is in the ring and was sent
	Chosen
)

// Slot is one instance of the window.
type Slot struct {
	Instance wire.Instance
	ballot   wire.Ballot // of this proposer when it filled the slot
	State    State
	Votes    uint8       // bit k: acceptor k accepted
	Holders  uint8       // bit k: acceptor k reported the value at ballot Found
	Resent   bool        // the accept was sent more than once
	Length   uint32      // of the value
	Found    wire.Ballot // the highest ballot reported
	Digest   uint64      // of the reported value
	At       uint64      // position of the value in the ring
	Taken    uint64      // offset of the client queue before the value was proposed
	Sent     wire.Time
	first    wire.Time // time of the first send, if Resent
}

// ProposedAt returns when the Accept was sent for the first time.
func (s *Slot) ProposedAt() wire.Time {
	if s.Resent {
		return s.first
	}
	return s.Sent
}

func (s *Slot) SendAgain(now wire.Time) { s.first, s.Sent, s.Resent = s.ProposedAt(), now, true }

// Vote records the vote of acceptor k and returns the number of votes.
func (s *Slot) Vote(k int) int {
	s.Votes |= 1 << k
	return bits.OnesCount8(s.Votes)
}

// Requested records when the reported value was last asked for.
func (s *Slot) Requested(now wire.Time) { s.Sent = now }

// New returns an empty window of size instances, a power of two, that begins at first. At most
// InFlight frames of unchosen values may be outstanding.
func New(first wire.Instance, size, mtu, inFlight int, values ring.Ring) Window {
	return Window{
		Low: first, Chosen: first, Next: first,
		Slots: make([]Slot, size), Mask: wire.Instance(size - 1), Values: values,
		Pacer: newPacer(inFlight), MTU: mtu, MaxBatch: wire.Capacity(wire.KindAccept, mtu),
	}
}

// Restart empties the window for phase 1 of a new ballot.
func (w *Window) Restart(b wire.Ballot) {
	w.Ballot, w.Next, w.Chosen, w.Unchosen, w.ExtraFrames = b, w.Low, w.Low, 0, 0
}

// ReportLow takes the low watermark of a promise.
func (w *Window) ReportLow(low wire.Instance) { w.Low = max(w.Low, low) }

// Lead begins phase 2 with the instances [chosen, next) still to be recovered.
func (w *Window) Lead(chosen, next wire.Instance) {
	w.Chosen, w.Next = chosen, next
	w.Unchosen, w.ExtraFrames, w.LogBytes = int(next-chosen), 0, 0
	w.Pacer.reset()
}

// Reopen counts the skipped instances [from, until) as unchosen again.
func (w *Window) Reopen(from, until wire.Instance) {
	w.Unchosen += int(until - from)
	w.Chosen = from
}

// Slot returns the slot of an instance, or nil if it has none under the present ballot.
func (w *Window) Slot(i wire.Instance) *Slot {
	s := &w.Slots[i&w.Mask]
	if s.Instance != i || s.ballot != w.Ballot {
		return nil
	}
	return s
}

// Frames returns how many frames a value takes to an acceptor.
func (w *Window) Frames(length int) int {
	if length <= w.MaxBatch {
		return 1
	}
	return wire.FrameCount(wire.KindAccept, w.MTU, length)
}

// Position is the window's ring.PositionFunc. A chosen value may be freed, since acceptors have it.
func (w *Window) Position(i wire.Instance) *uint64 {
	s := w.Slot(i)
	if i < w.Low || s == nil || s.State != Proposed {
		return nil
	}
	return &s.At
}

// Choose marks a proposed instance as chosen.
func (w *Window) Choose(now wire.Time, s *Slot) {
	s.State = Chosen
	frames, rtt := w.Frames(int(s.Length)), now-s.Sent
	if s.Resent {
		rtt = 0 // it is unknown which copy was answered
		// If s is chosen before its predecessor, Accepts are lost rather than slow. End the backoff
		// here: with a full window no new instance would yield an RTT sample.
		before := w.Slot(s.Instance - 1)
		if before != nil && before.State == Proposed {
			w.Pacer.resetBackoff()
		}
	}
	w.Took.add(now - s.ProposedAt())
	w.Unchosen--
	w.ExtraFrames -= frames - 1
	if s.Instance == w.Chosen {
		w.MovedAt = now
	}
	w.Pacer.chosen(frames, rtt)
}

// Advance moves Chosen past the instances that are chosen.
func (w *Window) Advance() {
	for w.Chosen < w.Next {
		if s := w.Slot(w.Chosen); s == nil || s.State != Chosen {
			return
		}
		w.Chosen++
	}
}

// SettleBelow marks the instances below low as chosen without their votes. A leader calls it before
// Trim.
func (w *Window) SettleBelow(low wire.Instance, taken uint64) {
	end := min(low, w.Next)
	for i := w.Low; i < end; i++ {
		if s := w.Slot(i); s != nil && s.State >= Proposed {
			w.LogBytes -= ring.RecordSize(int(s.Length))
		}
	}
	for i := w.Chosen; i < end; i++ {
		s := w.Slot(i)
		if s != nil && s.State == Chosen {
			continue
		}
		if s != nil && s.State == Proposed {
			w.ExtraFrames -= w.Frames(int(s.Length)) - 1
		}
		w.Unchosen--
		s = &w.Slots[i&w.Mask]
		s.Instance, s.ballot, s.State, s.Taken = i, w.Ballot, Chosen, taken
	}
}

// Trim raises the low watermark.
func (w *Window) Trim(low wire.Instance) {
	if w.AcceptorFull() {
		w.Pacer.resetBackoff()
	}
	w.Low, w.Chosen, w.Next = low, max(w.Chosen, low), max(w.Next, low)
	w.Advance()
}

// Extend moves Next past the instance that was just proposed.
func (w *Window) Extend() { w.Next++ }

// AcceptorFull reports whether an acceptor has run out of space since the low watermark rose.
func (w *Window) AcceptorFull() bool { return w.full == w.Low+1 }

// Put stores a proposal in the slot of instance i. The caller has checked that the value fits.
func (w *Window) Put(now wire.Time, i wire.Instance, value []byte, taken uint64) *Slot {
	s := &w.Slots[i&w.Mask]
	*s = Slot{} // then field by field: a literal would be built elsewhere and copied
	s.Instance, s.ballot, s.State, s.Sent = i, w.Ballot, Proposed, now
	s.Length, s.At, s.Taken = uint32(len(value)), w.Values.Put(i, value), taken
	if i >= w.Next {
		w.Unchosen++ // the instances below were counted when the recovery began
	}
	w.ExtraFrames += w.Frames(len(value)) - 1
	w.LogBytes += ring.RecordSize(len(value))
	return s
}

// NoteFull records that an acceptor refused a value for lack of space.
func (w *Window) NoteFull(now wire.Time) { w.full, w.FullAt = w.Low+1, now }

// Report merges an entry of acceptor k's promise into its slot. The highest ballot wins (P2c).
func (w *Window) Report(k int, e wire.PromiseEntry) {
	s := &w.Slots[e.Instance&w.Mask]
	if s.Instance != e.Instance || s.ballot != w.Ballot || e.Ballot > s.Found {
		*s = Slot{
			Instance: e.Instance, ballot: w.Ballot, State: Reported, Found: e.Ballot,
			Digest: e.Digest, Length: e.Length,
		}
	}
	if e.Ballot == s.Found {
		s.Holders |= 1 << k
	}
}

// InFlight reports whether s was sent in one frame and is not chosen.
func (w *Window) InFlight(s *Slot) bool {
	return s.ballot == w.Ballot && s.State == Proposed && int(s.Length) <= w.MaxBatch
}
