package paxos

import "math/bits"

// recovery is what phase 1 reported: the new leader proposes it again before any new value.
type recovery struct {
	from     Instance // phase 1 covers the instances from here on
	reported Instance // no acceptor reported this instance or a higher one
	recover  Instance // every instance below is proposed, or its value was asked for
	skipped  Instance // instances from low up to here were delivered, and are not proposed again
	fetches  int      // frames of values that were asked for and have not arrived
	stored   fragments
	cramped  bool // a value found no room: the next step has to free more
}

// recoveryRetries is for how many retry times a recovery may get no value before phase 1 begins
// anew.
const recoveryRetries = 64

// recovering reports whether an instance below reported is not proposed yet.
func (r *recovery) recovering() bool { return r.recover < r.reported || r.fetches > 0 }

// waitsForLinks reports whether full links hold up the oldest instance that is not chosen. Until
// that is chosen, the leader may not even ask again for later values, and a new ballot would only
// send it once more.
func (p *Proposer) waitsForLinks() bool {
	s := p.slot(p.chosen)
	return p.budget <= 0 && s != nil && s.state == slotProposed
}

// skippable returns below which instance a new leader proposes nothing again for now. That is what
// its own learner has delivered, if a lagging learner holds the low watermark back: it might take
// minutes to send all that to it, and new values would have to wait.
func (p *Proposer) skippable() Instance {
	for _, id := range p.leases.list[:p.leases.n] {
		e := &p.leases.of[id]
		if e.lagging && !p.copies.away.Has(id) && p.low >= p.members.From &&
			p.why.cause != CauseGap {
			return max(p.low, min(p.leases.of[p.cfg.ID].delivered, p.reported))
		}
	}
	return p.low
}

// recoverSkipped begins the recovery of the skipped instances from one on. Their slots still hold
// what the promises reported, and this ballot has proposed nothing in them.
func (p *Proposer) recoverSkipped(now Time, from Instance) {
	if p.recovering() {
		return
	}
	p.unchosen += int(p.skipped - from)
	p.chosen, p.recover, p.reported, p.skipped = from, from, p.skipped, from
	p.giveUp = now + p.recoveryBound()
}

// recoverMore asks for reported values and fills holes with no-ops, a bounded number at once. New
// values have to wait: learners could not deliver them before, and they might take the room that a
// reported value needs.
func (p *Proposer) recoverMore(now Time, out *Outbox) {
	const fetchesInFlight = 128 // frames of values
	for p.recover < p.reported && p.fetches < fetchesInFlight && p.budget > 0 &&
		len(out.Now) < cap(out.Now)/2 {
		if s := p.slot(p.recover); s != nil && s.state == slotReported {
			p.fetches += p.frames(int(s.length))
			p.fetch(now, s, out)
		} else if !p.propose(now, p.recover, nil, out) {
			return
		} else {
			p.Counters.Noops++
		}
		p.recover++
	}
}

// fetch asks one of the acceptors that reported a value for it: a near one first, then any.
func (p *Proposer) fetch(now Time, s *proposerSlot, out *Outbox) {
	holders := s.holders
	for k, id := range p.cfg.Members.Acceptors {
		rest := holders &^ (1 << k)
		if s.sent == 0 && rest != 0 && farPTO(p.cfg.Links, id) > 0 {
			holders = rest
		}
	}
	n := int(p.random.below(uint64(bits.OnesCount8(holders))))
	for k, id := range p.cfg.Members.Acceptors {
		if holders&(1<<k) == 0 {
			continue
		}
		if n == 0 {
			m := out.send(KindRepeat, id)
			m.Flags, m.Instance, m.Until = FlagValues, s.instance, s.instance+1
			break
		}
		n--
	}
	s.sent = now
}

// onStored proposes a fetched value by the present ballot, if it is the one that was reported.
func (p *Proposer) onStored(now Time, m *Message, out *Outbox) {
	if p.acceptor.of(m.From) < 0 || p.phase != leading || m.Instance < p.chosen ||
		m.Instance >= p.recover {
		return
	}
	s := p.slot(m.Instance)
	if s == nil || s.state != slotReported || s.found != m.Ballot {
		return
	}
	value := m.Data
	if !whole(m) {
		p.stored.setObsolete(p.chosen, 0)
		var done bool
		if value, done = p.stored.add(now, acceptName(m), m); !done {
			return
		}
	}
	if int(s.length) != len(value) || s.digest != digest(value) {
		return
	}
	if frames := p.frames(len(value)); p.propose(now, m.Instance, value, out) {
		p.fetches -= frames
		p.Counters.Fetched++
		p.giveUp = now + p.recoveryBound()
	}
}
