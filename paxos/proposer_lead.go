package paxos

// Phase 1: a proposer asks the acceptors to promise a ballot, and leads once a quorum has.
// proposer_detect.go decides when to begin it.

// election is what a proposer knows about who leads, and its own attempt to lead.
type election struct {
	known    Ballot // the highest ballot heard of
	highest  Ballot // the highest ballot by which anyone led
	leader   NodeID // 0: unknown
	heir     NodeID // preempted this proposer, so it probably leads soon; 0: nobody did
	rounds   rounds
	why      reason // of the attempt under way
	began    Time   // when that one did
	failures int    // attempts lost in a row
	timedOut int    // attempts in a row that no quorum answered in time

	silence Time // a follower asks the acceptors from then on
	heardAt Time // when a leader was heard last
	grace   bool // the leader got more time because this loop was away
	asking  asking
	handed  Ballot // of the leader on whose request this proposer began phase 1
	history history
}

// rounds are the rounds that this proposer reserved durably and has not used: [next, limit).
type rounds struct {
	next, limit uint64
	wanted      uint64 // the least round that is of use; 0: there are enough
}

// WantRounds reports whether the proposer needs more rounds, and the least one that is of use. The
// caller reserves some durably, so that no later incarnation uses them again, and grants them.
func (e *election) WantRounds() (atLeast uint64, want bool) {
	if e.rounds.limit == 0 {
		return 1, true
	}
	return e.rounds.wanted, e.rounds.wanted != 0
}

// GrantRounds gives the proposer the rounds [first, limit). Nobody else has used them or will, nor
// will another incarnation of this node.
func (e *election) GrantRounds(first, limit uint64) {
	e.rounds = rounds{next: first, limit: min(limit, MaxRound+1)}
}

// nextRound returns the least unused round above every ballot heard of.
func (e *election) nextRound() uint64 { return max(e.rounds.next, e.known.Round()+1) }

// haveRounds reports whether nextRound is reserved. If not, it asks for more rounds.
func (e *election) haveRounds(out *Outbox) bool {
	if e.nextRound() >= e.rounds.limit && e.rounds.wanted == 0 {
		out.event(Event{Kind: EventRoundsUsedUp})
	}
	return e.stockRounds()
}

// stockRounds asks for more rounds if nextRound is not reserved, and reports whether it is. A
// failover would lose a retry time if it had to wait for the reservation.
func (e *election) stockRounds() bool {
	round := e.nextRound()
	if round < e.rounds.limit {
		return true
	}
	e.rounds.wanted = round
	return false
}

// prepare begins phase 1. It returns false if the proposer has no round for it.
func (p *Proposer) prepare(now Time, why reason, out *Outbox) bool {
	p.asking.on = false
	p.idle.end(now)
	if !p.haveRounds(out) {
		p.silence = now + p.cfg.Retry
		return false
	}
	b := MakeBallot(p.nextRound(), p.cfg.ID)
	p.rounds.next = b.Round() + 1
	p.history.record(Leadership{Ballot: p.highest, Since: now, Cause: why.cause, Node: why.node,
		For: why.lasted})
	p.phase, p.ballot, p.known, p.leader, p.heir, p.why = preparing, b, b, 0, 0, why
	p.began, p.giveUp = now, now+p.electionBound()
	p.from, p.reported, p.furthest.asked = p.low, p.low, p.furthest.instance
	p.next, p.chosen, p.recover, p.unchosen, p.extra, p.fetches = p.low, p.low, p.low, 0, 0, 0
	p.recent.forgetProposed()
	p.nextScan, p.clock.of = now+p.cfg.Retry, 0
	p.Counters.Prepares++
	for k := range p.cfg.Members.Acceptors {
		p.views[k].promise = promise{next: p.from}
		p.askPromise(now, k, out)
	}
	return true
}

// askPromise asks an acceptor for its promise from the first missing page on.
func (p *Proposer) askPromise(now Time, k int, out *Outbox) {
	r := &p.views[k].promise
	r.ahead, r.extra, r.activeAt = r.next, 0, now
	p.askPages(k, out)
}

// askPages sends Prepares until 1 + extra of them cover the instances from the first missing page
// on.
func (p *Proposer) askPages(k int, out *Outbox) {
	r, id := &p.views[k].promise, p.cfg.Members.Acceptors[k]
	span := Instance(room(KindPromise, p.cfg.MTU) / promiseEntrySize * promisePages)
	p.members.tell(id, out)
	for r.ahead = max(r.ahead, r.next); r.ahead <= r.next+Instance(r.extra)*span; r.ahead += span {
		m := out.send(KindPrepare, id)
		m.Ballot, m.Instance, m.Epoch = p.ballot, r.ahead, p.members.Epoch
	}
}

// A far acceptor has one more Prepare in flight for each preparePause of its round trip, up to
// maxExtraPrepares. No congestion window limits promises, so this keeps them under 20 Mbit/s.
const (
	preparePause     = Time(8e6)
	maxExtraPrepares = 31
)

// askMore goes on after the pages of one Prepare. The Prepares in flight double each round trip.
func (p *Proposer) askMore(now Time, k int, out *Outbox) {
	r := &p.views[k].promise
	limit := farPTO(p.cfg.Links, p.cfg.Members.Acceptors[k]) / preparePause
	r.pages, r.extra = 0, min(r.extra+1, int(limit), maxExtraPrepares)
	if r.extra == 0 {
		p.askPromise(now, k, out)
	} else {
		p.askPages(k, out)
	}
}

func (p *Proposer) tickPreparing(now Time, out *Outbox) {
	if now < p.nextScan {
		return
	}
	if now >= p.giveUp {
		p.stop(now, 0, reason{cause: CauseUnanswered, lasted: p.electionBound()}, out)
		p.silence = now
		p.timedOut++
		return
	}
	p.nextScan = now + p.cfg.Retry
	paging := false
	for k, id := range p.cfg.Members.Acceptors {
		r := &p.views[k].promise
		paging = paging || !r.done && r.next > p.from
		if !r.done && now-r.activeAt >= farPTO(p.cfg.Links, id) {
			p.askPromise(now, k, out)
		}
	}
	if paging {
		p.keepPromised(out)
	}
}

// keepPromised asks the acceptors whose promise is complete for a page past its end. They count
// that as a heartbeat, and so grant no pre-vote while a slower acceptor still sends pages.
func (p *Proposer) keepPromised(out *Outbox) {
	for k, id := range p.cfg.Members.Acceptors {
		if r := &p.views[k].promise; r.done {
			r.next++
			m := out.send(KindPrepare, id)
			m.Ballot, m.Instance, m.Epoch = p.ballot, r.next, p.members.Epoch
		}
	}
}

// onPromise takes a page of an acceptor's promise.
func (p *Proposer) onPromise(now Time, m *Message, out *Outbox) {
	k := p.acceptor.of(m.From)
	if k < 0 || p.phase != preparing || m.Ballot != p.ballot || m.Epoch > p.members.Epoch { // M3
		return
	}
	if !p.voters.admit(k, m, &p.Counters.Reborn) {
		return
	}
	p.note(now, k, m, out)
	p.clock.report(now, m)
	r := &p.views[k].promise
	if r.done || m.Until < r.next {
		return
	}
	p.low = max(p.low, m.Low)
	if !p.merge(k, m) {
		p.Counters.Unpromised++
		return
	}
	before := r.next
	r.cover(m.Instance, m.Until, m.Flags&FlagLast != 0)
	if r.next > before {
		r.activeAt, p.giveUp = now, now+p.electionBound()
	}
	if r.done {
		p.tryLead(now, out)
	} else if r.pages >= promisePages {
		p.askMore(now, k, out)
	}
}

// merge keeps the highest ballot reported for each instance on a page, and who reported it. It
// checks all entries first, so that it uses an impossible page not at all.
func (p *Proposer) merge(k int, m *Message) bool {
	for list := m.Data; len(list) > 0; list = list[promiseEntrySize:] {
		e := promisedAt(list)
		if e.Instance < m.Instance || e.Instance >= m.Until || e.Ballot == 0 ||
			e.Ballot >= p.ballot {
			return false
		}
		if e.Instance >= p.low && e.Instance-p.low > p.mask {
			return false // the acceptor has a larger window than this proposer
		}
	}
	for list := m.Data; len(list) > 0; list = list[promiseEntrySize:] {
		e := promisedAt(list)
		if e.Instance < p.low {
			continue
		}
		s := &p.slots[e.Instance&p.mask]
		if s.instance != e.Instance || s.ballot != p.ballot || e.Ballot > s.found {
			*s = proposerSlot{
				instance: e.Instance, ballot: p.ballot, state: slotReported, found: e.Ballot,
				digest: e.Digest, length: e.Length,
			}
		}
		if e.Ballot == s.found {
			s.holders |= 1 << k
		}
		p.reported = max(p.reported, e.Instance+1)
	}
	return true
}

// tryLead ends phase 1 once every promise page of a quorum has arrived.
func (p *Proposer) tryLead(now Time, out *Outbox) {
	if !p.quorate((*promise).isDone) || !p.remembers(now, out) {
		return
	}
	p.clock.begin(now)
	p.phase, p.highest, p.failures, p.timedOut = leading, p.ballot, 0, 0
	p.setLeader(now, p.cfg.ID, p.ballot, p.why)
	for k := range p.heardOf {
		p.heardOf[k] = now - 1 // a quorum has just promised, and heard no heartbeat yet
		p.lag[k] = now - p.began
	}
	p.progressAt, p.beatAt = now, [MaxNodes]Time{}
	p.reported = max(p.reported, p.low)
	p.skipped = p.skippable()
	p.chosen, p.recover, p.next = p.skipped, p.skipped, p.reported
	p.unchosen, p.extra, p.fetches = int(p.reported-p.skipped), 0, 0
	p.pace.reset()
	p.stalled, p.pausedAt, p.logBytes = 0, [MaxAcceptors]Instance{}, 0
	p.nextBeat, p.nextScan = now, now+p.cfg.Retry/2
	p.giveUp = now + p.recoveryBound()
	p.slow, p.changing = slowness{noSnapshot: p.slow.noSnapshot}, changing{wanted: p.wanted}
	p.raising.since, p.raising.at = now, 0
	p.stockRounds()
	for _, id := range p.cfg.Members.Learners {
		p.leases.grant(id, now, now+p.cfg.Lease)
	}
	out.event(Event{Kind: EventLeading, Ballot: p.ballot, Instance: p.next})
}

// onPreempted ends this proposer's phase: an acceptor promised a higher ballot.
func (p *Proposer) onPreempted(now Time, m *Message, out *Outbox) {
	if p.acceptor.of(m.From) < 0 {
		return
	}
	p.known = max(p.known, m.Promised)
	if p.phase != following && m.Ballot == p.ballot && m.Promised >= p.ballot {
		p.preempted(now, m.Promised, out)
	}
}

// preempted ends this proposer's phase for ballot b. The owner of b probably leads soon, so clients
// are sent there. If it does not, that costs them one more redirect.
func (p *Proposer) preempted(now Time, b Ballot, out *Outbox) {
	p.Counters.Preempted++
	wasPreparing := p.phase == preparing
	if p.phase == leading {
		out.event(Event{Kind: EventPreempted, Ballot: p.ballot, Other: b})
	}
	why := reason{cause: CausePreempted, node: b.Proposer()}
	if p.handover.to == b.Proposer() {
		why.cause = CauseHandedOver
		p.Counters.HandedOver++
	}
	heir := b.Proposer()
	if p.peer.of(heir) < 0 || heir == p.cfg.ID {
		heir = 0
	}
	p.stop(now, heir, why, out)
	p.silence = now + p.patience()
	if wasPreparing {
		// The other one may have been preempted too. If it leads, its heartbeats come long before
		// this wait ends. The wait doubles with each lost election.
		wait := max(2*p.retry(), p.cfg.Heartbeat*Time(8+p.random.below(16)))
		p.silence = now + wait<<min(p.failures, mostFailures)
		p.failures++
	}
}

// mostFailures bounds how often the times of an election double.
const mostFailures = 4

// stop ends a phase.
func (p *Proposer) stop(now Time, heir NodeID, why reason, out *Outbox) {
	p.phase, p.heir, p.handover.to, p.wanted = following, heir, 0, Change{}
	p.setLeader(now, 0, p.ballot, why)
	p.asking.on = false
	p.idle.end(now)
	p.refuseQueued(out)
	p.values.clear()
}

// redirect returns the node that clients should turn to: the leader, or the one that probably leads
// soon; 0: unknown.
func (e *election) redirect() NodeID {
	if e.leader != 0 {
		return e.leader
	}
	return e.heir
}

// Leading returns the ballot of this proposer, and reports whether it believes that it leads. That
// is no permit to read.
func (p *Proposer) Leading() (Ballot, bool) { return p.ballot, p.phase == leading }

// Leader returns the node that leads as far as this proposer knows; 0: unknown.
func (e *election) Leader() NodeID { return e.leader }

// HasLeader reports whether this proposer leads, or has heard a leader within some time.
func (p *Proposer) HasLeader(now, within Time) bool {
	return p.phase == leading || p.highest != 0 && now-p.heardAt < within
}
