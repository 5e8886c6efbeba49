package election

import (
	"cmp"

	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// The pre-vote. Starting phase 1 is always safe, but it deposes the leader. So a follower that
// hears no leader asks the acceptors first, and campaigns only if a quorum hears none either. A
// proposer that is cut off from the leader alone learns that there is one. A proposer that is cut
// off from a quorum gets too few answers. Neither disturbs the leader.
//
// Clocks are never compared: an acceptor answers with a duration, and echoes the request's time.

// preVote is a pre-vote in progress.
type preVote struct {
	on      bool
	since   wire.Time
	next    wire.Time // when to ask again
	hold    wire.Time // no campaign before: a rival may still win, or an idle leader wake up
	won     wire.Time // when a quorum first heard no leader; 0: not yet
	answers [wire.MaxAcceptors]preVoteAnswer
}

type preVoteAnswer struct {
	valid     bool
	joinEpoch wire.Epoch  // of the acceptor
	asked     wire.Time   // when the request was sent
	came      wire.Time   // when the answer arrived
	leader    wire.Ballot // of the leader heard last; 0: none
	age       wire.Time   // how long before its answer the acceptor heard that leader
	waking    bool        // that leader is idle, and the acceptor is waking it
	candidate bool        // that ballot is still in phase 1
}

// PreVoteResult is the outcome of a pre-vote.
type PreVoteResult uint8

const (
	PreVotePending PreVoteResult = iota
	PreVoteWon                   // a quorum hears no leader
	PreVoteLost                  // too many acceptors hear one
)

// Tick starts a pre-vote when the election timer expires, and repeats its requests. It reports
// whether one began. stalled says that this loop was descheduled before this step.
func (el *Election) Tick(now wire.Time, stalled bool, out *outbox.Outbox) (began bool) {
	a := &el.preVote
	if !a.on {
		if now < el.timer {
			return false
		}
		if stalled && !el.grace {
			// The leader's heartbeats may still wait in the port. Extend the timer only once, in
			// case this loop keeps stalling.
			el.grace, el.timer = true, now+GraceBeats*el.group.QuietInterval()
			return false
		}
		if !el.HaveRounds(out) {
			el.timer = now + el.group.Retry
			return false
		}
		*a = preVote{on: true, since: now}
		if el.Idle.On { // an idle leader's silence counts from about now
			a.hold = now + el.RandomTimeout() - el.group.QuietInterval()
			el.Idle.end(now)
		}
		el.likelyLeader, el.grace = 0, false
		began = true
	} else if now < a.next {
		return false
	}
	a.next = now + el.group.PreVoteInterval()
	if now < a.hold {
		a.next = min(a.next, a.hold)
	}
	for _, id := range el.group.Acceptors {
		outbox.SendMembers(&el.group.Membership, id, out)
		m := out.Send(wire.KindProbe, id)
		m.Ballot = el.Known
		m.Sent = now
		m.Epoch = el.group.Membership.Epoch
	}
	return began
}

// GraceBeats is how many extra heartbeats a follower waits after its own loop was stalled.
const GraceBeats = 2

// Awaits reports whether m answers the pre-vote that is under way.
func (el *Election) Awaits(now wire.Time, m *wire.Message) bool {
	return el.preVote.on && m.Sent >= el.preVote.since && m.Sent <= now
}

// InPreVote reports whether a pre-vote is under way.
func (el *Election) InPreVote() bool { return el.preVote.on }

// TakeAnswer records acceptor k's answer to the pre-vote. It reports false if that is stale.
func (el *Election) TakeAnswer(now wire.Time, k int, m *wire.Message) bool {
	if m.Promised > max(el.Known, m.Ballot) {
		el.preVote.hold = max(el.preVote.hold,
			now+2*group.FarPTO(el.group.Links, m.Promised.Proposer()))
	}
	el.Known = max(el.Known, m.Promised, m.Ballot)
	e := &el.preVote.answers[k]
	if m.Sent < e.asked || now-m.Sent > el.answerWithin(now, m.From) {
		return false
	}
	if !e.valid || m.Sent > e.asked { // a duplicate does not renew the answer
		e.came = now
	}
	e.valid = true
	e.joinEpoch = m.FromSeat
	e.asked = m.Sent
	e.leader = m.Ballot
	e.age = m.Age
	e.waking, e.candidate = m.Flags&wire.FlagWake != 0, m.Flags&wire.FlagCandidate != 0
	return true
}

// answerWithin returns how long the answer to a pre-vote may take. A later one is stale: it may
// have been queued while the leader came back. The limit grows during an undecided pre-vote,
// because the round trip may be longer than measured.
func (el *Election) answerWithin(now wire.Time, acceptor wire.NodeID) wire.Time {
	return max(el.group.Timeout(acceptor)/2, min((now-el.preVote.since)/2, el.group.Lease))
}

// Decide evaluates the pre-vote. If it is won, the caller starts phase 1 with the returned reason.
// If it is lost, this proposer follows the leader that the acceptors hear, or waits for their
// candidate.
func (el *Election) Decide(now wire.Time, out *outbox.Outbox) (PreVoteResult, Reason) {
	answered, silent, heard := el.Tally(now)
	if heard != 0 && el.hasLed(heard) {
		el.cutFrom = heard
	}
	switch {
	case silent >= el.group.QuorumNow:
		if el.yields(now) || now < el.preVote.hold {
			break
		}
		why := Reason{Cause: outbox.CauseSilence, Node: el.Leader, Lasted: now - el.HeardAt}
		if el.Highest == 0 {
			why = Reason{Cause: outbox.CauseFirst}
		} else if el.Leader == 0 {
			why.Lasted = now - el.History.Last().Since
		}
		return PreVoteWon, why
	case answered-silent > el.group.Membership.Size()-el.group.QuorumNow:
		el.preVote.on = false
		el.timer = now + el.RandomTimeout()
		if el.hasLed(heard) {
			el.follow(now, heard, outbox.CauseTold, out)
		} else {
			el.awaitCandidate(now, heard)
		}
		return PreVoteLost, Reason{}
	}
	return PreVotePending, Reason{}
}

// yieldTimeouts is how many leader timeouts a replica without state leaves an election to others.
// That is more than the longest RandomTimeout.
const yieldTimeouts = 5

// YieldWhile makes this proposer the last to campaign while stateless returns true.
func (el *Election) YieldWhile(stateless func() bool) { el.stateless = stateless }

// yields reports whether to let another proposer campaign, although the pre-vote is won. If none
// does, none can reach a quorum, or all lack the state.
func (el *Election) yields(now wire.Time) bool {
	el.preVote.won = cmp.Or(el.preVote.won, now)
	return el.stateless != nil && len(el.group.Proposers) > 1 && el.stateless() &&
		now-el.preVote.won < yieldTimeouts*el.LeaderTimeout()
}

// Tally counts the fresh answers of acceptors that vote, and those of them that hear no leader. An
// acceptor hears none if the last one was silent for half a leader timeout, or was this node. heard
// is the highest ballot of the leaders that are heard.
func (el *Election) Tally(now wire.Time) (answered, silent int, heard wire.Ballot) {
	for k := range el.preVote.answers {
		e := &el.preVote.answers[k]
		if !e.valid || e.joinEpoch != el.group.Current[k] || now-e.came > el.group.LeaderTimeout/2 {
			continue
		}
		leader := e.leader.Proposer()
		if e.leader == 0 || leader == el.group.ID || e.age >= el.group.Timeout(leader)/2 {
			if !el.leavesToOthers(e) {
				answered, silent = answered+1, silent+1
			}
		} else if !e.waking { // else it does not know yet
			answered, heard = answered+1, max(heard, e.leader)
		}
	}
	return answered, silent, heard
}

// cutOffTimeouts is for how many leader timeouts a leader must be silent before a proposer that is
// cut off from it campaigns. That is more than the RandomTimeout of a follower that keeps up.
const cutOffTimeouts = 2

// leavesToOthers reports whether the silence in an answer is too short for a proposer that is cut
// off from that leader. Such a proposer asks all the time, so it would win at each short stall. The
// former leader would then be cut off, and do the same.
func (el *Election) leavesToOthers(e *preVoteAnswer) bool {
	return e.leader != 0 && e.leader == el.cutFrom &&
		e.age < cutOffTimeouts*el.group.Timeout(e.leader.Proposer())
}

// hasLed reports whether an acceptor has heard a ballot lead, and not only campaign.
func (el *Election) hasLed(b wire.Ballot) bool {
	for k := range el.preVote.answers {
		if e := &el.preVote.answers[k]; e.leader == b && !e.candidate {
			return true
		}
	}
	return false
}

// awaitCandidate records that nobody leads while ballot b is in a long phase 1.
func (el *Election) awaitCandidate(now wire.Time, b wire.Ballot) {
	el.History.record(outbox.Leadership{Ballot: el.Highest, Since: now, Cause: outbox.CauseSilence,
		Node: el.Leader, For: now - el.HeardAt})
	el.Leader = 0
	if el.group.Proposer.Of(b.Proposer()) >= 0 {
		el.likelyLeader = b.Proposer()
	}
	el.requestRounds()
}

// follow records that another proposer leads with ballot b, unless a higher ballot has led.
func (el *Election) follow(now wire.Time, b wire.Ballot, cause outbox.Cause, out *outbox.Outbox) {
	leader := b.Proposer()
	if el.group.Proposer.Of(leader) < 0 || leader == el.group.ID || b < el.Highest {
		return
	}
	el.Known = max(el.Known, b)
	el.Highest = b
	el.HeardAt = now
	el.likelyLeader = 0
	el.failures = 0
	el.timedOut = 0
	el.requestRounds()
	if last := el.History.Last(); last.Leader == leader && last.Ballot == b {
		el.Leader = leader
		return
	}
	if el.Leader != leader {
		outbox.Emit(out, outbox.Event{Kind: outbox.EventFollowing, Ballot: b})
	}
	el.setLeader(now, leader, b, Reason{Cause: cause, Node: leader})
}

// HearLeader follows the sender of a heartbeat and restarts the election timer.
func (el *Election) HearLeader(now wire.Time, m *wire.Message, out *outbox.Outbox) {
	el.preVote.on = false
	el.grace = false
	el.cutFrom = 0
	el.follow(now, m.Ballot, outbox.CauseHeard, out)
	el.timer = now + el.RandomTimeout()
	el.hearPause(now, m)
}

// RandomTimeout returns an election timeout, randomized so that two followers seldom campaign at
// once. A lagging follower waits longer, since it would have to fetch all that it missed.
func (el *Election) RandomTimeout() wire.Time {
	t := el.LeaderTimeout()
	if el.own.Lagging {
		t *= 3
	}
	return t + wire.Time(el.group.Random.Below(uint64(t/2)+1))
}

// PreVoteAt sets the election timer.
func (el *Election) PreVoteAt(t wire.Time) { el.timer = t }

// Deadline returns when a follower's next Tick is due. stepped is the time of its last step.
func (el *Election) Deadline(stepped wire.Time) wire.Time {
	if el.preVote.on {
		return el.preVote.next
	}
	// Step often enough to tell a stalled loop from a sleeping one.
	return min(el.timer, max(stepped, el.Idle.Until)+el.group.LeaderTimeout/4)
}

// Reorder follows a change of the list of acceptors.
func (el *Election) Reorder(m *group.Move) { group.Reorder(m, &el.preVote.answers) }
