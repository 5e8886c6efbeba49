package paxos

import "slices"

// registration keeps acceptors and proposers informed of this learner. Each gets a Hi until it has
// answered, and another one long before the lease ends. Between these renewals only the leader
// hears how far the learner has delivered, so that it can trim.
type registration struct {
	nodes    [MaxNodes]NodeID // acceptors and proposers
	n        int
	answered [MaxNodes]Incarnation // the incarnation of each node that has answered; 0: none yet
	next     Time                  // when to send the next Hi that wants an answer
	renewal  Time                  // when to send it to all nodes again
	reported Instance              // the delivered watermark of the last report
	bytes    uint64                // delivered since then
	speak    Time                  // when the next report is due even without progress
	led      bool                  // a leader was heard in this step
	ledAt    Time                  // when one was heard last
	idle     bool                  // it announced a pause then
	deaf     bool                  // there is one, and this learner does not hear it
	asked    Time                  // when the last Hi that wants an answer left
	timed    NodeSet               // the nodes that have not answered that one yet
	away     uint8                 // FlagAway while nobody shall wait for this learner
	noticed  bool                  // the leader has answered since away changed
	trips    [MaxAcceptors]Time    // round trip to each acceptor; 0: not measured yet
	trip     Time                  // within which a majority of the measured ones answers
}

func newRegistration(m Members, now Time) registration {
	r := registration{next: now, renewal: now, speak: never, ledAt: now}
	var seen [MaxNodes]bool
	for _, role := range [][]NodeID{m.Acceptors, m.Proposers} {
		for _, id := range role {
			if !seen[id] {
				seen[id] = true
				r.nodes[r.n] = id
				r.n++
			}
		}
	}
	return r
}

// measure updates the round trip to acceptor k when its answer comes. A shorter one counts at once,
// a longer one only in part: it may be due to a loop that was not running. A far answer
// may be to an earlier Hi, so the link's probe timeout is a lower bound.
func (r *registration) measure(k int, now, far Time) {
	trip := max(1, now-r.asked, far) // 0 means not measured
	if old := r.trips[k]; old != 0 && trip > old {
		trip = old + (trip-old)/8
	}
	r.trips[k] = trip
	sorted := r.trips
	slices.Sort(sorted[:])
	unmeasured, _ := slices.BinarySearch(sorted[:], 1)
	r.trip = sorted[(unmeasured+len(sorted))/2]
}

// tickRegistration sends the reports and renewals that are due.
func (l *Learner) tickRegistration(now Time, out *Outbox) {
	r := &l.register
	if r.led {
		r.led, r.ledAt = false, now
	}
	wasDeaf := r.deaf
	r.deaf = !l.hearsLeader(now, deafAfter)
	if l.leader != 0 && (l.owesReport(now) || wasDeaf && !r.deaf) {
		r.reported, r.bytes, r.speak = l.reported(), 0, now+l.cfg.Retry
		l.hi(l.leader, FlagUpdate, out)
		own := l.cfg.ID
		if own != l.leader && l.proposer.of(own) >= 0 && l.next > l.state.low+reportEvery {
			l.hi(own, FlagUpdate, out) // see Proposer.skippable
		}
	}
	if now < r.next {
		return
	}
	all := now >= r.renewal
	if all {
		r.renewal = now + l.cfg.Lease/8
		r.reported, r.bytes, r.speak = l.reported(), 0, now+l.cfg.Retry
	}
	r.asked, r.timed = now, 0
	waiting := false
	for _, id := range r.nodes[:r.n] {
		if all || r.answered[id] == 0 {
			l.hi(id, 0, out)
			r.timed |= SetOf(id)
		}
		waiting = waiting || r.answered[id] == 0
	}
	r.next = r.renewal
	if waiting {
		r.next = min(r.renewal, now+l.cfg.Retry)
	}
}

// owesReport reports whether the leader should hear from this learner now. It should after enough
// progress, and each retry time while something is left to deliver or to report: the leader stops
// waiting for a learner that is silent. So is one that hears no leader: what it waits for may never
// reach it.
func (l *Learner) owesReport(now Time) bool {
	r := &l.register
	ahead := l.reported() - r.reported
	return ahead > min(l.mask>>4, reportEvery) || r.bytes > uint64(l.cfg.ValueBytes)>>4 ||
		(ahead > 0 || l.next < l.high && l.hearsLeader(now, quietAfter)) && now >= r.speak
}

// Leader timeouts without a leader. After deafAfter of them another one would lead and be heard, so
// the learner says that nobody shall wait for it.
const (
	quietAfter = 2
	deafAfter  = 8
)

// hearsLeader reports whether a leader was heard within so many leader timeouts.
func (l *Learner) hearsLeader(now, timeouts Time) bool {
	silence := now - l.register.ledAt
	if l.register.idle {
		silence -= IdlePause(l.cfg.LeaderTimeout)
	}
	return l.cfg.LeaderTimeout == 0 || silence < timeouts*l.cfg.LeaderTimeout ||
		silence < timeouts*l.PathTimeout()
}

// reportEvery is the most instances that a learner delivers between two reports. After an election,
// the new leader must first propose again what was not reported as delivered; a few thousand
// instances of that would take longer than the election.
const reportEvery = 256

// hi sends a Hi with the delivered watermark, as far as it is on disk if this learner is durable.
func (l *Learner) hi(to NodeID, flags uint8, out *Outbox) *Message {
	m := out.send(KindHi, to)
	if l.register.deaf {
		flags |= FlagAway
	}
	if l.catchUp.lagging {
		flags |= FlagTail
	}
	if l.cfg.NoGaps && !l.cfg.TakesAll {
		flags |= FlagLast
	}
	if l.cfg.Plain {
		flags |= FlagPlain
	} else if l.cfg.TakesAll {
		flags |= FlagValues
	}
	m.Flags, m.Instance, m.LeaseMs = flags|l.register.away, l.reported(), uint32(l.cfg.Lease/1e6)
	m.Epoch = l.seats.members.Epoch
	m.Token, m.Sequence = l.claimedLevel().bits(), l.levels.level.bits()
	return m
}

// onHi registers a client's node, which then gets replies. A lagging learner does not answer a
// client on another host, so that it turns to a learner that answers sooner.
func (l *Learner) onHi(now Time, m *Message, out *Outbox) {
	if m.Flags&FlagClient == 0 || l.catchUp.lagging && l.link(m.From).RTT > 0 {
		return
	}
	l.okClient(m.From, l.clients.renew(now, m, out), out)
}

// onOK notes that an acceptor or proposer has registered this learner. Its watermarks show a gap at
// the very end even while nobody leads. An OK to a client is not for the learner.
func (l *Learner) onOK(now Time, m *Message, out *Outbox) {
	if m.Flags&FlagClient != 0 || l.acceptor.of(m.From) < 0 && l.proposer.of(m.From) < 0 {
		return
	}
	if m.Question == 0 {
		l.register.answered[m.From] = m.FromIncarnation
		l.register.noticed = l.register.noticed || m.From == l.leader
	} else {
		l.hi(m.From, 0, out).Question = m.Question
	}
	if k := l.acceptor.of(m.From); k >= 0 && l.register.timed.Has(m.From) {
		l.register.timed &^= SetOf(m.From) // a further OK is a copy, or answers another Hi
		l.register.measure(k, now, farPTO(l.cfg.Links, m.From))
	}
	l.high = max(l.high, m.High)
	l.onLow(m.Low)
}

// Leave ends the registrations before a shutdown. Otherwise trimming would wait for the leases to
// end.
func (l *Learner) Leave(out *Outbox) {
	for _, id := range l.register.nodes[:l.register.n] {
		out.send(KindDelete, id)
	}
}
