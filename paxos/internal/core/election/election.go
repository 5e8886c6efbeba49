// Package election decides when a proposer campaigns and when a leader steps down. Safety depends
// only on its never reusing a ballot.
//
// A follower's Election runs the election timer and the pre-vote (Tick, Decide), issues a ballot
// (Campaign), and records the result (Lead, StepDown). A leader's Heartbeats schedules heartbeats,
// checks its quorum, pauses when idle and transfers leadership. Other packages read the exported
// fields, and change them only through methods.
package election

import (
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/tracker"
	"wirepaxos/paxos/internal/core/wire"
)

// Election tracks who leads, and this proposer's own campaigns.
type Election struct {
	group     *group.View
	own       *tracker.Lease // of the learner on this node
	stateless func() bool    // that learner may lack the state; nil: it never does
	Idle      Idle

	Known        wire.Ballot // the highest ballot heard of
	Highest      wire.Ballot // the highest ballot that has led
	Leader       wire.NodeID // 0: unknown
	likelyLeader wire.NodeID // the node that preempted this proposer; 0: none
	rounds       rounds
	Why          Reason    // cause of the current campaign
	began        wire.Time // when it began
	failures     int       // consecutive campaigns that were preempted
	timedOut     int       // consecutive campaigns that timed out

	timer   wire.Time   // election timer: when a follower starts a pre-vote
	HeardAt wire.Time   // when a leader was heard last
	grace   bool        // the timer was extended because this loop was stalled
	cutFrom wire.Ballot // of a leader that an acceptor has heard while this proposer did not
	preVote preVote
	History History
}

// New returns the state of a follower that has heard no leader.
func New(now wire.Time, g *group.View, own *tracker.Lease) Election {
	el := Election{group: g, own: own, HeardAt: now}
	// An existing leader is heard within a few heartbeats. Without one there is no reason to wait.
	el.timer = now + g.Heartbeat*wire.Time(4+g.Random.Below(8))
	el.History.Start(now)
	return el
}

// rounds are the ballot rounds that this proposer reserved durably and has not used: [next, limit).
type rounds struct {
	next, limit uint64
	wanted      uint64 // the lowest useful round to reserve; 0: there are enough
}

// WantRounds reports whether more rounds must be reserved, and the lowest useful one.
func (el *Election) WantRounds() (atLeast uint64, want bool) {
	if el.rounds.limit == 0 {
		return 1, true
	}
	return el.rounds.wanted, el.rounds.wanted != 0
}

// GrantRounds replaces the reserved rounds with [first, limit).
func (el *Election) GrantRounds(first, limit uint64) {
	el.rounds = rounds{next: first, limit: min(limit, wire.MaxRound+1)}
}

// nextRound returns the lowest unused round above every known ballot.
func (el *Election) nextRound() uint64 { return max(el.rounds.next, el.Known.Round()+1) }

// NeedsRounds reports whether the reserved rounds are used up.
func (el *Election) NeedsRounds() bool { return el.rounds.wanted != 0 }

// HaveRounds reports whether nextRound is reserved. If not, it asks for more rounds.
func (el *Election) HaveRounds(out *outbox.Outbox) bool {
	if el.nextRound() >= el.rounds.limit && el.rounds.wanted == 0 {
		outbox.Emit(out, outbox.Event{Kind: outbox.EventRoundsUsedUp})
	}
	return el.requestRounds()
}

// requestRounds asks for more rounds if nextRound is not reserved, and reports whether it is. A
// failover would lose a retry time if it had to wait for the reservation.
func (el *Election) requestRounds() bool {
	round := el.nextRound()
	if round < el.rounds.limit {
		return true
	}
	el.rounds.wanted = round
	return false
}

// Campaign ends the pre-vote and returns a new ballot for phase 1. It reports false if no round is
// reserved.
func (el *Election) Campaign(now wire.Time, why Reason, out *outbox.Outbox) (wire.Ballot, bool) {
	el.preVote.on = false
	el.Idle.end(now)
	if !el.HaveRounds(out) {
		el.timer = now + el.group.Retry
		return 0, false
	}
	b := wire.MakeBallot(el.nextRound(), el.group.ID)
	el.rounds.next = b.Round() + 1
	el.History.record(outbox.Leadership{Ballot: el.Highest, Since: now, Cause: why.Cause,
		Node: why.Node, For: why.Lasted})
	el.Known = b
	el.Leader = 0
	el.likelyLeader = 0
	el.Why = why
	el.began = now
	return b, true
}

// Lead records that this proposer has won phase 1 with ballot b.
func (el *Election) Lead(now wire.Time, b wire.Ballot) {
	el.Highest = b
	el.failures = 0
	el.timedOut = 0
	el.setLeader(now, el.group.ID, b, el.Why)
	el.requestRounds()
}

// NoteTimeout records that phase 1 timed out. A pre-vote follows at once.
func (el *Election) NoteTimeout(now wire.Time) {
	el.timer = now
	el.timedOut++
}

// Observe records a ballot that the next campaign must exceed.
func (el *Election) Observe(b wire.Ballot) { el.Known = max(el.Known, b) }

// BackOff delays the next pre-vote after a lost phase 1, twice as long each time. The rival may
// have been preempted too; if it leads, its heartbeats arrive long before the delay ends.
func (el *Election) BackOff(now wire.Time) {
	wait := max(2*el.group.RetryTimeout(),
		el.group.Heartbeat*wire.Time(8+el.group.Random.Below(16)))
	el.timer = now + wait<<min(el.failures, maxBackoff)
	el.failures++
}

// StepDown records the end of ballot b. likelyLeader may be 0.
func (el *Election) StepDown(now wire.Time, b wire.Ballot, likelyLeader wire.NodeID, why Reason) {
	el.likelyLeader, el.preVote.on = likelyLeader, false
	el.setLeader(now, 0, b, why)
	el.Idle.end(now)
}

// Redirect returns the node that clients should turn to: the leader, or the one that probably leads
// soon; 0: unknown.
func (el *Election) Redirect() wire.NodeID {
	if el.Leader != 0 {
		return el.Leader
	}
	return el.likelyLeader
}

// maxBackoff limits how often election timeouts double.
const maxBackoff = 4

// WhyNotLeading returns the reason for a Busy from a proposer that does not lead.
func (el *Election) WhyNotLeading() wire.Reason {
	if el.Redirect() == 0 {
		return wire.ReasonNoLeader
	}
	return wire.ReasonNotLeader
}

// LeaderTimeout returns the leader timeout for the path to the last known leader.
func (el *Election) LeaderTimeout() wire.Time {
	return el.group.Timeout(el.Highest.Proposer())
}

// Phase1Timeout returns how long phase 1 may make no progress. After that a partitioned proposer
// returns to the pre-vote instead of using up rounds. It doubles each time that it expires.
func (el *Election) Phase1Timeout() wire.Time {
	return max(2*el.group.LeaderTimeout, 4*el.group.RetryTimeout()) << min(el.timedOut, maxBackoff)
}
