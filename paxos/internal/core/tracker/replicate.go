package tracker

import (
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/window"
	"wirepaxos/paxos/internal/core/wire"
)

// OutboxFits reports whether all fragments of a value fit the outbox. Only some would be useless.
func (f *Followers) OutboxFits(length int, out *outbox.Outbox) bool {
	n := f.window.Frames(length)
	return n == 1 || len(out.Now)+n*len(f.Dests) <= cap(out.Now)-cap(out.Now)/8
}

// Replicate sends a new proposal to all followers that are not paused, and charges the budget.
func (f *Followers) Replicate(s *window.Slot, out *outbox.Outbox) {
	f.Budget -= s.Len() + wire.AcceptHeaderSize
	f.frameBytes += (min(s.Len(), f.window.MaxBatch()) - f.frameBytes) / 8
	f.updateDests()
	s.Fragmented = !f.sendAccept(f.Dests, s, out)
}

// sendAccept sends the value of a slot to some nodes, and reports whether it took one message.
func (f *Followers) sendAccept(to []wire.NodeID, s *window.Slot, out *outbox.Outbox) (whole bool) {
	value := f.window.Value(s)
	if len(value) > f.window.MaxBatch() {
		if limit := f.BatchLimit(); len(value) > limit {
			f.sendFragments(to, s, wire.FragmentCount(len(value), limit), out)
			return false
		}
	}
	for _, id := range to {
		m := out.Send(wire.KindAccept, id)
		m.Ballot = f.window.Ballot()
		m.Instance = s.Instance()
		m.Low = f.window.Low()
		m.Epoch = f.group.Membership.Epoch
		m.Total, m.Data = uint32(len(value)), value
	}
	return true
}

// sendFragments sends a value in n fragments. Each fragment goes to all nodes in a row, so that one
// frame may carry it to several.
func (f *Followers) sendFragments(to []wire.NodeID, s *window.Slot, n int, out *outbox.Outbox) {
	value := f.window.Value(s)
	size, first := wire.FragmentSize(len(value), n), s.FirstFragment(n, *f.retries)
	for i := range n {
		at := (first + i) % n * size
		for _, id := range to {
			m := out.Send(wire.KindAccept, id)
			m.Ballot = f.window.Ballot()
			m.Instance = s.Instance()
			m.Low = f.window.Low()
			m.Epoch = f.group.Membership.Epoch
			m.Offset, m.Total = uint32(at), uint32(len(value))
			m.Data = value[at:min(at+size, len(value))]
		}
	}
}

// updateDests rebuilds Dests if it is out of date.
func (f *Followers) updateDests() {
	if len(f.Dests) == 0 || f.destsAt != f.learners.Leases.changes {
		f.buildDests()
	}
}

func (f *Followers) buildDests() {
	f.Dests = f.Dests[:0]
	for k, id := range f.group.Acceptors {
		if f.group.Votes(k) && !f.paused.Has(id) {
			f.Dests = append(f.Dests, id)
		}
	}
	f.learning = len(f.Dests)
	for _, id := range f.learners.Leases.Live() {
		k := f.group.Acceptor.Of(id)
		if (k < 0 || !f.group.Votes(k)) && !f.paused.Has(id) {
			f.Dests = append(f.Dests, id)
		}
	}
	f.destsAt = f.learners.Leases.changes
}

// MembersChanged invalidates the list of destinations.
func (f *Followers) MembersChanged() { f.Dests = f.Dests[:0] }

// Loss detection before the retransmission timeout:
//
//   - Accepts are seldom reordered. An acceptor that voted for a later instance but not for an
//     earlier one has probably lost that one, and gets it again after a little more than a round
//     trip (RFC 8985, section 6.2).
//   - Nothing follows the last Accepts. So the first unchosen instance is sent again after a few
//     round trips as a tail loss probe, with exponential backoff.
//
// Once the backoff reaches the retry time, the proposer's timeout retransmits everything. Only that
// timeout applies to fragmented values, before the first RTT sample, and on links that retransmit.
//
// Neither timer repeats an Accept to a node whose link has lost nothing: see isSlow.

const rttsPerProbe = 2

// losses is the state of loss detection.
type losses struct {
	Due    wire.Time // when to look next
	moved  wire.Time // when an instance was chosen last, or a probe was sent
	probes uint      // sent since an instance was chosen
}

// ResetProbes restarts the tail loss probe timer when an instance is chosen.
func (f *Followers) ResetProbes(now wire.Time) {
	f.Losses.moved, f.Losses.probes = now, 0
}

// RetransmitLost sends Accepts again that acceptors seem to have lost.
func (f *Followers) RetransmitLost(now wire.Time, out *outbox.Outbox) {
	l, w := &f.Losses, f.window
	l.Due = wire.Never
	if w.Chosen() == w.Next() || w.Pacer.RTT() == 0 || f.Reliable || w.AcceptorFull() {
		return
	}
	s := w.Proposed(w.Chosen())
	if s == nil || s.Fragmented {
		return
	}
	if f.acceptors.Overtaken(s) {
		rtt := max(w.Pacer.RTT(), group.LeastProbe/rttsPerProbe)
		l.Due = s.Sent() + rtt + rtt/4
		if now < l.Due {
			return
		}
		n := 0
		for i := w.Chosen(); i < w.Next() && n < w.Pacer.Flight() &&
			len(out.Now) < cap(out.Now)/2; i++ {
			if s := w.Proposed(i); s != nil && !s.Fragmented && f.acceptors.Overtaken(s) {
				f.Retransmit(now, s, out)
				n++
			}
		}
		if !f.Covered() {
			w.Pacer.Cut(now, rtt)
		}
		if s.Sent() != now {
			l.Due = now + rtt // its link has a backlog
		}
		return
	}
	wait := max(rttsPerProbe*w.Pacer.RTT(), group.LeastProbe) << l.probes
	if wait >= f.group.Retry {
		return
	}
	l.Due = max(s.Sent(), l.moved) + wait
	if now >= l.Due {
		f.Retransmit(now, s, out)
		l.probes++
		l.moved, l.Due = now, now+2*wait
	}
}

// Overtaken reports whether an acceptor has not voted for s but for a later Accept.
func (a *Acceptors) Overtaken(s *window.Slot) bool {
	for k := range a.Of {
		if !s.Voted(k) && a.Of[k].LastVote.Overtook(s) {
			return true
		}
	}
	return false
}

// Retransmit sends the Accept of an instance again, to the acceptors that have not voted and to the
// learners that may have lost it. It reports false, and sends nothing, if none of those acceptors
// may get it yet.
func (f *Followers) Retransmit(now wire.Time, s *window.Slot, out *outbox.Outbox) bool {
	to := make([]wire.NodeID, 0, wire.MaxNodes)
	for k, id := range f.group.Acceptors {
		if !s.Voted(k) && f.group.Votes(k) && f.mayRetransmit(now, id, s) && !f.isSlow(now, k, s) {
			to = append(to, id)
			if f.isOverdue(now, s) { // it has probably dropped the Accepts after this one too
				f.acceptors.NoteRefusal(now, k)
			}
		}
	}
	acceptors := len(to)
	if acceptors == 0 {
		return false
	}
	f.updateDests()
	for _, id := range f.Dests[f.learning:] {
		if f.mayRetransmit(now, id, s) && !f.group.Intact(id, now, s.ProposedAt()) {
			to = append(to, id)
		}
	}
	s.SendAgain(now)
	*f.retries++
	for k := range acceptors {
		f.sendAccept(to[k:k+1], s, out)
	}
	f.sendAccept(to[acceptors:], s, out)
	return true
}

// mayRetransmit reports whether a node may get the Accept of a slot again. The first copy may still
// be in the link's queue, or the link may be retransmitting it.
func (f *Followers) mayRetransmit(now wire.Time, id wire.NodeID, s *window.Slot) bool {
	l := f.group.Link(id)
	return !f.paused.Has(id) && l.Queued <= l.Window &&
		(!l.Repeats || now-s.ProposedAt() >= l.Timeout())
}

// isSlow reports whether the missing vote of acceptor k is probably just late: the link has lost
// nothing, and the acceptor has neither refused an Accept nor voted for a later one. An Accept can
// still be dropped behind the link, so that holds only for a leader timeout beyond the retry time.
func (f *Followers) isSlow(now wire.Time, k int, s *window.Slot) bool {
	g, a := f.group, &f.acceptors.Of[k]
	return g.Intact(g.Acceptors[k], now, s.ProposedAt()) && a.refusedAt < s.ProposedAt() &&
		!a.LastVote.Overtook(s) && !f.isOverdue(now, s)
}

// isOverdue reports whether the votes for s have taken longer than slow ones may.
func (f *Followers) isOverdue(now wire.Time, s *window.Slot) bool {
	return f.window.Waited(now, s) >= f.group.LeaderTimeout+f.group.Retry
}

// Covered reports whether the links' windows are the congestion control of all Accepts.
func (f *Followers) Covered() bool {
	for k, id := range f.group.Acceptors {
		l := f.group.Link(id)
		if f.group.Votes(k) && id != f.group.ID && !l.Tracked && !l.Silent {
			return false
		}
	}
	return true
}
