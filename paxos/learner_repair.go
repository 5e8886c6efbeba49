package paxos

import (
	"wirepaxos/paxos/internal/group"
	"wirepaxos/paxos/internal/link"
	"wirepaxos/paxos/internal/wire"
)

// repair fetches lost instances from the acceptors. A round starts after a time without progress.
// It asks for further ranges as fast as answers arrive, until everything known at its start is
// delivered.
type repair struct {
	active   bool
	caughtUp bool     // nothing was missing at the last Tick
	since    Time     // time of the last progress, or of the round's start
	next     Instance // the delivered watermark at that time
	asked    Instance // everything below was asked for
	end      Instance // end of this round
	source   int      // the acceptor that is asked for values; the others send only votes
	failures int      // consecutive rounds without progress, except those counted in quick
	quick    int      // rounds without progress that timed out sooner than cfg.Repair
	ahead    Instance // how far past the delivered watermark to ask; grows with answers
	weight   int      // frames of a value, averaged, in units of 1/weightUnit
	links    Time     // linkWait, as of the last Tick

	newest     Instance // highest instance for which an Accept arrived
	fragmented Instance // above every instance whose value arrived in fragments
}

const (
	repairRange       = repeatStored    // instances asked for at once
	repairAhead       = 4 * repairRange // maximum of ahead, in instances and in frames
	repairMinAhead    = 8               // minimum of ahead
	repairMaxFailures = 8               // failed rounds before the gap is reported to the leader
	repairMaxBackoff  = 5               // how often the wait doubles, at most

	rttsPerRepair = 4
	weightUnit    = 16
)

// noteFrames adds the frame count of a repaired value to the average.
func (r *repair) noteFrames(frames int) { r.weight += (frames*weightUnit - r.weight) / 8 }

// reach returns how far past the delivered watermark to ask, so that at most about repairAhead
// frames are in flight. An acceptor with a paced link limits that itself.
func (r *repair) reach(paced bool) Instance {
	if r.weight <= weightUnit || paced {
		return r.ahead
	}
	return min(r.ahead, max(1, Instance(repairAhead*weightUnit/r.weight)))
}

// deadline returns when tickRepair is due. A learner repairs nothing while it needs a snapshot, or
// under backpressure, which has its own timer.
func (r *repair) deadline(l *Learner) Time {
	if l.next >= l.high || l.Behind() || l.journal.deliverAt != wire.Never {
		return wire.Never
	}
	return r.since + r.wait(l)
}

// wait returns the time without progress after which a round starts: a few round trips, with
// exponential backoff to spare an overloaded cluster. Fragmented values get the configured time,
// because they take longer and early requests fill the queues on the path. On long or congested
// links it is at least linkWait.
func (r *repair) wait(l *Learner) Time {
	if r.links > 0 {
		return max(r.links, l.cfg.Repair<<min(r.failures, repairMaxBackoff))
	}
	rtt := l.register.rtt
	quick := rtt > 0 && r.failures == 0 && l.repair.fragmented <= l.next
	if quick && r.quick == 0 && l.overtaken() {
		return min(rtt/4, l.cfg.Repair)
	}
	if quick {
		if wait := max(rttsPerRepair*rtt, LeastProbe)<<r.quick + l.heldUp(); wait < l.cfg.Repair {
			return wait
		}
	}
	return l.cfg.Repair << min(r.failures, repairMaxBackoff)
}

func (l *Learner) link(id NodeID) *link.State { return l.cfg.Links.Of(uint16(id)) }

// linkWait returns how long a value or its votes may be queued or in retransmission on the links to
// the leader, a quorum and the repair source. It is 0 unless those are long or congested.
func (l *Learner) linkWait() Time {
	acceptors := l.cfg.Members.Acceptors
	var byDelay group.Ranking
	for _, id := range acceptors {
		byDelay.Add(id, lateBy(l.link(id)))
	}
	wait := max(lateBy(l.link(l.leader)), lateBy(l.link(byDelay.Nth(l.voters.QuorumNow))))
	if l.repair.active {
		wait = max(wait, lateBy(l.link(acceptors[l.repair.source])))
	}
	return wait
}

func lateBy(l *link.State) Time {
	if !l.PeerRepeats && l.FarPTO() == 0 {
		return 0
	}
	return max(3*l.PTO, l.Timeout())
}

// paced reports whether repair asks far ahead, and leaves the rate to the acceptor's link.
func (l *Learner) paced() bool {
	return (l.repair.links > 0 || l.catchUp.on) &&
		l.link(l.cfg.Members.Acceptors[l.repair.source]).Window > 0
}

// nextSource chooses the acceptor to fetch values from. A failed round is costly on long links, so
// the first rounds skip silent acceptors and the local one, which missed the same Accepts. The very
// first round also avoids the leader's link.
func (l *Learner) nextSource() {
	r, acceptors := &l.repair, l.cfg.Members.Acceptors
	selective := (r.links > 0 || l.catchUp.on) && r.failures < len(acceptors)
	best, lowest := 0, 3
	for n := range acceptors {
		k, cost := (r.source+1+n)%len(acceptors), 0
		id := acceptors[k]
		switch {
		case !selective:
		case id == l.cfg.ID || l.link(id).Silent || !l.voters.Votes(k):
			cost = 2
		case id == l.leader && r.failures == 0:
			cost = 1
		}
		if cost < lowest {
			best, lowest = k, cost
		}
	}
	r.source = best
}

// repairEnd returns the instance at which a repair round stops. Accepts after the newest one
// received may only be queued, not lost.
func (l *Learner) repairEnd() Instance {
	switch {
	case l.catchUp.on && l.catchUp.chosen > l.next:
		return l.catchUp.chosen
	case l.repair.links > 0 && l.repair.newest > l.next:
		return min(l.repair.newest, l.high)
	}
	return l.high
}

// heldUp returns how late the next instance may be without any loss: a leader coalesces Accepts
// that are not urgent, and durable acceptors vote after a sync.
func (l *Learner) heldUp() Time {
	s := &l.slots[l.next&l.mask]
	known := s.instance == l.next
	switch {
	case l.cfg.Members.Durable && (!known || s.chosen == 0):
		return l.cfg.Repair
	case l.repair.newest <= l.next && (!known || s.ballot == 0):
		return l.cfg.Patience
	}
	return 0
}

// overtaken reports whether a later instance has the votes or the value that the next one still
// lacks. Frames from one node are seldom reordered, so that indicates loss.
func (l *Learner) overtaken() bool {
	s := &l.slots[l.next&l.mask]
	return l.ready(l.next+1) || l.repair.newest > l.next && s.instance == l.next && s.chosen != 0 &&
		s.ballot != s.chosen
}

// tickRepair begins, continues or ends repair.
func (l *Learner) tickRepair(now Time, out *Outbox) {
	r := &l.repair
	if l.next >= l.high {
		r.active, r.caughtUp, r.next, r.failures, r.quick = false, true, l.next, 0, 0
		return
	}
	r.links = l.linkWait()
	// A missing instance may still be in flight. A ready one only waits for backpressure to end.
	if r.caughtUp || l.next != r.next || l.ready(l.next) {
		r.caughtUp, r.since, r.next, r.failures, r.quick = false, now, l.next, 0, 0
		if !r.active {
			return
		}
		limit := Instance(repairAhead)
		if l.paced() {
			limit = repeatScannedAll
		}
		r.ahead = min(2*r.ahead, limit)
	} else if wait := r.wait(l); now-r.since >= wait {
		// No progress: start a new round with the next acceptor.
		hears := l.register.ledAt > r.since
		r.active, r.since, r.asked, r.end, r.ahead =
			true, now, l.next, l.repairEnd(), repairMinAhead
		l.nextSource()
		if wait < l.cfg.Repair {
			r.quick++
		} else {
			r.failures++
		}
		if wait >= l.cfg.Repair && r.failures >= repairMaxFailures && hears {
			// An acceptor whose vote chose the instance may be gone. The leader has to propose it
			// again, so that a quorum of the others votes. Each further try tells it again: the
			// message may be lost, or come before the leader knows that the instance is chosen.
			l.hi(l.leader, FlagUpdate|FlagGap, out)
		}
	}
	if !r.active {
		return
	}
	if l.next >= r.end && l.catchUp.on {
		r.end = l.catchUp.chosen // the next round
	}
	if l.next >= r.end {
		r.active = false
		return
	}
	l.ask(out)
}

// ask asks for the missing instances within reach that it has not asked for yet.
func (l *Learner) ask(out *Outbox) {
	r := &l.repair
	r.asked = max(r.asked, l.next)
	paced, maximum := l.paced(), Instance(repairRange)
	limit := min(l.next+r.reach(paced), r.end, l.next+l.mask+1)
	if paced {
		maximum = repeatScanned
		if limit < r.end && r.asked-l.next > (limit-l.next)/4*3 {
			return // each retransmission request costs answers from all acceptors
		}
	}
	for r.asked < limit {
		from := r.asked
		for from < limit && l.ready(from) {
			from++
		}
		until := from
		for until < limit && until-from < maximum && !l.ready(until) {
			until++
		}
		r.asked = until
		if from == until {
			return
		}
		l.Counters.Repeats++
		for k, id := range l.cfg.Members.Acceptors {
			m := out.Send(KindRepeat, id)
			m.Instance, m.Until = from, until
			if k == r.source {
				m.Flags = FlagValues
			}
		}
	}
}

// catchUp is the state of a learner that the leader may have stopped sending Accepts to. It fetches
// values in repair rounds, and heartbeats take the place of votes. PROTOCOL.md, "Followers".
type catchUp struct {
	on      bool     // the last heartbeat had FlagTail
	ballot  Ballot   // of that heartbeat
	chosen  Instance // slots below are marked as chosen by ballot
	vouched Instance // the highest High of any heartbeat with FlagTail, of any ballot
	lagging bool     // as reported to acceptors and proposers
	mark    Instance // it is lagging unless it has delivered this much by checkAt
	checkAt Time
}

// logEnd returns how far the log reaches at a heartbeat. A new leader that has skipped instances
// vouches for none of them, but they stay chosen.
func (c *catchUp) logEnd(m *Message) Instance { return max(m.High, c.vouched) }

// catchUpBy handles a heartbeat of the leader. With FlagTail, all instances in [Low, High) are
// chosen at its ballot.
func (l *Learner) catchUpBy(now Time, m *Message) {
	c := &l.catchUp
	c.on = m.Flags&FlagTail != 0
	if c.ballot != m.Ballot {
		c.ballot, c.chosen = m.Ballot, 0
	}
	if c.on {
		c.vouched = max(c.vouched, m.High)
		c.chosen = max(c.chosen, m.Low, l.next)
		for ; c.chosen < min(m.High, l.next+l.mask+1); c.chosen++ {
			s := l.slot(c.chosen)
			if !l.ready(c.chosen) && s.chosen < m.Ballot {
				s.chosen = m.Ballot
			}
		}
	}
	// A stall briefly inflates the RTT, so move the deadline earlier when the estimate drops.
	next := now + l.cfg.Retry + 2*l.linkWait()
	c.checkAt = min(c.checkAt, next)
	if now < c.checkAt {
		return
	}
	// Compare with the previous check: under steady load repair always trails by a few RTTs.
	lagging := l.link(m.From).Window > 0 && (l.Behind() || c.on && l.next < c.mark)
	c.mark, c.checkAt = c.logEnd(m), next
	if lagging != c.lagging {
		c.lagging, l.register.renewal, l.register.next = lagging, 0, 0
	}
}
