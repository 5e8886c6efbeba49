package paxos

// leases is the registrations of learners (with acceptors and proposers) and of clients (with
// learners). A registration is of one incarnation of a node, and ends unless it is renewed.
type leases struct {
	of   [MaxNodes]lease
	list [MaxNodes]NodeID // the live ones, in the order of registration
	n    int              // of list
	next Time             // when the first of them may end

	changes uint64 // of list
}

type lease struct {
	live        bool
	incarnation Incarnation // registered; if not live, the one that sent Delete
	question    uint32      // to another incarnation; 0: none was asked
	until       Time
	heard       Time     // when the last Hi arrived
	extended    Time     // by how much the lease was extended since then: see away
	delivered   Instance // the highest delivered watermark reported
	lagging     bool     // the learner is catching up, and wants neither Accepts nor votes
	brief       bool     // a client tries this learner or leaves it: that is no event

	// See slow.go.
	letGo    bool // the low watermark does not wait for it, except until returnBy
	returnBy Time // 0: it takes no state
	again    Time // when the low watermark may wait for it again
}

// counts reports whether the low watermark waits for this learner.
func (e *lease) counts() bool { return !e.letGo || e.returnBy != 0 }

// maxLeaseMs is the longest lease.
const maxLeaseMs = 600_000

const never Time = 1<<63 - 1

func newLeases() leases { return leases{next: never} }

// renew takes a Hi. While one incarnation of a node is registered, the Hi of another may be a late
// copy from an earlier run. So renew returns a question, which only the living incarnation can
// answer; 0: the Hi is settled.
func (l *leases) renew(now Time, m *Message, out *Outbox) (question uint32) {
	if m.From == 0 || m.From >= MaxNodes {
		return 0
	}
	e := &l.of[m.From]
	same := e.incarnation == m.FromIncarnation
	answered := m.Question != 0 && m.Question == e.question
	switch {
	case !e.live && same:
		return 0 // a Delete overtook it
	case e.live && !same && e.incarnation != 0 && !answered:
		if e.question == 0 {
			e.question = uint32(uint64(now)*0x9e3779b97f4a7c15>>32) | 1
		}
		return e.question
	}
	until := now + Time(min(m.LeaseMs, maxLeaseMs))*1e6
	if answered {
		e.question = 0
	}
	delivered := m.Instance
	if e.live && same {
		delivered = max(delivered, e.delivered) // a newer Hi may have overtaken this one
	} else {
		e.letGo, e.returnBy, e.again = false, 0, 0
	}
	brief := m.Flags&(FlagClient|FlagLast) == FlagClient|FlagLast
	if !brief && (!e.live || !same || e.brief) {
		out.event(Event{Kind: EventRegistered, Node: m.From})
	}
	if !e.live {
		l.enlist(m.From)
	}
	e.live, e.incarnation, e.delivered, e.until, e.heard, e.extended = true, m.FromIncarnation,
		delivered, until, now, 0
	e.lagging, e.brief = m.Flags&FlagTail != 0, brief
	l.next = min(l.next, until)
	return 0
}

func (l *leases) enlist(id NodeID) {
	l.list[l.n] = id
	l.n++
	l.changes++
}

// grant gives a learner a lease without a Hi, if it has none. A new leader does so for all
// learners, as it does not know yet how far each one is, nor who was let go.
func (l *leases) grant(id NodeID, now, until Time) {
	e := &l.of[id]
	if !e.live {
		l.enlist(id)
		*e = lease{live: true, until: until}
		l.next = min(l.next, until)
	}
	e.heard, e.letGo, e.returnBy, e.again = now, false, 0, 0
}

// remove takes a Delete. It ignores one of an earlier incarnation.
func (l *leases) remove(id NodeID, incarnation Incarnation) {
	if id < MaxNodes && l.of[id].live && l.of[id].incarnation == incarnation {
		l.drop(id)
		l.of[id].incarnation = incarnation
	}
}

func (l *leases) drop(id NodeID) {
	l.of[id] = lease{}
	for i, e := range l.list[:l.n] {
		if e == id {
			copy(l.list[i:], l.list[i+1:l.n])
			l.n--
			l.changes++
			return
		}
	}
}

// away extends the leases by the time for which this loop did not run: renewals may wait in the
// port. It at most doubles a lease between two renewals, as the loop may never run often enough.
func (l *leases) away(gap Time) {
	for _, id := range l.list[:l.n] {
		if e := &l.of[id]; e.extended < e.until-e.heard {
			e.until, e.heard, e.extended = e.until+gap, e.heard+gap, e.extended+gap
		}
	}
}

// expire drops the leases that have ended.
func (l *leases) expire(now Time, out *Outbox) {
	if now < l.next {
		return
	}
	l.next = never
	for i := l.n - 1; i >= 0; i-- {
		id := l.list[i]
		if e := &l.of[id]; now >= e.until {
			// a later Hi registers it again: the learner may only have been cut off
			if !e.brief {
				out.event(Event{Kind: EventLeaseExpired, Node: id})
			}
			l.drop(id)
		} else {
			l.next = min(l.next, e.until)
		}
	}
}

// counting returns the learners that count for the low watermark and have delivered everything
// below an instance.
func (l *leases) counting(below Instance) (s NodeSet) {
	for _, id := range l.list[:l.n] {
		if e := &l.of[id]; e.counts() && e.delivered >= below {
			s |= SetOf(id)
		}
	}
	return s
}

// slowest returns the slowest learner that counts, and its delivered watermark; node 0: none does.
func (l *leases) slowest() (slowest NodeID, least Instance) {
	for _, id := range l.list[:l.n] {
		if e := &l.of[id]; e.counts() && (slowest == 0 || e.delivered < least) {
			slowest, least = id, e.delivered
		}
	}
	return slowest, least
}

// low returns the least delivered watermark of the learners that count; ok: there is one.
func (l *leases) low() (low Instance, ok bool) {
	slowest, low := l.slowest()
	return low, slowest != 0
}
