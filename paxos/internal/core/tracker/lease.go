package tracker

import (
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// Leases holds the registrations of learners (at acceptors and proposers) or of clients (at
// learners). A lease belongs to one incarnation of a node, and expires unless it is renewed.
type Leases struct {
	Of   [wire.MaxNodes]Lease
	list [wire.MaxNodes]wire.NodeID // the live ones, in the order of registration
	n    int                        // length of list
	Next wire.Time                  // earliest possible expiry

	changes uint64 // counts the changes of list
}

// Lease is the registration of one node.
type Lease struct {
	Live        bool
	Incarnation wire.Incarnation // registered; if not live, the one that sent Delete
	challenge   uint32           // sent to another incarnation; 0: none
	until       wire.Time
	heard       wire.Time     // when the last lease request arrived
	extended    wire.Time     // total extension since then: see Extend
	postponed   bool          // its end was postponed since then: see Postpone
	Delivered   wire.Instance // the highest delivered watermark reported
	Lagging     bool          // the learner is catching up, and wants neither Accepts nor votes
	brief       bool          // a client is trying or leaving this learner: emit no events

	// Eviction: see learners.go.
	Evicted  bool      // the low watermark does not wait for it, except until returnBy
	returnBy wire.Time // deadline for catching up; 0: none
	nextWait wire.Time // when the low watermark may wait for it again
}

// counts reports whether the low watermark waits for this learner.
func (e *Lease) counts() bool { return !e.Evicted || e.returnBy != 0 }

// maxLeaseMs is the longest lease.
const maxLeaseMs = 600_000

func NewLeases() Leases { return Leases{Next: wire.Never} }

// Renew handles a lease request (Hi). While one incarnation of a node is registered, a request of
// another may be a delayed message from an earlier run. Renew then returns a challenge, which only
// the live incarnation can answer. Otherwise it returns 0.
func (l *Leases) Renew(now wire.Time, m *wire.Message, out *outbox.Outbox) (challenge uint32) {
	if m.From == 0 || m.From >= wire.MaxNodes {
		return 0
	}
	e := &l.Of[m.From]
	same := e.Incarnation == m.FromIncarnation
	answered := m.Question != 0 && m.Question == e.challenge
	switch {
	case !e.Live && same:
		return 0 // a Delete overtook it
	case e.Live && !same && e.Incarnation != 0 && !answered:
		if e.challenge == 0 {
			e.challenge = uint32(uint64(now)*0x9e3779b97f4a7c15>>32) | 1
		}
		return e.challenge
	}
	until := now + wire.Time(min(m.LeaseMs, maxLeaseMs))*1e6
	if answered {
		e.challenge = 0
	}
	delivered := m.Instance
	if e.Live && same {
		delivered = max(delivered, e.Delivered) // a newer renewal may have overtaken this one
	} else {
		e.Evicted = false
		e.returnBy = 0
		e.nextWait = 0
	}
	brief := m.Flags&(wire.FlagClient|wire.FlagLast) == wire.FlagClient|wire.FlagLast
	if !brief && (!e.Live || !same || e.brief) {
		outbox.Emit(out, outbox.Event{Kind: outbox.EventRegistered, Node: m.From})
	}
	if !e.Live {
		l.enlist(m.From)
	}
	e.Live = true
	e.Incarnation = m.FromIncarnation
	e.Delivered = delivered
	e.until = until
	e.heard = now
	e.extended = 0
	e.postponed = false
	e.Lagging, e.brief = m.Flags&wire.FlagTail != 0, brief
	l.Next = min(l.Next, until)
	return 0
}

func (l *Leases) enlist(id wire.NodeID) {
	l.list[l.n] = id
	l.n++
	l.changes++
}

// Live returns the registered nodes, in the order of registration.
func (l *Leases) Live() []wire.NodeID { return l.list[:l.n] }

// Grant gives a learner a lease without a request, if it has none. A new leader does so for all
// learners, since it knows neither their progress nor which were evicted.
func (l *Leases) Grant(id wire.NodeID, now, until wire.Time) {
	e := &l.Of[id]
	if !e.Live {
		l.enlist(id)
		*e = Lease{Live: true, until: until}
		l.Next = min(l.Next, until)
	}
	e.heard = now
	e.Evicted = false
	e.returnBy = 0
	e.nextWait = 0
}

// Remove handles a Delete. It ignores one from another incarnation.
func (l *Leases) Remove(id wire.NodeID, incarnation wire.Incarnation) {
	if id < wire.MaxNodes && l.Of[id].Live && l.Of[id].Incarnation == incarnation {
		l.drop(id)
		l.Of[id].Incarnation = incarnation
	}
}

// Retain ends the leases of all other nodes.
func (l *Leases) Retain(nodes wire.NodeSet) {
	for i := l.n - 1; i >= 0; i-- {
		if id := l.list[i]; !nodes.Has(id) {
			l.drop(id)
		}
	}
}

func (l *Leases) drop(id wire.NodeID) {
	l.Of[id] = Lease{}
	for i, e := range l.list[:l.n] {
		if e == id {
			copy(l.list[i:], l.list[i+1:l.n])
			l.n--
			l.changes++
			return
		}
	}
}

// Extend prolongs the leases by the time for which this loop was stalled, since renewals may be
// waiting in the port. It at most doubles a lease between two renewals, in case the loop keeps
// stalling.
func (l *Leases) Extend(gap wire.Time) {
	for _, id := range l.list[:l.n] {
		if e := &l.Of[id]; e.extended < e.until-e.heard {
			e.until += gap
			e.heard += gap
			e.extended += gap
		}
	}
}

// Postpone lets the leases that have ended last until a later time, once between two renewals. A
// loop cannot tell whether it was stalled during a planned pause, with renewals in its port.
func (l *Leases) Postpone(now, until wire.Time) {
	for _, id := range l.list[:l.n] {
		if e := &l.Of[id]; now >= e.until && !e.postponed {
			e.postponed = true
			e.until = until
		}
	}
}

// Expire drops the leases that have ended.
func (l *Leases) Expire(now wire.Time, out *outbox.Outbox) {
	if now >= l.Next { // inlined into every step
		l.expire(now, out)
	}
}

func (l *Leases) expire(now wire.Time, out *outbox.Outbox) {
	l.Next = wire.Never
	for i := l.n - 1; i >= 0; i-- {
		id := l.list[i]
		if e := &l.Of[id]; now >= e.until {
			// a later lease request registers it again: the learner may only have been cut off
			if !e.brief {
				outbox.Emit(out, outbox.Event{Kind: outbox.EventLeaseExpired, Node: id})
			}
			l.drop(id)
		} else {
			l.Next = min(l.Next, e.until)
		}
	}
}

// counting returns the learners that count for the low watermark and have delivered everything
// below an instance.
func (l *Leases) counting(below wire.Instance) (s wire.NodeSet) {
	for _, id := range l.list[:l.n] {
		if e := &l.Of[id]; e.counts() && e.Delivered >= below {
			s |= wire.SetOf(id)
		}
	}
	return s
}

// slowest returns the slowest learner that trimming waits for (0: none), and its watermark.
func (l *Leases) slowest() (slowest wire.NodeID, minimum wire.Instance) {
	for _, id := range l.list[:l.n] {
		if e := &l.Of[id]; e.counts() && (slowest == 0 || e.Delivered < minimum) {
			slowest, minimum = id, e.Delivered
		}
	}
	return slowest, minimum
}

// Low returns the lowest watermark of the learners that trimming waits for; ok is false if none.
func (l *Leases) Low() (low wire.Instance, ok bool) {
	slowest, low := l.slowest()
	return low, slowest != 0
}
