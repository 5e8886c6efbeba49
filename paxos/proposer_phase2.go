package paxos

import (
	"cmp"

	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// Phase 2: the leader assigns instances to values, counts votes and retransmits.

// bytesPerNoop gives no-ops, whose Accept has 40 bytes, about a quarter of a saturated link.
const bytesPerNoop = 128

// proposeQueued proposes queued values while the window has space. A membership change takes effect
// a window later, so no-ops fill the spare capacity until then. A saturated link has no spare
// capacity, so each value is also followed by no-ops in proportion to its length. Where those
// instances stay empty (M8), the no-ops alone fill the window, so that slow learners are evicted.
func (p *Proposer) proposeQueued(now Time, out *Outbox) {
	w := &p.window
	p.clock.Tick(now)
	for p.hasProposal() && p.canPropose(out) {
		holds := p.holdsValues()
		if holds && w.Next() >= p.group.Membership.From {
			return
		}
		if p.owesMark() && w.Next() >= p.group.Membership.From {
			if !p.propose(now, w.Next(), p.run.Batch(), out) {
				return
			}
			p.run.NoteProposed(w.Next()-1, p.levels.InForce)
			continue
		}
		if holds || p.clients.queue.Empty() || w.Next() < p.padUntil {
			if !p.propose(now, w.Next(), nil, out) {
				return
			}
			p.Counters.Noops++
			continue
		}
		limit := w.MaxBatch()
		if p.clients.queue.Size()+p.clock.Size() > limit {
			limit = p.followers.BatchLimit()
		}
		batch := p.clients.queue.Peek(limit-p.clock.Size(), p.cfg.Batch == BatchInstance)
		value := p.clock.Stamp(batch, w.Ballot(), p.cfg.Pool)
		i := w.Next()
		if !p.followers.OutboxFits(len(value), out) || !p.propose(now, i, value, out) {
			return
		}
		p.clock.NoteProposed(i)
		if p.clients.queue.Taken() < p.clients.largeUntil {
			p.clients.dedup.Proposed(batch, i)
		}
		p.clients.queue.Remove(len(batch))
		p.padUntil = min(i+1+Instance(len(value)/bytesPerNoop), p.group.Membership.From)
	}
}

func (p *Proposer) hasProposal() bool {
	return !p.clients.queue.Empty() || p.window.Next() < p.group.Membership.From || p.owesMark()
}

// owesMark reports whether the mark of a new run must precede the next value.
func (p *Proposer) owesMark() bool { return p.run.IsDue(p.levels.InForce, p.group.Membership.From) }

// proposeOwn proposes a membership change or a feature-level upgrade, and reports whether it
// fitted. If not, the leader retries in each step, ahead of client values.
func (p *Proposer) proposeOwn(now Time, batch []byte, out *Outbox) bool {
	if !p.canPropose(out) || !p.propose(now, p.window.Next(), batch, out) {
		p.deferred = true
		return false
	}
	return true
}

func (p *Proposer) canPropose(out *Outbox) bool {
	return p.window.HasRoom(p.followers.OnLinks) && p.followers.Budget > 0 &&
		p.clock.Confirmed && !p.recovery.Active() &&
		len(out.Now)+len(p.followers.Dests) < cap(out.Now)-cap(out.Now)/8
}

// propose sends phase 2a for an instance. It reports false, and sends nothing, if the ring is full.
func (p *Proposer) propose(now Time, i Instance, value []byte, out *Outbox) bool {
	largest := 0
	if p.recovery.Active() {
		largest = p.largest
	}
	if !p.window.Fits(i, len(value), largest) {
		return false
	}
	p.heartbeats.BeatSoon(now)
	s := p.window.Put(now, i, value, p.clients.queue.Taken())
	p.Counters.Proposed++
	p.bottleneck.NoteProposed(len(value))
	p.followers.Replicate(s, out)
	return true
}

// onAccepted counts votes for the current ballot. The work per message is bounded by the window
// size.
func (p *Proposer) onAccepted(now Time, m *Message, out *Outbox) {
	w := &p.window
	k := p.group.Acceptor.Of(m.From)
	if k < 0 || !p.acceptors.Ledger.Admit(k, m, &p.Counters.Reborn) || p.phase != leading ||
		m.Ballot != w.Ballot() {
		return
	}
	p.note(now, k, m, out)
	p.followers.Unstall(m.From)
	budget, last := w.Size(), &p.acceptors.Of[k].LastVote
	first, until := p.group.Span(k, m.FromSeat)
	chosenBefore := p.Counters.Chosen
	for list := m.Data; len(list) >= wire.AcceptedEntrySize; list = list[wire.AcceptedEntrySize:] {
		r, ok := wire.AcceptedRangeAt(list)
		if !ok {
			return
		}
		end := min(r.First+Instance(r.Count), w.Next(), until)
		for i := max(r.First, w.Chosen(), first); i < end && budget > 0; i++ {
			budget--
			if s := w.Proposed(i); s != nil && w.Vote(now, s, k, p.group.Quorum(i), last) {
				p.followers.ResetProbes(now)
				p.clock.NoteChosen(i)
				p.run.NoteChosen(i)
				p.Counters.Chosen++
			}
		}
	}
	w.Advance()
	if p.Counters.Chosen != chosenBefore {
		p.bottleneck.NoteChosen(now, m.From, p.clients.backlog && p.followers.Budget <= 0)
	}
}

// setLow raises the low watermark. Everything below was delivered, so it was chosen, even if this
// proposer did not see the votes.
func (p *Proposer) setLow(low Instance) {
	if low <= p.window.Low() {
		return
	}
	if p.phase == leading {
		p.recovery.CancelFetches(low)
		p.window.SettleBelow(low, p.clients.queue.Taken())
	}
	p.window.Trim(low)
	p.recovery.Trimmed()
}

// resend retransmits the instances that have timed out, oldest first, within the in-flight limit.
// It sends all fragments of a large value: acceptors keep what they have, so two attempts are
// mostly enough.
func (p *Proposer) resend(now Time, out *Outbox) {
	w := &p.window
	wait := w.Pacer.Timeout(p.cfg.Retry)
	seen, n := 0, 0
	for i := w.Chosen(); i < w.Next() && seen < w.Pacer.Flight() &&
		len(out.Now) < cap(out.Now)/2; i++ {
		reported := w.Reported(i)
		s := cmp.Or(reported, w.Proposed(i))
		if s == nil {
			continue
		}
		seen += w.Frames(s.Len())
		switch {
		case now-s.Sent() < wait:
		case reported != nil && i >= p.recovery.Next: // not asked for yet
		case reported != nil:
			p.recovery.Fetch(now, s, out)
			n++
		case p.followers.Reliable && w.Queued(s, now-wait) && !p.acceptors.Overtaken(s):
			// The links retransmit what was lost.
		case p.followers.Reliable && w.AcceptorFull() && i > w.Chosen():
			// A full acceptor would refuse this Accept, which would also delay the oldest instance.
		case p.followers.Retransmit(now, s, out):
			n++
		}
	}
	if n > 0 {
		w.Pacer.Lost(now, wait, p.followers.Covered())
	}
}

// onRefused notes why an acceptor does not vote.
func (p *Proposer) onRefused(now Time, m *Message, out *Outbox) {
	k := p.group.Acceptor.Of(m.From)
	if k < 0 {
		return
	}
	if m.Reason == wire.ReasonNone {
		p.onSlowDisk(now, k, m)
		return
	}
	p.Counters.Refused++
	p.acceptors.Identify(k, m)
	p.acceptors.NoteRefusal(now, k)
	p.note(now, k, m, out)
	switch m.Reason {
	case wire.ReasonOutOfWindow:
		p.heartbeats.NoteBackpressure()
	case wire.ReasonStoreFull:
		p.heartbeats.NoteBackpressure()
		p.window.NoteFull(now)
		p.learners.ReportFull(now, m, out)
	case wire.ReasonConflict:
		outbox.Emit(out,
			Event{Kind: EventConflict, Node: m.From, Instance: m.Instance, Ballot: m.Ballot})
	}
}

// onSlowDisk handles acceptor k's notice that its answer waits for a slow disk. A candidate keeps
// its ballot meanwhile, since a new one would cost each acceptor another write.
func (p *Proposer) onSlowDisk(now Time, k int, m *Message) {
	if m.Ballot != p.window.Ballot() || m.FromSeat != p.group.Current[k] || p.wasStalled() {
		return
	}
	if p.phase == preparing {
		p.giveUp = now + p.election.Phase1Timeout()
		p.recovery.NoteSlowDisk()
		return
	}
	p.heartbeats.NoteSlowDisk(now, k)
}

// note records a message of acceptor k. If it has rejoined, its earlier promise is void.
func (p *Proposer) note(now Time, k int, m *Message, out *Outbox) {
	if p.acceptors.Note(now, k, m, out) {
		p.recovery.ResetPromise(k)
	}
}
