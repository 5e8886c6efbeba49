package paxos

import "math/bits"

// Phase 2: the leader gives values an instance, counts votes and repeats what is not answered.

// window is the instances that this proposer has in flight, with their values and votes.
type window struct {
	ballot   Ballot   // of this proposer; slots of another ballot are void
	low      Instance // everything below is delivered and trimmed
	chosen   Instance // everything below is chosen
	next     Instance // the next to propose in
	unchosen int      // instances below next that are not chosen
	extra    int      // frames that their values take to an acceptor beyond one each
	logBytes uint64   // of the values from low on, as acceptors store them
	movedAt  Time     // when chosen last rose by votes
	padUntil Instance // clients wait until no-ops have filled the instances below
	full     Instance // low + 1 when an acceptor last had no room; 0: never

	slots  []proposerSlot
	mask   Instance
	values byteRing

	mtu    int
	room   int // largest batch that fits one Accept
	pace   pace
	losses losses
	took   Times // from an instance's proposal until it was chosen
}

type slotState uint8

const (
	slotFree     slotState = iota
	slotReported           // phase 1 reported a value, which has not arrived
	slotProposed           // the value is in the ring and was sent
	slotChosen
)

type proposerSlot struct {
	instance Instance
	ballot   Ballot // of this proposer when it filled the slot
	state    slotState
	votes    uint8  // bit k: acceptor k accepted
	holders  uint8  // bit k: acceptor k reported the value by ballot found
	again    bool   // the accept was sent more than once
	length   uint32 // of the value
	found    Ballot // the highest ballot reported
	digest   uint64 // of the reported value
	at       uint64 // position of the value in the ring
	taken    uint64 // queue.taken before the value was proposed
	sent     Time
	first    Time // when it was sent for the first time, if again
}

// proposedAt returns when the Accept was sent for the first time.
func (s *proposerSlot) proposedAt() Time {
	if s.again {
		return s.first
	}
	return s.sent
}

func (s *proposerSlot) sendAgain(now Time) { s.first, s.sent, s.again = s.proposedAt(), now, true }

// slot returns the slot of an instance, or nil if it has none under the present ballot.
func (w *window) slot(i Instance) *proposerSlot {
	s := &w.slots[i&w.mask]
	if s.instance != i || s.ballot != w.ballot {
		return nil
	}
	return s
}

// frames returns how many frames a value takes to an acceptor.
func (w *window) frames(length int) int {
	if length <= w.room {
		return 1
	}
	return frameCount(KindAccept, w.mtu, length)
}

// position returns where the position of an instance's value is kept, or nil if the ring need not
// keep the value: it is chosen, so acceptors have it, or there is none.
func (w *window) position(i Instance) *uint64 {
	s := w.slot(i)
	if i < w.low || s == nil || s.state != slotProposed {
		return nil
	}
	return &s.at
}

// choose marks a proposed instance as chosen.
func (w *window) choose(now Time, s *proposerSlot) {
	s.state = slotChosen
	frames, trip := w.frames(int(s.length)), now-s.sent
	if s.again {
		trip = 0 // it is unknown which copy was answered
	}
	w.took.add(now - s.proposedAt())
	w.unchosen--
	w.extra -= frames - 1
	w.losses.moved, w.losses.probes = now, 0
	w.pace.chosen(frames, trip)
}

// advance moves the mark below which everything is chosen.
func (w *window) advance() {
	for w.chosen < w.next {
		if s := w.slot(w.chosen); s == nil || s.state != slotChosen {
			return
		}
		w.chosen++
	}
}

// pump proposes queued values while the window has room. A change of the membership holds a window
// later, so no-ops take the room that is left. On a full link none is left: there each frame of a
// large value earns one no-op.
func (p *Proposer) pump(now Time, out *Outbox) {
	p.clock.tick(now)
	for !p.queue.empty() && p.next >= p.padUntil && p.canPropose(out) {
		batch := p.queue.peek(p.room-p.clock.size(), p.cfg.Batch == BatchInstance)
		value := p.stamp(batch)
		if !p.outboxFits(len(value), out) || !p.propose(now, p.next, value, out) {
			return
		}
		p.clock.first = min(p.clock.first, p.next)
		if len(batch) > p.room {
			p.recent.proposed(batch, p.next)
		}
		p.queue.remove(len(batch))
		p.padUntil = min(p.next+Instance(p.frames(len(value))), p.members.From)
		p.next++
	}
	for p.next < p.members.From && p.canPropose(out) && p.propose(now, p.next, nil, out) {
		p.Counters.Noops++
		p.next++
	}
}

// proposeOwn proposes a change of the membership or a rise of the level, and reports whether there
// was room. If not, the leader tries again in each step, before clients take the room.
func (p *Proposer) proposeOwn(now Time, batch []byte, out *Outbox) bool {
	if !p.canPropose(out) || !p.propose(now, p.next, batch, out) {
		p.deferred = true
		return false
	}
	p.next++
	return true
}

func (p *Proposer) canPropose(out *Outbox) bool {
	return p.next-p.low <= p.mask && p.clock.kept && !p.recovering() &&
		p.budget > 0 && p.unchosen+p.extra < p.pace.flight+p.onLinks &&
		len(out.Now)+len(p.dests) < cap(out.Now)-cap(out.Now)/8
}

// outboxFits reports whether the outbox has room for all fragments of a large value. Without the
// last ones the others would be of no use.
func (p *Proposer) outboxFits(length int, out *Outbox) bool {
	n := p.frames(length)
	return n == 1 || len(out.Now)+n*len(p.dests) <= cap(out.Now)-cap(out.Now)/8
}

// propose sends phase 2a for an instance. It returns false, and has sent nothing, if the ring has
// no room for the value.
func (p *Proposer) propose(now Time, i Instance, value []byte, out *Outbox) bool {
	if !p.valueFits(i, len(value)) {
		p.values.reclaim(p.chosen, p.position)
		if !p.valueFits(i, len(value)) {
			p.cramped = p.recovering()
			return false
		}
	}
	p.nextBeat = min(p.nextBeat, now+p.cfg.Heartbeat)
	s := &p.slots[i&p.mask]
	*s = proposerSlot{} // and field by field: a literal would be made elsewhere and copied
	s.instance, s.ballot, s.state, s.sent = i, p.ballot, slotProposed, now
	s.length, s.at, s.taken = uint32(len(value)), p.values.put(i, value), p.queue.taken()
	if i >= p.next {
		p.unchosen++ // the instances below were counted when the recovery began
	}
	p.extra += p.frames(len(value)) - 1
	p.budget -= len(value) + acceptOverhead
	p.frameBytes += (min(len(value), p.room) - p.frameBytes) / 8
	p.logBytes += recordSize(len(value))
	p.Counters.Proposed++
	p.aim()
	p.accept(p.dests, s, out)
	return true
}

// valueFits reports whether the ring has room for the value of an instance. During a recovery,
// values arrive in any order, and room is kept for the first instance that is not chosen: acceptors
// may refuse all others until they have that one, so nothing else would ever free room. It is kept
// twice because the largest value may not fit before the end of the buffer.
func (p *Proposer) valueFits(i Instance, length int) bool {
	if i != p.chosen && p.recovering() &&
		recordSize(length)+2*recordSize(largestBatch(p.mtu, p.cfg.MaxValue)) > p.values.free() {
		return false
	}
	return p.values.fits(length)
}

// accept sends the value of a slot to some nodes.
func (p *Proposer) accept(to []NodeID, s *proposerSlot, out *Outbox) {
	value := p.values.get(s.at, s.length)
	if len(value) > p.room {
		p.acceptFragments(to, s, value, out)
		return
	}
	for _, id := range to {
		m := out.send(KindAccept, id)
		m.Ballot, m.Instance, m.Low, m.Epoch = p.ballot, s.instance, p.low, p.members.Epoch
		m.Total, m.Data = s.length, value
	}
}

// acceptFragments sends a value in fragments. Each fragment goes to all nodes in a row, so that one
// frame may carry it to several.
func (p *Proposer) acceptFragments(to []NodeID, s *proposerSlot, value []byte, out *Outbox) {
	size, n, first := fragmentSize(KindAccept, p.mtu), p.frames(len(value)), 0
	if s.again {
		first = firstFragment(n, p.Counters.Retries)
	}
	for i := range n {
		at := (first + i) % n * size
		for _, id := range to {
			m := out.send(KindAccept, id)
			m.Ballot, m.Instance, m.Low, m.Epoch = p.ballot, s.instance, p.low, p.members.Epoch
			m.Offset, m.Total, m.Data = uint32(at), s.length, value[at:min(at+size, len(value))]
		}
	}
}

// onAccepted counts votes for the present ballot. One message makes it look at no more instances
// than the window has.
func (p *Proposer) onAccepted(now Time, m *Message, out *Outbox) {
	k := p.acceptor.of(m.From)
	if k < 0 || !p.voters.admit(k, m, &p.Counters.Reborn) || p.phase != leading ||
		m.Ballot != p.ballot {
		return
	}
	p.note(now, k, m, out)
	p.stalled &^= SetOf(m.From)
	budget := p.mask + 1
	v := &p.views[k]
	first, until := p.span(k, m.FromSeat)
	for list := m.Data; len(list) >= acceptedEntrySize; list = list[acceptedEntrySize:] {
		r, ok := acceptedRangeAt(list)
		if !ok {
			return
		}
		end := min(r.First+Instance(r.Count), p.next, until)
		for i := max(r.First, p.chosen, first); i < end && budget > 0; i++ {
			budget--
			s := p.slot(i)
			if s == nil || s.state != slotProposed {
				continue
			}
			s.votes |= 1 << k
			if !s.again && s.sent >= v.sent {
				v.sent, v.voted = s.sent, i
			}
			if bits.OnesCount8(s.votes) >= p.quorum(i) {
				p.choose(now, s)
				p.clock.chosen = p.clock.chosen || i == p.clock.first
				p.Counters.Chosen++
				if i == p.chosen {
					p.movedAt = now
				}
			}
		}
	}
	p.advance()
}

// setLow takes a higher low watermark. Everything below was delivered, so it was chosen, even if
// this proposer did not see the votes.
func (p *Proposer) setLow(low Instance) {
	if low <= p.low {
		return
	}
	if p.phase == leading {
		for i := p.low; i < min(low, p.next); i++ {
			s := p.slot(i)
			if s != nil && s.state >= slotProposed {
				p.logBytes -= recordSize(int(s.length))
			}
		}
		for i := p.chosen; i < min(low, p.next); i++ {
			p.settle(i)
		}
	}
	if p.full == p.low+1 {
		p.pace.room()
	}
	if p.low = low; low >= p.members.From {
		living, _ := p.livingOf(&p.current)
		p.stopped = p.stopped && living < p.quorumNow // nobody of before is needed
	}
	p.chosen = max(p.chosen, low)
	p.next = max(p.next, low)
	p.recover = max(p.recover, low)
	p.advance()
}

// settle marks an instance as chosen without its votes.
func (p *Proposer) settle(i Instance) {
	if s := p.slot(i); s != nil {
		switch s.state {
		case slotChosen:
			return
		case slotReported:
			if i < p.recover {
				p.fetches -= p.frames(int(s.length))
			}
		case slotProposed:
			p.extra -= p.frames(int(s.length)) - 1
		}
	}
	p.unchosen--
	s := &p.slots[i&p.mask]
	s.instance, s.ballot, s.state, s.taken = i, p.ballot, slotChosen, p.queue.taken()
}

// resend repeats what was not chosen in time, the oldest first, and no more frames than may be in
// flight. It repeats all fragments of a large value: acceptors keep what they have, so two tries
// are mostly enough.
func (p *Proposer) resend(now Time, out *Outbox) {
	wait := p.pace.wait(p.cfg.Retry)
	seen, n := 0, 0
	for i := p.chosen; i < p.next && seen < p.pace.flight && len(out.Now) < cap(out.Now)/2; i++ {
		s := p.slot(i)
		if s == nil || s.state == slotChosen {
			continue
		}
		seen += p.frames(int(s.length))
		switch {
		case now-s.sent < wait:
		case s.state == slotReported && i >= p.recover: // not asked for yet
		case s.state != slotProposed:
			p.fetch(now, s, out)
			n++
		case p.reliable && now-p.movedAt < wait && !p.overtaken(s):
			// It is behind instances that are still being chosen (RFC 6298, section 5.3).
		case p.reliable && p.full == p.low+1 && i > p.chosen:
			// A full acceptor would refuse it, and its link would have no room for the oldest.
		case p.repeat(now, s, out):
			n++
		}
	}
	if n > 0 {
		p.pace.lost(now, wait)
	}
}

// Took returns how long instances took from their proposal until they were chosen.
func (w *window) Took() *Times { return &w.took }

// Low returns the low watermark.
func (w *window) Low() Instance { return w.low }

// ChosenBelow returns the first instance that is not known to be chosen.
func (w *window) ChosenBelow() Instance { return w.chosen }

// Next returns the next instance to propose in.
func (w *window) Next() Instance { return w.next }
