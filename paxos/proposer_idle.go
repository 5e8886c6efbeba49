package paxos

// An idle leader pauses its heartbeats, so that all nodes can sleep. Nobody takes that silence for
// its death without waking it first. PROTOCOL.md, "An idle cluster".

// What two flags mean in the messages about leaders.
const (
	flagIdle = FlagAway // Heartbeat: a pause may follow. Heard: this acceptor knows of pauses
	flagWake = FlagGap  // Heard: end the pause. Probed: the leader was asked to
)

const (
	idleBeats     = calmBeats + 4*calmPart // heartbeats without news before the first pause
	pauseTimeouts = 5                      // leader timeouts of a pause
	maxIdlePause  = maxStaleness / 4       // learners stay fresh
)

// IdlePause returns for how long an idle leader pauses its heartbeats.
func IdlePause(leaderTimeout Time) Time { return min(pauseTimeouts*leaderTimeout, maxIdlePause) }

// idleness is a proposer's view of the pauses of the leader, which may be itself.
type idleness struct {
	on    bool // the last heartbeat had flagIdle
	until Time // the end of the last pause; in the future while that lasts

	// Of a leader.
	able      NodeSet // acceptors whose last Heard had flagIdle
	announced Time    // when it first announced the next pause; 0: it has not
	agreed    Time    // the same of the last pause: every voter has answered since
}

// end ends the pause.
func (i *idleness) end(now Time) { i.on, i.announced, i.until = false, 0, min(i.until, now) }

// excuse returns from when the silence counts of an acceptor that was last heard at some time.
func (i *idleness) excuse(heard Time) Time {
	if heard < i.agreed {
		return heard
	}
	return max(heard, i.until)
}

// isIdle reports whether this leader has nothing to do, and nobody needs its heartbeats.
func (p *Proposer) isIdle(now Time) bool {
	if p.calm <= idleBeats || p.hasNews() || !p.queue.empty() || p.Changing() {
		return false
	}
	for _, id := range p.leases.list[:p.leases.n] {
		e := &p.leases.of[id]
		if e.lagging || e.delivered < p.next {
			return false
		}
	}
	for k, id := range p.cfg.Members.Acceptors {
		if p.current[k] != 0 && !(p.idle.able.Has(id) && p.Voting(now, id)) {
			return false
		}
	}
	return true
}

// announcePause returns the flags of the heartbeat that leaves now.
func (p *Proposer) announcePause(now Time) uint8 {
	i := &p.idle
	if !p.isIdle(now) {
		i.end(now)
		return 0
	}
	if i.announced == 0 {
		i.announced = now &^ 1 // multicast uses the lowest bit of a heartbeat's time
	}
	i.on = true
	return flagIdle
}

// tryPause begins the pause once every voter has answered its announcement.
func (p *Proposer) tryPause() {
	i := &p.idle
	if i.announced == 0 {
		return
	}
	for k, seat := range p.current {
		if seat != 0 && p.heardOf[k] < i.announced {
			return
		}
	}
	i.until = i.announced + IdlePause(p.cfg.LeaderTimeout)
	i.agreed, i.announced, p.nextBeat = i.announced, 0, max(p.nextBeat, i.until)
}

// Wake makes a leader end its pause, and puts off the next one. It reports whether the leader has
// been awake for long enough to know which acceptors answer.
func (p *Proposer) Wake(now Time) bool {
	p.wake(now)
	return p.idle.agreed == 0 || now-p.idle.until >= p.LeaderTimeout()
}

func (p *Proposer) wake(now Time) {
	p.calm = min(p.calm, calmBeats)
	if p.phase == leading && p.idle.on {
		p.idle.end(now)
		p.nextBeat, p.beatAt = now, [MaxNodes]Time{}
	}
}

// hearPause takes the flags of the leader's heartbeat.
func (p *Proposer) hearPause(now Time, m *Message) {
	p.idle.end(now)
	if m.Flags&flagIdle != 0 {
		p.idle.on, p.idle.until = true, now+IdlePause(p.cfg.LeaderTimeout)
		p.silence = p.idle.until + graceBeats*p.cfg.longPause()
	}
}

// doubtPause makes a follower ask for its paused leader now: a client waits.
func (p *Proposer) doubtPause(now Time) {
	if p.idle.on {
		p.silence = min(p.silence, now)
	}
}
