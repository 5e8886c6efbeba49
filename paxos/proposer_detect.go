package paxos

// How a follower finds out that nobody leads, and a leader that it leads no more.
//
// Any proposer may begin phase 1 at any time without harm to safety, but it ends the work of the
// leader. So a follower that hears no leader asks the acceptors first, and begins only if a quorum
// hears none either. A proposer that is cut off from the leader alone learns that there is one; a
// proposer that is cut off from a quorum gets too few answers. Neither disturbs the leader.
//
// Clocks are never compared: an acceptor answers with a duration, and repeats the asker's own time.

// asking is what the acceptors answered to a follower that hears no leader.
type asking struct {
	on      bool
	since   Time
	next    Time // when to ask again
	hold    Time // until then another proposer's phase 1 may still succeed, or a leader wake up
	answers [MaxAcceptors]probeAnswer
}

type probeAnswer struct {
	here   bool
	seat   Epoch  // of the acceptor
	asked  Time   // when the question left
	came   Time   // when the answer arrived
	leader Ballot // of the leader heard last; 0: none
	age    Time   // since then, when the acceptor answered
	waking bool   // that leader had paused, and the acceptor waits for it to wake up
}

// tickFollowing asks the acceptors for a leader once the present one has been silent for too long.
func (p *Proposer) tickFollowing(now Time, out *Outbox) {
	a := &p.asking
	if !a.on {
		if now < p.silence {
			return
		}
		if p.wasAway() && !p.grace {
			// The leader's heartbeats may still wait in the port. It gets more time once only,
			// because this loop may never run often enough.
			p.grace, p.silence = true, now+graceBeats*p.cfg.longPause()
			return
		}
		if !p.haveRounds(out) {
			p.silence = now + p.cfg.Retry
			return
		}
		*a = asking{on: true, since: now}
		if p.idle.on { // its silence counts from about here
			a.hold = now + p.patience() - p.cfg.longPause()
			p.idle.end(now)
		}
		p.heir, p.grace = 0, false
		p.Counters.Asked++
	} else if now < a.next {
		return
	}
	a.next = now + p.cfg.probeInterval()
	if now < a.hold {
		a.next = min(a.next, a.hold)
	}
	for _, id := range p.cfg.Members.Acceptors {
		p.members.tell(id, out)
		m := out.send(KindProbe, id)
		m.Ballot, m.Sent, m.Epoch = p.known, now, p.members.Epoch
	}
}

// graceBeats is how many heartbeats longer a follower waits after its own loop was away.
const graceBeats = 2

// onProbed takes the answer of an acceptor. One without the right to vote answers Refused instead.
func (p *Proposer) onProbed(now Time, m *Message, out *Outbox) {
	k := p.acceptor.of(m.From)
	if k < 0 || p.phase != following || !p.asking.on || m.Sent < p.asking.since || m.Sent > now {
		return
	}
	p.note(now, k, m, out)
	if m.Promised > max(p.known, m.Ballot) {
		p.asking.hold = max(p.asking.hold, now+2*farPTO(p.cfg.Links, m.Promised.Proposer()))
	}
	p.known = max(p.known, m.Promised, m.Ballot)
	e := &p.asking.answers[k]
	if m.Sent < e.asked || now-m.Sent > p.answerWithin(now, m.From) {
		return
	}
	if !e.here || m.Sent > e.asked { // a copy does not renew the answer
		e.came = now
	}
	e.here, e.seat, e.asked, e.leader, e.age = true, m.FromSeat, m.Sent, m.Ballot, m.Age
	e.waking = m.Flags&flagWake != 0
	p.judge(now, out)
}

// answerWithin returns how long the answer to a pre-vote may take. A later one is stale: it may
// have waited in a queue while the leader came back. The bound grows while the follower asks in
// vain, because the round trip may be longer than it knows.
func (p *Proposer) answerWithin(now Time, acceptor NodeID) Time {
	return max(p.timeout(acceptor)/2, min((now-p.asking.since)/2, p.cfg.Lease))
}

// judge begins phase 1 if a quorum hears no leader. It follows the leader that others hear if so
// many hear one that no quorum is left.
func (p *Proposer) judge(now Time, out *Outbox) {
	answered, silent, heard := p.tally(now)
	switch {
	case silent >= p.quorumNow:
		if now < p.asking.hold {
			return
		}
		why := reason{cause: CauseSilence, node: p.leader, lasted: now - p.heardAt}
		if p.highest == 0 {
			why = reason{cause: CauseFirst}
		} else if p.leader == 0 {
			why.lasted = now - p.history.last().Since
		}
		p.prepare(now, why, out)
	case answered-silent > p.members.Size()-p.quorumNow:
		p.asking.on = false
		p.silence = now + p.patience()
		p.Counters.Undisturbed++
		p.follow(now, heard, CauseTold, out)
	}
}

// tally counts the fresh answers of acceptors that vote, and those of them that hear no leader. An
// acceptor hears none if the last one was silent for half a leader timeout, or was this node. heard
// is the highest ballot of the leaders that are heard.
func (p *Proposer) tally(now Time) (answered, silent int, heard Ballot) {
	for k := range p.asking.answers {
		e := &p.asking.answers[k]
		if !e.here || e.seat != p.current[k] || now-e.came > p.cfg.LeaderTimeout/2 {
			continue
		}
		leader := e.leader.Proposer()
		if e.leader == 0 || leader == p.cfg.ID || e.age >= p.timeout(leader)/2 {
			answered, silent = answered+1, silent+1
		} else if !e.waking { // else it does not know yet
			answered, heard = answered+1, max(heard, e.leader)
		}
	}
	return answered, silent, heard
}

// follow notes that another proposer leads by ballot b, unless a higher ballot led before.
func (p *Proposer) follow(now Time, b Ballot, cause Cause, out *Outbox) {
	leader := b.Proposer()
	if p.peer.of(leader) < 0 || leader == p.cfg.ID || b < p.highest {
		return
	}
	p.known = max(p.known, b)
	p.highest, p.heardAt, p.heir, p.failures, p.timedOut = b, now, 0, 0, 0
	p.stockRounds()
	if last := p.history.last(); last.Leader == leader && last.Ballot == b {
		p.leader = leader
		return
	}
	if p.leader != leader {
		out.event(Event{Kind: EventFollowing, Ballot: b})
	}
	p.setLeader(now, leader, b, reason{cause: cause, node: leader})
}

// onHeartbeat follows the sender if it leads by a higher ballot than this proposer.
func (p *Proposer) onHeartbeat(now Time, m *Message, out *Outbox) {
	b := m.Ballot
	if p.peer.of(m.From) < 0 || b.Proposer() != m.From || m.From == p.cfg.ID || b < p.highest ||
		p.phase != following && b < p.ballot {
		return
	}
	if p.phase != following {
		p.preempted(now, b, out)
	}
	p.asking.on, p.grace = false, false
	p.follow(now, b, CauseHeard, out)
	p.silence = now + p.patience()
	p.hearPause(now, m)
	p.setLow(p.lowIn(m))
}

// patience returns how long a follower waits for a silent leader. It is random, so that two
// followers seldom begin at once. One that is lagging lets the others go first: it would have to
// fetch all that it lacks.
func (p *Proposer) patience() Time {
	t := p.LeaderTimeout()
	if p.leases.of[p.cfg.ID].lagging {
		t *= 3
	}
	return t + Time(p.random.below(uint64(t/2)+1))
}

// support is how a leader knows that a quorum still follows it, and that its accepts arrive.
type support struct {
	heardOf    [MaxAcceptors]Time // when the newest heartbeat left that the acceptor answered
	lag        [MaxAcceptors]Time // how long that answer took
	beatAt     [MaxNodes]Time     // when the last heartbeat left for each node
	pressed    uint64             // accepts refused for want of room
	progress   uint64             // changes when anything is chosen or refused for want of room
	progressAt Time               // when it changed last
	handover   handover
	news       Instance // changes when something was proposed or delivered
	calm       int      // heartbeats since then
}

// calmBeats is after how many heartbeats without news a leader sends fewer, and calmPart how many
// there are in a leader timeout then: each wakes all other nodes.
const (
	calmBeats = 16
	calmPart  = 5
)

// pause returns the time until the next heartbeat.
func (p *Proposer) pause() Time {
	if p.hasNews() {
		p.news, p.calm = p.next+p.low, 0
	}
	if p.calm++; p.calm <= calmBeats {
		return p.cfg.Heartbeat
	}
	return p.cfg.longPause()
}

// hasNews reports whether anything has happened since the last heartbeat, or is under way.
func (p *Proposer) hasNews() bool {
	return p.next+p.low != p.news || p.unchosen > 0 || !p.clock.kept || p.handover.to != 0
}

// longPause is the longest time between two heartbeats of a leader that has announced no pause.
func (c *ProposerConfig) longPause() Time { return max(c.Heartbeat, c.LeaderTimeout/calmPart) }

// beat sends heartbeats: followers learn that the leader lives, learners how far it is. Acceptors
// answer. A node with several roles gets one message.
func (p *Proposer) beat(now Time, out *Outbox) {
	p.nextBeat = now + p.pause()
	flags := p.announcePause(now)
	var told NodeSet
	for _, role := range [...][]NodeID{p.cfg.Members.Proposers, p.leases.list[:p.leases.n],
		p.cfg.Members.Acceptors} {
		for _, id := range role {
			self := id == p.cfg.ID && p.learner.of(id) < 0 && p.acceptor.of(id) < 0
			if told.Has(id) || self {
				continue
			}
			told |= SetOf(id)
			if !p.beatIsDue(id) {
				continue
			}
			p.beatAt[id] = now
			if p.peer.of(id) >= 0 || p.acceptor.of(id) >= 0 { // learners know already
				p.members.tell(id, out)
			}
			m := out.send(KindHeartbeat, id)
			m.Ballot, m.Low, m.High, m.Sent, m.Epoch = p.ballot, p.low, p.next, now, p.members.Epoch
			m.Age, m.Flags = now+p.clock.ahead, flags
			if p.lagging.Has(id) { // it gets no votes
				m.Flags, m.High = flags|FlagTail, p.chosenByBallot()
			}
		}
	}
	p.tickHandover(now, out)
}

// beatIsDue reports whether a node gets this heartbeat. Behind a far or congested link it gets one
// a round trip, but no fewer than an idle leader sends: so it need not know the leader's interval.
func (p *Proposer) beatIsDue(id NodeID) bool {
	interval := min(farPTO(p.cfg.Links, id), p.cfg.longPause())
	return p.beatAt[id] == 0 || p.nextBeat-p.beatAt[id] > interval
}

// onHeard takes an acceptor's answer to a heartbeat. It proves only that the acceptor heard this
// leader after the heartbeat left, however late the answer is read.
func (p *Proposer) onHeard(now Time, m *Message, out *Outbox) {
	k := p.acceptor.of(m.From)
	if k < 0 || p.phase != leading || m.Ballot != p.ballot || m.Sent > now ||
		!p.voters.admit(k, m, &p.Counters.Reborn) {
		return
	}
	if m.Flags&flagWake != 0 {
		p.wake(now)
		return
	}
	p.idle.able = p.idle.able.with(m.From, m.Flags&flagIdle != 0)
	p.views[k].identity = Incarnation(m.Token)
	p.note(now, k, m, out)
	if m.FromSeat == p.current[k] && m.Sent > p.heardOf[k] {
		p.heardOf[k] = m.Sent
		if !p.wasAway() { // else the answer has waited here
			p.lag[k] = now - m.Sent
		}
	}
	p.keepsClock(k, m)
	p.tryPause()
}

// contact returns the last time after which a quorum of acceptors is known to have heard this
// leader.
func (p *Proposer) contact() Time {
	var newest [MaxAcceptors]Time
	list := newest[:0]
	for k, seat := range p.current {
		if seat != 0 {
			list = append(list, p.heardOf[k])
		}
	}
	if len(list) < p.quorumNow { // this cluster file does not name enough of them
		return 0
	}
	for i := 1; i < len(list); i++ { // insertion sort, the newest first
		for j := i; j > 0 && list[j] > list[j-1]; j-- {
			list[j], list[j-1] = list[j-1], list[j]
		}
	}
	return list[p.quorumNow-1]
}

// supported reports whether a quorum of acceptors has heard this leader lately. Each acceptor has
// its own bound: the farthest one may be needed at any moment, and a queue may grow faster than the
// link measures it. On a far or congested link acknowledged data counts too: heartbeats leave in a
// burst, and a short queue that data keeps full drops the same ones each time.
func (p *Proposer) supported(now Time) bool {
	n := 0
	for k, id := range p.cfg.Members.Acceptors {
		l, heard := p.link(id), p.idle.excuse(p.heardOf[k])
		if l.Repeats && !p.lost(k) {
			heard = max(heard, l.Reached)
		}
		if p.current[k] != 0 && now-heard <= contactTimeouts*max(p.cfg.LeaderTimeout, p.lag[k]) {
			n++
		}
	}
	return n >= p.quorumNow
}

// stillLeads reports whether the leader goes on. It resigns when no quorum has heard it for
// contactTimeouts, as others may have elected another leader by then, and when nothing that it
// proposes is chosen.
func (p *Proposer) stillLeads(now Time, out *Outbox) bool {
	if !p.supported(now) {
		why := reason{cause: CauseCutOff, lasted: now - p.contact()}
		if p.wasAway() {
			why = reason{cause: CauseAway, lasted: p.gap}
		}
		p.resign(now, why, out)
		return false
	}
	// long enough to send again what was refused, and to have it refused again
	patience := max(stuckTimeouts*max(p.cfg.LeaderTimeout, p.retry()),
		2*p.pace.wait(p.cfg.Retry))
	if lasted := p.stuckFor(now); lasted > patience && len(p.cfg.Members.Proposers) > 1 {
		p.resign(now, reason{cause: CauseStuck, lasted: lasted}, out)
		p.silence = now + 2*p.patience() // another proposer may have a better way to the acceptors
		return false
	}
	return true
}

// contactTimeouts is for how many leader timeouts a leader goes on without answers of a quorum. One
// would do if every loop had a core of its own. On shared cores answers are late now and then, and
// another leader is unlikely: followers ask the same acceptors first.
const contactTimeouts = 4

// stuckTimeouts is for how many leader timeouts a leader goes on although nothing is chosen. Then
// accepts or votes are lost but heartbeats are not, for example because of the size of frames.
const stuckTimeouts = 8

// stuckFor returns for how long instances have been in flight of which none was chosen. Refusals
// for want of room do not count: learners cause them, and another leader could not help. Nor does a
// recovery, which begins anew by itself.
func (p *Proposer) stuckFor(now Time) Time {
	if mark := p.Counters.Chosen + uint64(p.chosen) + p.pressed; mark != p.progress ||
		p.unchosen == 0 || p.fetches > 0 {
		p.progress, p.progressAt = mark, now
	}
	return now - p.progressAt
}

// resign ends a leadership without a higher ballot. The proposer may lead again after it has asked.
func (p *Proposer) resign(now Time, why reason, out *Outbox) {
	out.event(Event{Kind: EventResigned, Ballot: p.ballot, Leadership: Leadership{Cause: why.cause,
		Node: why.node, For: why.lasted}})
	p.Counters.Resigned++
	p.stop(now, 0, why, out)
	p.silence = now
	if why.cause == CauseAway {
		p.silence = now + graceBeats*p.cfg.Heartbeat
	}
}
