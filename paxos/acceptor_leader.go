package paxos

import (
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// The acceptor's part in failure detection. It records which leader it heard last and when; the
// proposers decide. A leader resigns when no quorum hears it (check quorum), and a follower does
// not start phase 1 while a quorum hears a leader (pre-vote).
//
// An acceptor without a vote answers Refused, so proposers notice it even when they are idle.

// lastLeader is the leader that the acceptor heard last, by a Heartbeat or an Accept.
type lastLeader struct {
	leader Ballot // 0: none yet
	at     Time

	candidate   Ballot // heard in a long phase 1 since then; 0: none
	candidateAt Time

	idle bool // it announced a heartbeat pause
	due  Time // when its answer to the first wake-up request is due; 0: none was sent
}

// hearPrepare counts a Prepare for further pages as a sign of life, so that nobody interrupts a
// long phase 1. A first or repeated Prepare does not count: its sender may get no answers.
func (a *Acceptor) hearPrepare(now Time, m *Message) {
	if m.Ballot == a.paged.ballot && m.Instance != a.paged.from {
		a.heard.candidate, a.heard.candidateAt = m.Ballot, now
	}
	a.paged = paging{m.Ballot, m.Instance}
}

// paging is the last Prepare that the acceptor answered.
type paging struct {
	ballot Ballot
	from   Instance
}

// onHeartbeat acknowledges a leader, or preempts it if a higher ballot is promised. The answer
// waits for earlier WAL writes: an acceptor whose disk hangs cannot vote, so it must not count for
// the leader's quorum.
func (a *Acceptor) onHeartbeat(now Time, m *Message, out *Outbox) {
	switch {
	case !a.proposer.OwnBallot(m):
		return
	case a.joinEpoch == 0:
		a.refuseToVote(m, out)
		return
	case m.Epoch > a.members.Epoch: // M7: an answer would acknowledge the low watermark
		return
	case m.Ballot < a.promised:
		a.Counters.Preempted++
		a.preempt(m, out)
		return
	}
	a.noteSource(m)
	a.trim(m.Low)
	if a.wal.changing && !a.saveMembers(out) { // M7: the answer says that this is on disk
		return
	}
	if !a.keepClock(now, m, out) {
		return
	}
	a.heard = lastLeader{leader: m.Ballot, at: now, idle: m.Flags&wire.FlagIdle != 0}
	if m.Flags&wire.FlagRestarted == 0 {
		a.rollback.startFlag = 0
	}
	if a.Doubts() {
		a.settleDoubt(m)
	}
	h := outbox.SendAfter(out, wire.KindHeard, m.From)
	h.Ballot = m.Ballot
	h.Sent = m.Sent
	h.Flags = wire.FlagIdle
	wire.SetAcceptorIdentity(h, a.cfg.Identity)
}

// onPreVote tells a follower how long ago a leader or a candidate was heard. It sends a duration
// because the two clocks differ.
func (a *Acceptor) onPreVote(now Time, m *Message, out *Outbox) {
	switch {
	case a.proposer.Of(m.From) < 0:
		return
	case a.joinEpoch == 0:
		a.refuseToVote(m, out)
		return
	}
	a.tellMembers(m, out)
	a.Counters.Probes++
	p := outbox.SendAfter(out, wire.KindProbed, m.From)
	p.Ballot, p.Promised = a.heard.leader, a.promised
	p.Sent, p.Age = m.Sent, a.HeardFor(now)
	if h := &a.heard; h.candidate != 0 {
		p.Flags = wire.FlagCandidate
		p.Ballot = h.candidate
		p.Age = max(0, now-h.candidateAt)
	} else if h.idle && h.leader >= a.promised {
		p.Flags, p.Age = wire.FlagWake, a.wakeLeader(now, out)
	}
}

// wakeLeader asks an idle leader to resume heartbeats, and returns how overdue they are.
func (a *Acceptor) wakeLeader(now Time, out *Outbox) Time {
	h := &a.heard
	if h.due == 0 {
		h.due = now + group.FarPTO(a.cfg.Links, h.leader.Proposer())
	}
	m := outbox.SendAfter(out, wire.KindHeard, h.leader.Proposer())
	m.Ballot, m.Flags = h.leader, wire.FlagWake
	wire.SetAcceptorIdentity(m, a.cfg.Identity)
	return max(0, now-h.due)
}

// Heard returns the ballot of the leader that was heard last, 0 if none.
func (a *Acceptor) Heard() Ballot { return a.heard.leader }

// HeardFor returns how long ago a leader was heard, or the maximum Time if none was.
func (a *Acceptor) HeardFor(now Time) Time {
	if a.heard.leader == 0 {
		return wire.Never
	}
	return max(0, now-a.heard.at)
}

// clockLogInterval is the minimum time between two records of the same leader's clock.
const clockLogInterval Time = 1e8

// keepClock adopts the log clock in a heartbeat. It reports false if the WAL has no space for a new
// leader's clock. The acceptor must then not answer, since the answer promises to keep it (T2).
func (a *Acceptor) keepClock(now Time, m *Message, out *Outbox) bool {
	before := a.clock
	a.clock.Follow(now, m)
	if a.wal.durable && a.clock.Ballot != before.Ballot && !a.logClock(now, out) {
		a.clock = before
		return false
	}
	return true
}

// logClock logs the clock. It reports false if the WAL is full.
func (a *Acceptor) logClock(now Time, out *Outbox) bool {
	if !a.logFits(clockRecord, true, out) {
		return false
	}
	b := out.Bytes(clockRecord)
	if b == nil {
		return false
	}
	wire.Put2(b, uint64(a.clock.Ballot), uint64(a.clock.Read(now)))
	outbox.Log(out,
		Record{Kind: outbox.RecordClock, Ballot: a.promised, Incarnation: a.promisedTo, Data: b})
	a.wal.clockLogged = now
	return true
}

// clockRecord is the length of the data of a RecordClock.
const clockRecord = 16

// logClockToo periodically logs the replicated clock, but only in a step that writes other records:
// an idle acceptor writes nothing. After a restart of all acceptors the clock resumes from the WAL.
func (a *Acceptor) logClockToo(now Time, out *Outbox) {
	if len(out.Log) > 0 && now-a.wal.clockLogged >= clockLogInterval && a.clock.Ballot != 0 {
		a.logClock(now, out)
	}
}
