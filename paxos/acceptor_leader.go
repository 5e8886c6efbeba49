package paxos

// How an acceptor answers questions about leaders. It keeps which leader it heard last, and when,
// but makes no decision by that. Proposers do: a leader resigns when no quorum hears it, and a
// follower begins no phase 1 while a quorum hears a leader.
//
// An acceptor without a vote refuses instead. It is in no quorum, and so proposers learn of it even
// when they have nothing to propose.

// hearing is the leader that the acceptor heard last, by a Heartbeat, an Accept or a long phase 1.
type hearing struct {
	leader Ballot // 0: none yet
	at     Time
	idle   bool // it announced a pause
	due    Time // when it should have answered the first request to wake up; 0: none was sent
}

// hearPrepare counts a Prepare for further pages as a sign of a leader, so that nobody interrupts a
// long phase 1. A first or repeated Prepare does not count: its sender may get no answers.
func (a *Acceptor) hearPrepare(now Time, m *Message) {
	if m.Ballot == a.paged.ballot && m.Instance != a.paged.from {
		a.heard = hearing{leader: m.Ballot, at: now}
	}
	a.paged = paging{m.Ballot, m.Instance}
}

// paging is the last Prepare that the acceptor answered.
type paging struct {
	ballot Ballot
	from   Instance
}

// onHeartbeat answers a leader, or preempts it if a higher ballot is promised. The answer leaves
// after what came before it is on disk: an acceptor whose disk hangs cannot vote, so it must not
// keep a leader in office.
func (a *Acceptor) onHeartbeat(now Time, m *Message, out *Outbox) {
	switch {
	case !a.proposer.ownBallot(m):
		return
	case a.seat == 0:
		a.refuseToVote(m, out)
		return
	case m.Epoch > a.members.Epoch: // M7: the answer says that it took the low watermark
		return
	case m.Ballot < a.promised:
		a.Counters.Preempted++
		a.preempt(m, out)
		return
	}
	a.trim(m.Low)
	if a.changing && !a.saveMembers(out) { // M7: the answer says that this is on disk
		return
	}
	if !a.keepClock(now, m, out) {
		return
	}
	a.heard = hearing{leader: m.Ballot, at: now, idle: m.Flags&flagIdle != 0}
	h := out.sendAfter(KindHeard, m.From)
	h.Ballot, h.Sent, h.Token, h.Flags = m.Ballot, m.Sent, uint64(a.cfg.Identity), flagIdle
}

// onProbe tells a follower how long ago a leader was heard. It is a duration because the two clocks
// differ.
func (a *Acceptor) onProbe(now Time, m *Message, out *Outbox) {
	switch {
	case a.proposer.of(m.From) < 0:
		return
	case a.seat == 0:
		a.refuseToVote(m, out)
		return
	}
	a.tellMembers(m, out)
	a.Counters.Probes++
	p := out.sendAfter(KindProbed, m.From)
	p.Ballot, p.Promised = a.heard.leader, a.promised
	p.Sent, p.Age = m.Sent, a.HeardFor(now)
	if a.heard.idle && a.heard.leader >= a.promised {
		p.Flags, p.Age = flagWake, a.wakeLeader(now, out)
	}
}

// wakeLeader asks a leader to end its pause, and returns for how long its heartbeat is overdue.
func (a *Acceptor) wakeLeader(now Time, out *Outbox) Time {
	h := &a.heard
	if h.due == 0 {
		h.due = now + farPTO(a.cfg.Links, h.leader.Proposer())
	}
	m := out.sendAfter(KindHeard, h.leader.Proposer())
	m.Ballot, m.Token, m.Flags = h.leader, uint64(a.cfg.Identity), flagWake
	return max(0, now-h.due)
}

// Heard returns the ballot of the leader that was heard last, 0 if none.
func (a *Acceptor) Heard() Ballot { return a.heard.leader }

// HeardFor returns how long ago a leader was heard, for ever if none was.
func (a *Acceptor) HeardFor(now Time) Time {
	if a.heard.leader == 0 {
		return never
	}
	return max(0, now-a.heard.at)
}
