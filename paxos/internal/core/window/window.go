// Package window holds the instances that a proposer has in flight.
//
// Restart empties the window for a new ballot, Report fills slots from promises, and Lead begins
// phase 2. A slot then passes through Put and Vote, until Trim frees it.
package window

import (
	"fmt"
	"math/bits"

	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/ring"
	"wirepaxos/paxos/internal/core/wire"
)

// Window holds a proposer's instances in flight, with their values and votes. A leader's window
// keeps Low <= Chosen <= Next, and each proposed value until it is chosen.
type Window struct {
	ballot            wire.Ballot // slots of another ballot are void
	low, chosen, next wire.Instance
	unchosen          int           // instances below next that are not chosen
	extraFrames       int           // frames of their values, beyond one each
	logBytes          uint64        // size of the values from low on, as acceptors store them
	movedAt           wire.Time     // when votes last advanced chosen
	full              wire.Instance // low+1 when an acceptor was last full; 0: never
	fullAt            wire.Time     // when an acceptor last refused this leader; 0: never

	slots    []Slot
	mask     wire.Instance
	values   ring.Ring
	ringFull bool // a recovered value did not fit: the next step compacts the ring

	mtu, maxBatch int
	Pacer         Pacer
	Took          Times // latency from proposal to chosen
}

// New returns an empty window of size instances, a power of two, that begins at first. At most
// inFlight frames of unchosen values may be outstanding.
func New(first wire.Instance, size, mtu, inFlight int, values ring.Ring) Window {
	return Window{
		low: first, chosen: first, next: first,
		slots: make([]Slot, size), mask: wire.Instance(size - 1), values: values,
		Pacer: newPacer(inFlight), mtu: mtu, maxBatch: wire.Capacity(wire.KindAccept, mtu),
	}
}

// Ballot returns the proposer's latest ballot.
func (w *Window) Ballot() wire.Ballot { return w.ballot }

// Low returns the low watermark: everything below is delivered and trimmed.
func (w *Window) Low() wire.Instance { return w.low }

// Chosen returns the first instance that is not known to be chosen.
func (w *Window) Chosen() wire.Instance { return w.chosen }

// Next returns the next instance to propose in.
func (w *Window) Next() wire.Instance { return w.next }

// Size returns how many instances the window holds, from Low on.
func (w *Window) Size() wire.Instance { return w.mask + 1 }

// MaxBatch returns the length of the largest batch whose Accept fits a packet.
func (w *Window) MaxBatch() int { return w.maxBatch }

// Frames returns how many frames a value takes to an acceptor.
func (w *Window) Frames(length int) int {
	if length <= w.maxBatch {
		return 1
	}
	return wire.FrameCount(wire.KindAccept, w.mtu, length)
}

// Unchosen returns the frames of the instances below Next that are not chosen.
func (w *Window) Unchosen() int { return w.unchosen + w.extraFrames }

// HasRoom reports whether window and pacer admit another instance. The pacer does not count the
// frames that links carry.
func (w *Window) HasRoom(onLinks int) bool {
	return w.next-w.low <= w.mask && w.Unchosen() < w.Pacer.flight+onLinks
}

// Exceeds reports whether acceptors store more than some bytes for the untrimmed instances.
func (w *Window) Exceeds(bytes int) bool { return w.logBytes > uint64(bytes) }

// Slot returns the slot of an instance, or nil if it has none under the present ballot.
func (w *Window) Slot(i wire.Instance) *Slot {
	s := &w.slots[i&w.mask]
	if s.instance != i || s.ballot != w.ballot {
		return nil
	}
	return s
}

// Reported returns the slot of an instance whose reported value has not arrived, or nil.
func (w *Window) Reported(i wire.Instance) *Slot { return w.slotIn(reported, i) }

// Proposed returns the slot of an instance that is proposed and not chosen, or nil.
func (w *Window) Proposed(i wire.Instance) *Slot { return w.slotIn(proposed, i) }

func (w *Window) slotIn(state state, i wire.Instance) *Slot {
	s := &w.slots[i&w.mask]
	if s.instance != i || s.ballot != w.ballot || s.state != state {
		return nil
	}
	return s
}

// Reorder follows a change of the list of acceptors. Promises have reported nothing at or above
// end.
func (w *Window) Reorder(m *group.Move, end wire.Instance) {
	for i := w.low; i < min(max(w.next, end), w.low+w.Size()); i++ {
		if s := w.Slot(i); s != nil {
			s.votes, s.holders = m.Bits(s.votes), m.Bits(s.holders)
		}
	}
}

// Restart empties the window for phase 1 of a new ballot.
func (w *Window) Restart(b wire.Ballot) {
	w.ballot = b
	w.next = w.low
	w.chosen = w.low
	w.unchosen = 0
	w.extraFrames = 0
}

// ReportLow takes the low watermark of a promise.
func (w *Window) ReportLow(low wire.Instance) { w.low = max(w.low, low) }

// Report merges an entry of acceptor k's promise into its slot. The highest ballot wins (P2c).
func (w *Window) Report(k int, e wire.PromiseEntry) {
	s := &w.slots[e.Instance&w.mask]
	if s.instance != e.Instance || s.ballot != w.ballot || e.Ballot > s.found {
		*s = Slot{
			instance: e.Instance, ballot: w.ballot, state: reported, found: e.Ballot,
			digest: e.Digest, length: e.Length,
		}
	}
	if e.Ballot == s.found {
		s.holders |= 1 << k
	}
}

// Lead begins phase 2 with the instances [chosen, next) still to be recovered. A refusal under an
// earlier ballot no longer counts.
func (w *Window) Lead(chosen, next wire.Instance) {
	w.chosen, w.next = chosen, next
	w.checkOrder()
	w.unchosen = int(next - chosen)
	w.extraFrames = 0
	w.logBytes = 0
	w.fullAt = 0
	w.Pacer.reset()
}

// Reopen counts the skipped instances [from, until) as unchosen again.
func (w *Window) Reopen(from, until wire.Instance) {
	w.unchosen += int(until - from)
	w.chosen = from
	w.checkOrder()
}

// checkOrder panics unless Low <= Chosen <= Next.
func (w *Window) checkOrder() {
	if w.chosen < w.low || w.next < w.chosen {
		panic(fmt.Sprintf("paxos: the window of ballot %v is out of order: low %d, chosen %d, next %d",
			w.ballot, w.low, w.chosen, w.next))
	}
}

// mayPropose reports false if a proposal for instance i, whose place is s, would be this ballot's
// second in it, would leave a hole, or lies outside the window.
func (w *Window) mayPropose(s *Slot, i wire.Instance) bool {
	isSecond := s.instance == i && s.ballot == w.ballot && s.state >= proposed
	return !isSecond && i <= w.next && i-w.low <= w.mask
}

func (w *Window) panicOnProposal(i wire.Instance) {
	panic(fmt.Sprintf("paxos: ballot %v must not propose in instance %d: low %d, next %d",
		w.ballot, i, w.low, w.next))
}

// Put stores a proposal for Next or for an instance that is being recovered, after Fits. taken is
// the offset of the client queue.
func (w *Window) Put(now wire.Time, i wire.Instance, value []byte, taken uint64) *Slot {
	s := &w.slots[i&w.mask]
	if !w.mayPropose(s, i) {
		w.panicOnProposal(i)
	}
	*s = Slot{} // then field by field: a literal would be built elsewhere and copied
	s.instance = i
	s.ballot = w.ballot
	s.state = proposed
	s.sent = now
	s.length = uint32(len(value))
	s.at = w.values.Put(i, value)
	s.taken = taken
	if i >= w.next { // the instances below were counted when the recovery began
		w.unchosen++
		w.next++
	}
	w.extraFrames += w.Frames(len(value)) - 1
	w.logBytes += ring.RecordSize(len(value))
	return s
}

// Taken returns the offset of the client queue before an instance was proposed, if it was.
func (w *Window) Taken(i wire.Instance) (offset uint64, ok bool) {
	s := w.Slot(i)
	if i >= w.next || s == nil || s.state < proposed {
		return 0, false
	}
	return s.taken, true
}

// SentAfter reports whether an instance was sent after some time, under any ballot.
func (w *Window) SentAfter(i wire.Instance, t wire.Time) bool {
	s := &w.slots[i&w.mask]
	return s.instance == i && s.sent > t
}

// Vote records the vote of acceptor k for a Proposed slot, and reports whether it completes the
// quorum. Call Advance after the votes of a message.
func (w *Window) Vote(now wire.Time, s *Slot, k, quorum int, last *LastVote) bool {
	if !s.resent && s.sent >= last.sent {
		last.sent, last.instance = s.sent, s.instance
	}
	s.votes |= 1 << k
	if bits.OnesCount8(s.votes) < quorum {
		return false
	}
	s.state = chosen
	frames, rtt := w.Frames(s.Len()), now-s.sent
	if s.resent {
		rtt = 0 // it is unknown which copy was answered
		// If s is chosen before its predecessor, Accepts are lost rather than slow. End the backoff
		// here: with a full window no new instance would yield an RTT sample.
		if w.Proposed(s.instance-1) != nil {
			w.Pacer.resetBackoff()
		}
	} else if !w.Pacer.rtt.Admit(now, rtt) {
		rtt = 0
	}
	w.Took.add(now - s.ProposedAt())
	w.unchosen--
	w.extraFrames -= frames - 1
	if s.instance == w.chosen {
		w.movedAt = now
	}
	w.Pacer.chosen(frames, rtt)
	return true
}

// Advance moves Chosen past the instances that are chosen.
func (w *Window) Advance() {
	for w.chosen < w.next && w.slotIn(chosen, w.chosen) != nil {
		w.chosen++
	}
}

// Stalled returns the oldest unchosen slot if it has waited a timeout for its votes, or else nil.
// It is nil while an acceptor is full, since the votes are then refused and not late.
func (w *Window) Stalled(now, retry wire.Time) *Slot {
	s := w.Proposed(w.chosen)
	if s == nil || w.AcceptorFull() || w.Waited(now, s) < w.Pacer.baseTimeout(retry) {
		return nil
	}
	return s
}

// Waited returns how long s has waited for its votes since an earlier instance was last chosen.
func (w *Window) Waited(now wire.Time, s *Slot) wire.Time {
	return now - max(s.ProposedAt(), w.movedAt)
}

// Queued reports whether the Accept of s may still wait behind earlier ones, which have made
// progress since some time (RFC 6298, section 5.3). One that was sent before a refusal was probably
// refused too.
func (w *Window) Queued(s *Slot, since wire.Time) bool {
	return w.movedAt > since && s.sent >= w.fullAt
}

// NoteFull records that an acceptor refused a value for lack of space.
func (w *Window) NoteFull(now wire.Time) { w.full, w.fullAt = w.low+1, now }

// AcceptorFull reports whether an acceptor has run out of space since the low watermark rose.
func (w *Window) AcceptorFull() bool { return w.full == w.low+1 }

// RefusedRecently reports whether an acceptor was full within some time, or within the time of two
// retransmissions.
func (w *Window) RefusedRecently(now, within, retry wire.Time) bool {
	return w.fullAt != 0 && now-w.fullAt <= max(within, 2*w.Pacer.Timeout(retry))
}

// SettleBelow marks the instances below low as chosen without their votes. A leader calls it before
// Trim.
func (w *Window) SettleBelow(low wire.Instance, taken uint64) {
	end := min(low, w.next)
	for i := w.low; i < end; i++ {
		if s := w.Slot(i); s != nil && s.state >= proposed {
			w.logBytes -= ring.RecordSize(s.Len())
		}
	}
	for i := w.chosen; i < end; i++ {
		if w.slotIn(chosen, i) != nil {
			continue
		}
		if s := w.Proposed(i); s != nil {
			w.extraFrames -= w.Frames(s.Len()) - 1
		}
		w.unchosen--
		s := &w.slots[i&w.mask]
		s.instance = i
		s.ballot = w.ballot
		s.state = chosen
		s.taken = taken
	}
}

// Trim raises the low watermark.
func (w *Window) Trim(low wire.Instance) {
	if w.AcceptorFull() {
		w.Pacer.resetBackoff()
	}
	w.low = low
	w.chosen = max(w.chosen, low)
	w.next = max(w.next, low)
	w.Advance()
}
