package paxos

// learners is who is registered with a proposer, and how far each one is.
type learners struct {
	learner places
	leases  leases
	copies  copies
	slow    slowness
	gapAt   Time // from then on a gap may begin phase 1 anew
	gaps    [MaxNodes]reportedGap

	// The nodes that accepts go to, as of leases.changes: acceptors first, then the learners that
	// are no acceptors.
	dests    []NodeID
	learning int // the place of those in dests
	destsAt  uint64
}

// onHi registers a learner. The delivered watermark in it moves the leader's low watermark.
func (p *Proposer) onHi(now Time, m *Message, out *Outbox) {
	if p.learner.of(m.From) < 0 || m.Flags&FlagClient != 0 {
		return
	}
	if m.Epoch > p.members.Epoch { // M3: the lease is renewed, and no more
		renewal := *m
		renewal.Instance, m = 0, &renewal
	}
	p.noteDelivered(now, m, out)
	if p.leases.of[m.From].incarnation != m.FromIncarnation { // it has yet to hear who leads
		p.wake(now)
	}
	question := p.leases.renew(now, m, out)
	if question == 0 {
		p.raising.note(now, m)
		p.slow.noSnapshot = p.slow.noSnapshot.with(m.From, m.Flags&FlagLast != 0)
		p.copies.note(m, m.Instance < p.leases.of[m.From].delivered)
		p.welcome(now, m, out)
	}
	if m.Flags&FlagGap != 0 {
		p.onGap(now, m, out)
	}
	if m.Flags&FlagUpdate != 0 && question == 0 {
		return
	}
	ok := out.send(KindOK, m.From)
	ok.Low, ok.Question = p.low, question
	if p.phase == leading {
		ok.High = p.next
	}
}

// reportedGap is the instance that a learner last said it cannot learn.
type reportedGap struct {
	instance Instance
	since    Time // of the first report; 0: none
}

// onGap begins phase 1 anew for a learner that cannot learn a chosen instance, because an acceptor
// that voted for it is gone. A new quorum votes for the same value by a higher ballot. If all that
// voted answer, the learner is probably just slow. It gets a lease's time: perhaps one of them is
// cut off from the learner alone.
func (p *Proposer) onGap(now Time, m *Message, out *Outbox) {
	if p.phase != leading || m.Instance < p.low || m.Instance >= p.chosen {
		return
	}
	if m.Instance < p.skipped {
		p.recoverSkipped(now, m.Instance)
		return
	}
	g := &p.gaps[m.From]
	if g.since == 0 || g.instance != m.Instance {
		*g = reportedGap{m.Instance, now}
	}
	l := p.link(m.From)
	costly := l.Window > 0 && (p.lagging.Has(m.From) || p.logBytes > backlogBytes)
	if costly { // a heartbeat tells the learner what is chosen
		p.leases.of[m.From].lagging, p.nextBeat = true, now
	}
	if l.Budget() <= 0 {
		g.since = now // repair waits for the link
	}
	if now < p.gapAt ||
		now-g.since < p.cfg.Lease && (costly || p.votersAnswer(now, m.Instance, m.From)) {
		return
	}
	if p.prepare(now, reason{cause: CauseGap, node: m.From}, out) {
		p.gapAt = now + p.recoveryBound()
	}
}

// votersAnswer reports whether all acceptors that chose an instance still have their seats and were
// heard lately. The node of the learner that asks was just heard.
func (p *Proposer) votersAnswer(now Time, i Instance, learner NodeID) bool {
	s := p.slot(i)
	for k, id := range p.cfg.Members.Acceptors {
		if s == nil || s.votes&(1<<k) != 0 && (p.lost(k) || id != learner && !p.answers(now, k)) {
			return false
		}
	}
	return true
}

// aim brings dests up to date.
func (p *Proposer) aim() {
	if len(p.dests) > 0 && p.destsAt == p.leases.changes {
		return
	}
	p.dests = p.dests[:0]
	for k, id := range p.cfg.Members.Acceptors {
		if p.votes(k) && !p.paused.Has(id) {
			p.dests = append(p.dests, id)
		}
	}
	p.learning = len(p.dests)
	for _, id := range p.leases.list[:p.leases.n] {
		k := p.acceptor.of(id)
		if (k < 0 || !p.votes(k)) && !p.paused.Has(id) {
			p.dests = append(p.dests, id)
		}
	}
	p.destsAt = p.leases.changes
}
