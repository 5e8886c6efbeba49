// Package phase1 finds out what a new leader must propose again.
//
// Start sends Prepares, and TakePage merges the promise pages into the window until HasQuorum.
// Promises carry only digests, so after Lead the proposer fetches each reported value (BeginFetch,
// TakeValue) and proposes it, or a no-op for a hole, while the recovery is Active.
package phase1

import (
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// promise tracks which pages of one acceptor's Promise have arrived. The promise counts once they
// cover everything from the Prepare's first instance on.
//
// Pages that arrive out of order are kept. Otherwise a long promise would take many retries, and
// proposers could preempt each other for ever.
type promise struct {
	next  wire.Instance // pages cover everything below
	pages int           // pages received since the last Prepare
	done  bool          // all pages have arrived
	doubt bool          // a page had FlagDoubt

	keeps bool // the acceptor has answered a heartbeat, so it keeps the replicated clock
	early [maxExtraPrepares + 1]pageRange
	n     int // length of early

	high   wire.Instance    // nothing is accepted at or above; valid once done
	leader wire.Ballot      // the last leader that the acceptor has answered
	start  wire.Incarnation // of the acceptor; all pages with FlagDoubt are from this one

	ahead    wire.Instance // where the next Prepare begins
	extra    int           // Prepares that may be in flight besides the first
	activeAt wire.Time     // when next last advanced, or was last requested
}

// pageRange is the range [from, until) of a page; the last page covers everything above too.
type pageRange struct {
	from, until wire.Instance
	last        bool
}

// cover records a page. Adjacent out-of-order pages merge into one range. If early is full, the
// page is dropped and requested again later.
func (r *promise) cover(from, until wire.Instance, last bool) {
	r.pages++
	kept := r.early[:0]
	for _, e := range r.early[:r.n] {
		if e.from > until || e.until < from {
			kept = append(kept, e)
		} else {
			from = min(from, e.from)
			until = max(until, e.until)
			last = last || e.last
		}
	}
	if from <= r.next {
		r.next, r.done = max(r.next, until), r.done || last
	} else if len(kept) < len(r.early) {
		kept = append(kept, pageRange{from, until, last})
	}
	r.n = len(kept)
}

func (r *promise) isDone() bool { return r.done }

// Start sends a Prepare with the window's ballot to every acceptor.
func (rc *Recovery) Start(now wire.Time, out *outbox.Outbox) {
	rc.from = rc.window.Low()
	rc.Reported = rc.window.Low()
	rc.Next = rc.window.Low()
	rc.Fetches = 0
	rc.Furthest.asked = rc.Furthest.Instance
	rc.Restart.Missing, rc.began = 0, now
	rc.slowDisks = false
	for k := range rc.group.Acceptors {
		rc.ResetPromise(k)
		rc.askPromise(now, k, out)
	}
}

// ResetPromise discards the promise of acceptor k.
func (rc *Recovery) ResetPromise(k int) { rc.promises[k] = promise{next: rc.from} }

// askPromise asks an acceptor for its promise from the first missing page on.
func (rc *Recovery) askPromise(now wire.Time, k int, out *outbox.Outbox) {
	r := &rc.promises[k]
	r.ahead = r.next
	r.extra = 0
	r.activeAt = now
	rc.askPages(k, out)
}

// askPages requests promise pages from the first missing one on, until 1 + extra Prepares are in
// flight.
func (rc *Recovery) askPages(k int, out *outbox.Outbox) {
	r, id := &rc.promises[k], rc.group.Acceptors[k]
	span := wire.Instance(wire.Capacity(wire.KindPromise, rc.mtu) / wire.PromiseEntrySize *
		wire.PromisePages)
	outbox.SendMembers(&rc.group.Membership, id, out)
	for r.ahead = max(r.ahead, r.next); r.ahead <=
		r.next+wire.Instance(r.extra)*span; r.ahead += span {
		m := out.Send(wire.KindPrepare, id)
		m.Ballot = rc.window.Ballot()
		m.Instance = r.ahead
		m.Epoch = rc.group.Membership.Epoch
	}
}

// askMore requests further pages when those of one Prepare have arrived. The number of Prepares in
// flight doubles each round trip.
func (rc *Recovery) askMore(now wire.Time, k int, out *outbox.Outbox) {
	r := &rc.promises[k]
	limit := group.FarPTO(rc.group.Links, rc.group.Acceptors[k]) / preparePause
	r.pages, r.extra = 0, min(r.extra+1, int(limit), maxExtraPrepares)
	if r.extra == 0 {
		rc.askPromise(now, k, out)
	} else {
		rc.askPages(k, out)
	}
}

// RetryPrepares asks again for the promise pages that are overdue.
func (rc *Recovery) RetryPrepares(now wire.Time, out *outbox.Outbox) {
	paging := rc.slowDisks || rc.Restart.Missing|rc.Doubt.Missing != 0
	for k, id := range rc.group.Acceptors {
		r := &rc.promises[k]
		partial := !r.done && r.next > rc.from
		paging = paging || partial
		if !r.done && now-r.activeAt >= group.FarPTO(rc.group.Links, id) {
			rc.askPromise(now, k, out)
		}
	}
	if paging {
		rc.keepPromised(out)
	}
}

// keepPromised asks the acceptors whose promise is complete for a page past its end. They count
// that as a heartbeat, and so grant no pre-vote while a slower acceptor is waited for.
func (rc *Recovery) keepPromised(out *outbox.Outbox) {
	for k, id := range rc.group.Acceptors {
		if r := &rc.promises[k]; r.done {
			r.next++
			m := out.Send(wire.KindPrepare, id)
			m.Ballot = rc.window.Ballot()
			m.Instance = r.next
			m.Epoch = rc.group.Membership.Epoch
		}
	}
}

// NoteSlowDisk records that a promise waits for a slow disk. That makes this phase 1 a long one.
func (rc *Recovery) NoteSlowDisk() { rc.slowDisks = true }

// AwaitSlowDisks calls keepPromised at once if disks are slow: rivals are in their pre-votes then,
// and could win before the next retry. Call it when a promise is complete and phase 1 goes on.
func (rc *Recovery) AwaitSlowDisks(out *outbox.Outbox) {
	if rc.slowDisks {
		rc.keepPromised(out)
	}
}

// TakePage merges a page of acceptor k's promise and asks for further pages. It reports whether the
// page extended the promise, completed it, and was well-formed.
func (rc *Recovery) TakePage(now wire.Time, k int, m *wire.Message,
	out *outbox.Outbox) (advanced, complete, valid bool) {
	r, doubts := &rc.promises[k], m.Flags&wire.FlagDoubt != 0
	if r.doubt && (!doubts || r.start != m.FromIncarnation) { // that doubt is no longer current
		rc.ResetPromise(k)
		rc.askPromise(now, k, out)
		return false, false, true
	}
	r.doubt, r.start = doubts, m.FromIncarnation
	if r.done || m.Until < r.next {
		return false, false, true
	}
	rc.window.ReportLow(m.Low)
	if !rc.merge(k, m) {
		return false, false, false
	}
	r.high, r.leader = max(r.high, m.Until), max(r.leader, m.Promised)
	before := r.next
	r.cover(m.Instance, m.Until, m.Flags&wire.FlagLast != 0)
	if r.next > before {
		r.activeAt = now
	}
	if !r.done && r.pages >= wire.PromisePages {
		rc.askMore(now, k, out)
	}
	return r.next > before, r.done, true
}

// merge records the entries of a page in the window. It validates all of them first, and reports
// false without using any if one is invalid.
func (rc *Recovery) merge(k int, m *wire.Message) bool {
	for list := m.Data; len(list) > 0; list = list[wire.PromiseEntrySize:] {
		e := wire.PromiseEntryAt(list)
		if e.Instance < m.Instance || e.Instance >= m.Until || e.Ballot == 0 ||
			e.Ballot >= rc.window.Ballot() {
			return false
		}
		if e.Instance >= rc.window.Low()+rc.window.Size() {
			return false // the acceptor has a larger window than this proposer
		}
	}
	for list := m.Data; len(list) > 0; list = list[wire.PromiseEntrySize:] {
		e := wire.PromiseEntryAt(list)
		if e.Instance < rc.window.Low() {
			continue
		}
		rc.window.Report(k, e)
		rc.Reported = max(rc.Reported, e.Instance+1)
	}
	return true
}

// A far acceptor has one more Prepare in flight for each preparePause of its round trip, up to
// maxExtraPrepares. No congestion window limits promises, so this keeps them under 20 Mbit/s.
const (
	preparePause     = wire.Time(8e6)
	maxExtraPrepares = 31
)

// Promised returns how many acceptors of a membership have sent a complete promise.
func (rc *Recovery) Promised(joinEpochs *[wire.MaxAcceptors]wire.Epoch) int {
	return rc.count(joinEpochs, (*promise).isDone)
}

func (rc *Recovery) count(joinEpochs *[wire.MaxAcceptors]wire.Epoch,
	is func(*promise) bool) (n int) {
	for k := range rc.acceptors.Of {
		if v := &rc.acceptors.Of[k]; v.JoinEpoch == joinEpochs[k] && v.JoinEpoch != 0 &&
			is(&rc.promises[k]) {
			n++
		}
	}
	return n
}

// quorate reports whether a predicate is true for a quorum of each membership in force at or above
// the low watermark (M5), unless the old one is retired (M9).
func (rc *Recovery) quorate(is func(*promise) bool) bool {
	g := rc.group
	return rc.count(&g.Current, is) >= g.QuorumNow &&
		(!g.NeedsOld(rc.window.Low()) || rc.count(&g.Before, is) >= g.QuorumBefore)
}

// HasQuorum reports whether the complete promises make a quorum.
func (rc *Recovery) HasQuorum() bool { return rc.quorate((*promise).isDone) }

// AckClock records that acceptor k keeps this leader's clock, and reports whether a quorum does.
func (rc *Recovery) AckClock(k int) bool {
	rc.promises[k].keeps = true
	return rc.quorate(func(r *promise) bool { return r.keeps })
}

// ResetClockAcks forgets which acceptors keep the clock.
func (rc *Recovery) ResetClockAcks() {
	for k := range rc.promises {
		rc.promises[k].keeps = false
	}
}
