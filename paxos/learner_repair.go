package paxos

import "wirepaxos/paxos/internal/link"

// repair asks acceptors for instances that the network lost. It begins after a time without
// progress. From then on it asks for further ranges as fast as answers come, until everything known
// at its beginning is delivered.
type repair struct {
	active bool
	level  bool     // nothing was missing at the last look
	since  Time     // of the last progress, or of the last beginning
	next   Instance // the delivered watermark at that time
	asked  Instance // everything below was asked for
	end    Instance // of what is repaired
	turn   int      // the acceptor that is asked for values; the others are asked for votes alone
	vain   int      // beginnings in a row without progress, after the quick ones
	quick  int      // beginnings in a row without progress that came sooner than Repair
	ahead  Instance // how far past the delivered watermark to ask: grows while answers come
	weight int      // frames of a value, averaged, in units of 1/weightUnit
	links  Time     // linkWait, as of the last Tick
}

const (
	repairRange = repeatStored    // instances asked for at once
	repairAhead = 4 * repairRange // highest ahead, in instances and in frames
	repairLeast = 8               // lowest ahead
	repairVain  = 8               // beginnings in vain after which the leader is told of the gap
	repairSlow  = 5               // how often the wait doubles, at most

	tripsPerRepair = 4
	weightUnit     = 16
)

// noteFrames takes into account that a repaired value had so many frames.
func (r *repair) noteFrames(frames int) { r.weight += (frames*weightUnit - r.weight) / 8 }

// reach returns how far past the delivered watermark to ask, so that answers of about repairAhead
// frames are under way at most. A paced acceptor sees to that itself.
func (r *repair) reach(paced bool) Instance {
	if r.weight <= weightUnit || paced {
		return r.ahead
	}
	return min(r.ahead, max(1, Instance(repairAhead*weightUnit/r.weight)))
}

// deadline returns when tickRepair is due. A learner that is behind repairs nothing, nor does one
// whose delivery waits for room: that has a timer of its own.
func (r *repair) deadline(l *Learner) Time {
	if l.next >= l.high || l.Behind() || l.deliverAt != never {
		return never
	}
	return r.since + r.wait(l)
}

// wait returns the time without progress after which repair begins, or begins anew: a few round
// trips. It doubles while that is in vain, so as not to burden an overloaded cluster. Values in
// fragments take longer than a round trip, and asking too soon fills all queues on the way: they
// have the configured time. On far or congested links it waits for those.
func (r *repair) wait(l *Learner) Time {
	if r.links > 0 {
		return max(r.links, l.cfg.Repair<<min(r.vain, repairSlow))
	}
	trip := l.register.trip
	quick := trip > 0 && r.vain == 0 && l.fragmented <= l.next
	if quick && r.quick == 0 && l.overtaken() {
		return min(trip/4, l.cfg.Repair)
	}
	if quick {
		if wait := max(tripsPerRepair*trip, LeastProbe)<<r.quick + l.heldUp(); wait < l.cfg.Repair {
			return wait
		}
	}
	return l.cfg.Repair << min(r.vain, repairSlow)
}

func (l *Learner) link(id NodeID) *link.State { return l.cfg.Links.Of(uint16(id)) }

// linkWait returns how long a value or its votes may be queued or in repetition on the links to the
// leader, to a quorum and to the acceptor that was asked. It is 0 unless they are far or congested.
func (l *Learner) linkWait() Time {
	acceptors := l.cfg.Members.Acceptors
	var byDelay ranking
	for _, id := range acceptors {
		byDelay.add(id, lateBy(l.link(id)))
	}
	wait := max(lateBy(l.link(l.leader)), lateBy(l.link(byDelay.nth(l.seats.quorumNow))))
	if l.repair.active {
		wait = max(wait, lateBy(l.link(acceptors[l.repair.turn])))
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
		l.link(l.cfg.Members.Acceptors[l.repair.turn]).Window > 0
}

// nextSource chooses the acceptor that is asked for values. A try in vain takes long on far links,
// so the first tries skip the silent ones and that of this node, which missed the same Accepts. The
// very first spares the leader's link as well.
func (l *Learner) nextSource() {
	r, acceptors := &l.repair, l.cfg.Members.Acceptors
	choosy := (r.links > 0 || l.catchUp.on) && r.vain < len(acceptors)
	best, lowest := 0, 3
	for n := range acceptors {
		k, cost := (r.turn+1+n)%len(acceptors), 0
		id := acceptors[k]
		switch {
		case !choosy:
		case id == l.cfg.ID || l.link(id).Silent || !l.seats.votes(k):
			cost = 2
		case id == l.leader && r.vain == 0:
			cost = 1
		}
		if cost < lowest {
			best, lowest = k, cost
		}
	}
	r.turn = best
}

// repairEnd returns up to where a round of repair asks. Accepts past the newest one may be queued.
func (l *Learner) repairEnd() Instance {
	switch {
	case l.catchUp.on && l.catchUp.chosen > l.next:
		return l.catchUp.chosen
	case l.repair.links > 0 && l.newest > l.next:
		return min(l.newest, l.high)
	}
	return l.high
}

// heldUp returns by how much the next instance may be late although nothing was lost. A leader
// holds back Accepts that nobody waits for, and durable acceptors vote after a sync.
func (l *Learner) heldUp() Time {
	s := &l.slots[l.next&l.mask]
	known := s.instance == l.next
	switch {
	case l.cfg.Members.Durable && (!known || s.chosen == 0):
		return l.cfg.Repair
	case l.newest <= l.next && (!known || s.ballot == 0):
		return l.cfg.Patience
	}
	return 0
}

// overtaken reports whether votes or a value came for a later instance than the one that delivery
// waits for, which lacks them. Frames from one node seldom overtake each other, so they were lost.
func (l *Learner) overtaken() bool {
	s := &l.slots[l.next&l.mask]
	return l.ready(l.next+1) || l.newest > l.next && s.instance == l.next && s.chosen != 0 &&
		s.ballot != s.chosen
}

// tickRepair begins, continues or ends repair.
func (l *Learner) tickRepair(now Time, out *Outbox) {
	r := &l.repair
	if l.next >= l.high {
		r.active, r.level, r.next, r.vain, r.quick = false, true, l.next, 0, 0
		return
	}
	r.links = l.linkWait()
	// What is missing may be on its way. What is ready is not missing: delivery waits for room.
	if r.level || l.next != r.next || l.ready(l.next) {
		r.level, r.since, r.next, r.vain, r.quick = false, now, l.next, 0, 0
		if !r.active {
			return
		}
		limit := Instance(repairAhead)
		if l.paced() {
			limit = repeatScannedAll
		}
		r.ahead = min(2*r.ahead, limit)
	} else if wait := r.wait(l); now-r.since >= wait {
		// Nothing moved: begin anew, with the next acceptor.
		hears := l.register.ledAt > r.since
		r.active, r.since, r.asked, r.end, r.ahead = true, now, l.next, l.repairEnd(), repairLeast
		l.nextSource()
		if wait < l.cfg.Repair {
			r.quick++
		} else if r.vain++; r.vain >= repairVain && hears {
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
	paced, most := l.paced(), Instance(repairRange)
	limit := min(l.next+r.reach(paced), r.end, l.next+l.mask+1)
	if paced {
		most = repeatScanned
		if limit < r.end && r.asked-l.next > (limit-l.next)/4*3 {
			return // each Repeat costs answers from all acceptors
		}
	}
	for r.asked < limit {
		from := r.asked
		for from < limit && l.ready(from) {
			from++
		}
		until := from
		for until < limit && until-from < most && !l.ready(until) {
			until++
		}
		r.asked = until
		if from == until {
			return
		}
		l.Counters.Repeats++
		for k, id := range l.cfg.Members.Acceptors {
			m := out.send(KindRepeat, id)
			m.Instance, m.Until = from, until
			if k == r.turn {
				m.Flags = FlagValues
			}
		}
	}
}
