package tracker

import (
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/wire"
)

// A leader behind a narrow link keeps its quorum: heartbeats pass, and now and then a value does.
// It finds that out from the votes that complete a quorum, since each of those has come over the
// best link that the leader had for its value. PROTOCOL.md, "A narrow leader".

const (
	// minLinkWait is the shortest delay that counts. Scheduling on shared cores causes less.
	minLinkWait wire.Time = 20e6

	// Values must wait for bottleneckTimeouts leader timeouts, and at least for minBottleneck. A
	// burst or a slow start ends sooner.
	bottleneckTimeouts           = 4
	minBottleneck      wire.Time = 3e9

	// Links are narrow if they carry less than 1/narrowFactor of the best rate that this leader has
	// had, or of assumedRate. Otherwise the load may be too high for any leader.
	narrowFactor = 5
	assumedRate  = 10e6 / 8 // bytes a second to each of two followers, over 20 Mbit/s

	// A leader that has given way stays for firstHold if it leads again. That doubles each time.
	firstHold    wire.Time = 60e9
	maxDoublings int       = 6
)

// Bottleneck finds out whether a leader's links to every quorum hold its values up, and decides
// when the leader gives way.
type Bottleneck struct {
	group *group.View

	// waited grows with the time in which values wait for links, and falls faster while they don't.
	waited  wire.Time
	votedAt wire.Time   // of the last vote that counted
	via     wire.NodeID // the sender of that vote
	ledAt   wire.Time   // when this term began

	bytes      uint64    // of the Accepts to one follower, since measuredAt
	measuredAt wire.Time // when rate was
	rate, best float64   // bytes a second

	tried     wire.NodeSet // successors that leadership has come back from
	gaveWayAt wire.Time
	hold      wire.Time // 0: it has not given way
}

// NewBottleneck returns the state of a proposer that has not led yet.
func NewBottleneck(g *group.View) Bottleneck { return Bottleneck{group: g} }

// Lead begins a term.
func (b *Bottleneck) Lead(now wire.Time) {
	b.waited, b.ledAt = 0, now
	b.bytes, b.measuredAt = 0, now
}

// patience returns for how long values must have waited.
func (b *Bottleneck) patience() wire.Time {
	return max(minBottleneck, bottleneckTimeouts*b.group.LeaderTimeout)
}

// NoteProposed records a proposal with a value of some length.
func (b *Bottleneck) NoteProposed(length int) { b.bytes += uint64(length + wire.AcceptHeaderSize) }

// NoteChosen records a vote that has completed a quorum. backlog says that values wait for the
// links' budget.
func (b *Bottleneck) NoteChosen(now wire.Time, from wire.NodeID, backlog bool) {
	l := b.group.Link(from)
	if b.waited == 0 && l.Recent < minLinkWait { // the common case
		return
	}
	patience, since := b.patience(), now-b.votedAt
	if since > patience { // the load has paused
		b.waited = 0
	}
	b.votedAt = now
	if !delays(l, backlog, now-patience/2) {
		b.waited = max(0, b.waited-max(since, patience/16))
		return
	}
	b.via = from
	b.waited = min(b.waited+min(since, patience/8), patience+patience/4) // one stall counts little
}

// NoteUnchosen records for how long the oldest value has waited for its quorum. On a very narrow
// link votes are too rare to go by, so it judges the link that would complete the quorum.
func (b *Bottleneck) NoteUnchosen(now, age wire.Time, backlog bool) {
	if age < b.patience()/8 {
		return
	}
	var byRTT group.Ranking
	for k, id := range b.group.Acceptors {
		if l := b.group.Link(id); b.group.Votes(k) && !l.Silent {
			byRTT.Add(id, l.Recent)
		}
	}
	b.NoteChosen(now, byRTT.Nth(b.group.QuorumNow), backlog)
}

// delays reports whether values wait for a link: in a queue on the path that at least doubles the
// round trip, or for the window of a long path. Delay alone may be a changed route: a queue has
// also drained or overflowed since some time.
func delays(l *link.State, backlog bool, since wire.Time) bool {
	rtt, overflows := l.Recent, l.LossAt > since
	if overflows { // the queue is empty for a moment after each loss
		rtt = max(rtt, l.RTT)
	}
	if backlog {
		return rtt >= minLinkWait
	}
	isLonger := rtt-l.BestRTT >= max(minLinkWait, l.BestRTT)
	return isLonger && (overflows || l.DrainedAt > since)
}

// Tick measures the rate. Call it with each heartbeat.
func (b *Bottleneck) Tick(now wire.Time) {
	if period := now - b.measuredAt; period >= b.patience()/3 {
		b.rate = float64(b.bytes) * 1e9 / float64(period)
		b.best = max(b.best, b.rate)
		b.bytes, b.measuredAt = 0, now
	}
}

// Link returns the node whose link completes the quorum, if values have long been waiting for that
// link. Otherwise it returns 0.
func (b *Bottleneck) Link(now wire.Time) wire.NodeID {
	if patience := b.patience(); b.waited < patience || now-b.votedAt > patience {
		return 0
	}
	return b.via
}

// ShouldGiveWay reports whether another leader would probably do better. All links may be narrow,
// which only a handover shows. So a leader that has given way lately stays.
func (b *Bottleneck) ShouldGiveWay(now wire.Time) bool {
	if b.Link(now) == 0 || now-b.gaveWayAt < b.hold {
		return false
	}
	return b.rate < max(b.best, assumedRate)/narrowFactor
}

// Successor chooses who takes over, and records that the leader gives way. It returns 0 if nobody
// can. asker is the node that has handed over to this leader, or 0. best returns the best
// candidate outside a set, or 0.
func (b *Bottleneck) Successor(now wire.Time, asker wire.NodeID,
	best func(except wire.NodeSet) wire.NodeID) (to wire.NodeID) {
	if now-b.gaveWayAt > 2*b.hold { // the last handover has helped
		b.hold, b.tried = 0, 0
	}
	if asker != 0 && now-b.ledAt < 3*b.patience() { // this handover has not helped: undo it
		to = best(^wire.SetOf(asker))
	}
	if to == 0 {
		to = best(b.tried)
	}
	if to == 0 {
		b.tried = 0
		to = best(0)
	}
	if to != 0 {
		b.tried |= wire.SetOf(to)
		b.gaveWayAt = now
		b.hold = min(max(2*b.hold, firstHold), firstHold<<maxDoublings)
		b.best = 0 // the links may be narrower for good
	}
	return to
}
