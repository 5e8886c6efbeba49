package paxos

import (
	"wirepaxos/paxos/internal/outbox"
	"wirepaxos/paxos/internal/ring"
	"wirepaxos/paxos/internal/window"
	"wirepaxos/paxos/internal/wire"
)

// Phase 2: the leader assigns instances to values, counts votes and retransmits.

// bytesPerNoop gives no-ops, whose Accept has 40 bytes, about a quarter of a saturated link.
const bytesPerNoop = 128

// proposeQueued proposes queued values while the window has space. A membership change takes effect
// a window later, so no-ops fill the spare capacity until then. A saturated link has no spare
// capacity, so each value is also followed by no-ops in proportion to its length.
func (p *Proposer) proposeQueued(now Time, out *Outbox) {
	w := &p.window
	p.clock.Tick(now)
	for (!p.clients.queue.Empty() || w.Next < p.group.Membership.From) && p.canPropose(out) {
		if p.clients.queue.Empty() || w.Next < p.padUntil {
			if !p.propose(now, w.Next, nil, out) {
				return
			}
			p.Counters.Noops++
			w.Extend()
			continue
		}
		batch := p.clients.queue.Peek(w.MaxBatch-p.clock.Size(), p.cfg.Batch == BatchInstance)
		value := p.clock.Stamp(batch, w.Ballot, p.cfg.Pool)
		if !p.followers.OutboxFits(len(value), out) || !p.propose(now, w.Next, value, out) {
			return
		}
		p.clock.NoteProposed(w.Next)
		if len(batch) > w.MaxBatch {
			p.clients.dedup.Proposed(batch, w.Next)
		}
		p.clients.queue.Remove(len(batch))
		p.padUntil = min(w.Next+1+Instance(len(value)/bytesPerNoop), p.group.Membership.From)
		w.Extend()
	}
}

// proposeOwn proposes a membership change or a feature-level upgrade, and reports whether it
// fitted. If not, the leader retries in each step, ahead of client values.
func (p *Proposer) proposeOwn(now Time, batch []byte, out *Outbox) bool {
	if !p.canPropose(out) || !p.propose(now, p.window.Next, batch, out) {
		p.deferred = true
		return false
	}
	p.window.Extend()
	return true
}

func (p *Proposer) canPropose(out *Outbox) bool {
	w := &p.window
	return w.Next-w.Low <= w.Mask && p.clock.Confirmed && !p.recovery.Active() &&
		p.followers.Budget > 0 && w.Unchosen+w.ExtraFrames < w.Pacer.Flight+p.followers.OnLinks &&
		len(out.Now)+len(p.followers.Dests) < cap(out.Now)-cap(out.Now)/8
}

// propose sends phase 2a for an instance. It reports false, and sends nothing, if the ring is full.
func (p *Proposer) propose(now Time, i Instance, value []byte, out *Outbox) bool {
	if !p.valueFits(i, len(value)) {
		p.window.Values.Reclaim(p.window.Chosen, p.window.Position)
		if !p.valueFits(i, len(value)) {
			p.ringFull = p.recovery.Active()
			return false
		}
	}
	p.heartbeats.BeatSoon(now)
	s := p.window.Put(now, i, value, p.clients.queue.Taken())
	p.Counters.Proposed++
	p.followers.Replicate(s, out)
	return true
}

// valueFits reports whether the ring has space for the value of an instance. During a recovery
// values arrive in any order, so space is reserved for the first unchosen instance: acceptors may
// refuse all others until they have it. The reserve is doubled for the padding at the end of the
// buffer.
func (p *Proposer) valueFits(i Instance, length int) bool {
	w := &p.window
	if i != w.Chosen && p.recovery.Active() &&
		ring.RecordSize(length)+2*ring.RecordSize(wire.LargestBatch(w.MTU, p.cfg.MaxValue)) >
			w.Values.Free() {
		return false
	}
	return w.Values.Fits(length)
}

// onAccepted counts votes for the current ballot. The work per message is bounded by the window
// size.
func (p *Proposer) onAccepted(now Time, m *Message, out *Outbox) {
	w := &p.window
	k := p.group.Acceptor.Of(m.From)
	if k < 0 || !p.acceptors.Ledger.Admit(k, m, &p.Counters.Reborn) || p.phase != leading ||
		m.Ballot != w.Ballot {
		return
	}
	p.note(now, k, m, out)
	p.followers.Unstall(m.From)
	budget := w.Mask + 1
	v := &p.acceptors.Of[k]
	first, until := p.group.Span(k, m.FromSeat)
	for list := m.Data; len(list) >= wire.AcceptedEntrySize; list = list[wire.AcceptedEntrySize:] {
		r, ok := wire.AcceptedRangeAt(list)
		if !ok {
			return
		}
		end := min(r.First+Instance(r.Count), w.Next, until)
		for i := max(r.First, w.Chosen, first); i < end && budget > 0; i++ {
			budget--
			s := w.Slot(i)
			if s == nil || s.State != window.Proposed {
				continue
			}
			v.NoteVote(s)
			if s.Vote(k) >= p.group.Quorum(i) {
				w.Choose(now, s)
				p.followers.ResetProbes(now)
				p.clock.NoteChosen(i)
				p.Counters.Chosen++
			}
		}
	}
	w.Advance()
}

// setLow raises the low watermark. Everything below was delivered, so it was chosen, even if this
// proposer did not see the votes.
func (p *Proposer) setLow(low Instance) {
	if low <= p.window.Low {
		return
	}
	if p.phase == leading {
		p.recovery.CancelFetches(low)
		p.window.SettleBelow(low, p.clients.queue.Taken())
	}
	p.window.Trim(low)
	p.acceptors.Trimmed()
	p.recovery.Trimmed()
}

// resend retransmits the instances that have timed out, oldest first, within the in-flight limit.
// It sends all fragments of a large value: acceptors keep what they have, so two attempts are
// mostly enough.
func (p *Proposer) resend(now Time, out *Outbox) {
	w := &p.window
	wait := w.Pacer.Timeout(p.cfg.Retry)
	seen, n := 0, 0
	for i := w.Chosen; i < w.Next && seen < w.Pacer.Flight && len(out.Now) < cap(out.Now)/2; i++ {
		s := w.Slot(i)
		if s == nil || s.State == window.Chosen {
			continue
		}
		seen += w.Frames(int(s.Length))
		switch {
		case now-s.Sent < wait:
		case s.State == window.Reported && i >= p.recovery.Next: // not asked for yet
		case s.State != window.Proposed:
			p.recovery.Fetch(now, s, out)
			n++
		case p.followers.Reliable && now-w.MovedAt < wait && s.Sent >= w.FullAt &&
			!p.acceptors.Overtaken(s):
			// Earlier instances still make progress, so wait (RFC 6298, section 5.3). But an Accept
			// sent before a refusal was probably refused too, and links retransmit only losses.
		case p.followers.Reliable && w.AcceptorFull() && i > w.Chosen:
			// A full acceptor would refuse this Accept, which would also delay the oldest instance.
		case p.followers.Retransmit(now, s, out):
			n++
		}
	}
	if n > 0 {
		w.Pacer.Lost(now, wait)
	}
}

// onRefused notes why an acceptor does not vote.
func (p *Proposer) onRefused(now Time, m *Message, out *Outbox) {
	k := p.group.Acceptor.Of(m.From)
	if k < 0 {
		return
	}
	if m.Reason == ReasonNone { // its answer to a heartbeat waits for a slow disk
		if m.Ballot == p.window.Ballot && m.FromSeat == p.group.Current[k] && !p.wasStalled() {
			p.heartbeats.NoteSlowDisk(now, k)
		}
		return
	}
	p.Counters.Refused++
	p.acceptors.Identify(k, m)
	p.note(now, k, m, out)
	switch m.Reason {
	case ReasonOutOfWindow:
		p.heartbeats.NoteBackpressure()
	case ReasonStoreFull:
		p.heartbeats.NoteBackpressure()
		p.window.NoteFull(now)
		p.learners.ReportFull(now, m, out)
	case ReasonConflict:
		outbox.Emit(out,
			Event{Kind: EventConflict, Node: m.From, Instance: m.Instance, Ballot: m.Ballot})
	}
}

// note records a message of acceptor k. If it has rejoined, its earlier promise is void.
func (p *Proposer) note(now Time, k int, m *Message, out *Outbox) {
	if p.acceptors.Note(now, k, m, out) {
		p.recovery.ResetPromise(k)
	}
}
