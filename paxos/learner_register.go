package paxos

import (
	"slices"

	"wirepaxos/paxos/internal/election"
	"wirepaxos/paxos/internal/group"
	"wirepaxos/paxos/internal/wire"
)

// registration keeps acceptors and proposers informed of this learner. Each gets a Hi (lease
// request and progress report) until it has answered, and another long before the lease ends.
// Between these renewals only the leader hears how far the learner has delivered, so it can trim.
type registration struct {
	nodes    [MaxNodes]NodeID // acceptors and proposers
	n        int
	answered [MaxNodes]Incarnation // the incarnation that answered, by node; 0: none yet
	next     Time                  // when to send the next Hi that wants an answer
	renewal  Time                  // when to send it to all nodes again
	reported Instance              // the delivered watermark of the last report
	bytes    uint64                // delivered since then
	reportAt Time                  // when the next report is due even without progress
	led      bool                  // a leader was heard in this step
	ledAt    Time                  // when one was heard last
	idle     bool                  // it announced a heartbeat pause then
	isolated bool                  // no leader was heard for isolatedAfter timeouts
	asked    Time                  // when the last Hi that wants an answer left
	timed    NodeSet               // the nodes that have not answered that Hi yet
	away     uint8                 // FlagAway while trimming should not wait for this learner
	noticed  bool                  // the leader has answered since away changed
	rtts     [MaxAcceptors]Time    // round trip to each acceptor; 0: not measured yet
	rtt      Time                  // round trip to a majority of the measured acceptors
}

func newRegistration(m Members, now Time) registration {
	r := registration{next: now, renewal: now, reportAt: wire.Never, ledAt: now}
	r.list(m)
	return r
}

// list sets the nodes to register with.
func (r *registration) list(m Members) {
	var seen NodeSet
	r.n = 0
	for _, role := range [][]NodeID{m.Acceptors, m.Proposers} {
		for _, id := range role {
			if !seen.Has(id) {
				seen |= wire.SetOf(id)
				r.nodes[r.n] = id
				r.n++
			}
		}
	}
}

// measure updates the round trip to acceptor k. A shorter sample counts at once. A longer one is
// smoothed, since a descheduled loop may have caused it. On a long path the answer may belong to an
// earlier lease request, so the link's probe timeout, far, is a lower bound.
func (r *registration) measure(k int, now, far Time) {
	rtt := max(1, now-r.asked, far) // 0 means not measured
	if old := r.rtts[k]; old != 0 && rtt > old {
		rtt = old + (rtt-old)/8
	}
	r.rtts[k] = rtt
	sorted := r.rtts
	slices.Sort(sorted[:])
	unmeasured, _ := slices.BinarySearch(sorted[:], 1)
	r.rtt = sorted[(unmeasured+len(sorted))/2]
}

// tickRegistration sends the reports and renewals that are due.
func (l *Learner) tickRegistration(now Time, out *Outbox) {
	r := &l.register
	if r.led {
		r.led, r.ledAt = false, now
	}
	wasIsolated := r.isolated
	r.isolated = !l.hearsLeader(now, isolatedAfter)
	if l.leader != 0 && (l.owesReport(now) || wasIsolated && !r.isolated) {
		r.reported, r.bytes, r.reportAt = l.reported(), 0, now+l.cfg.Retry
		l.hi(l.leader, FlagUpdate, out)
		own := l.cfg.ID
		if own != l.leader && l.proposer.Of(own) >= 0 && l.next > l.snapshot.low+reportEvery {
			l.hi(own, FlagUpdate, out) // see Proposer.skippable
		}
	}
	if now < r.next {
		return
	}
	all := now >= r.renewal
	if all {
		r.renewal = now + l.cfg.Lease/8
		r.reported, r.bytes, r.reportAt = l.reported(), 0, now+l.cfg.Retry
	}
	r.asked, r.timed = now, 0
	waiting := false
	for _, id := range r.nodes[:r.n] {
		if all || r.answered[id] == 0 {
			l.hi(id, 0, out)
			r.timed |= wire.SetOf(id)
		}
		waiting = waiting || r.answered[id] == 0
	}
	r.next = r.renewal
	if waiting {
		r.next = min(r.renewal, now+l.cfg.Retry)
	}
}

// owesReport reports whether a progress report to the leader is due: after enough progress, and
// every retry time while something is undelivered or unreported. The leader evicts a silent
// learner. A learner that hears no leader goes silent on purpose, because it may never get what it
// waits for.
func (l *Learner) owesReport(now Time) bool {
	r := &l.register
	ahead := l.reported() - r.reported
	return ahead > min(l.mask>>4, reportEvery) ||
		r.bytes > min(uint64(l.cfg.ValueBytes)>>4, reportBytes) ||
		(ahead > 0 || l.next < l.high && l.hearsLeader(now, quietAfter)) && now >= r.reportAt
}

// Leader timeouts without a leader. After quietAfter the learner stops its periodic reports. After
// isolatedAfter a new leader would have been heard, so the learner asks not to be waited for.
const (
	quietAfter    = 2
	isolatedAfter = 8
)

// hearsLeader reports whether a leader was heard within so many leader timeouts.
func (l *Learner) hearsLeader(now, timeouts Time) bool {
	silence := now - l.register.ledAt
	if l.register.idle {
		silence -= election.IdlePause(l.cfg.LeaderTimeout)
	}
	return l.cfg.LeaderTimeout == 0 || silence < timeouts*l.cfg.LeaderTimeout ||
		silence < timeouts*l.PathTimeout()
}

// reportEvery is the maximum number of instances between two reports. A new leader must first
// propose again all that was not reported as delivered, and a few thousand instances would take
// longer than the election.
const reportEvery = 256

// reportBytes is the same limit for bytes. Acceptors keep values until they are reported, so early
// reports let them reuse memory that is still cached.
const reportBytes = 512 << 10

// hi sends a lease request with the delivered watermark, as far as it is on disk if this learner is
// durable.
func (l *Learner) hi(to NodeID, flags uint8, out *Outbox) *Message {
	m := out.Send(KindHi, to)
	if l.register.isolated {
		flags |= FlagAway
	}
	if l.catchUp.lagging {
		flags |= FlagTail
	}
	if l.cfg.NoGaps && !l.cfg.TakesAll {
		flags |= FlagLast
	}
	if l.cfg.Plain {
		flags |= FlagPlain
	} else if l.cfg.TakesAll {
		flags |= FlagValues
	}
	m.Flags, m.Instance, m.LeaseMs = flags|l.register.away, l.reported(), uint32(l.cfg.Lease/1e6)
	m.Epoch = l.voters.Membership.Epoch
	wire.SetSupportedLevel(m, l.claimedLevel())
	wire.SetLevelInForce(m, l.levels.level)
	return m
}

// onHi registers a client's node, which then gets replies. A lagging learner does not answer a
// client on another host, so that it turns to a learner that answers sooner.
func (l *Learner) onHi(now Time, m *Message, out *Outbox) {
	if m.Flags&FlagClient == 0 || l.catchUp.lagging && l.link(m.From).RTT > 0 {
		return
	}
	l.okClient(m.From, l.clients.Renew(now, m, out), out)
}

// onOK notes that an acceptor or proposer has registered this learner. The sender's watermarks
// reveal missing instances at the end of the log, even without a leader. It ignores a client's OK.
func (l *Learner) onOK(now Time, m *Message, out *Outbox) {
	if m.Flags&FlagClient != 0 || l.acceptor.Of(m.From) < 0 && l.proposer.Of(m.From) < 0 {
		return
	}
	if m.Question == 0 {
		l.register.answered[m.From] = m.FromIncarnation
		l.register.noticed = l.register.noticed || m.From == l.leader
	} else {
		l.hi(m.From, 0, out).Question = m.Question
	}
	if k := l.acceptor.Of(m.From); k >= 0 && l.register.timed.Has(m.From) {
		l.register.timed &^= wire.SetOf(m.From) // only the first OK is an RTT sample
		l.register.measure(k, now, group.FarPTO(l.cfg.Links, m.From))
	}
	l.high = max(l.high, m.High)
	l.onLow(m.Low)
}

// mayLackState reports whether the learner needs a snapshot, or cannot know that yet: a quorum of
// the acceptors has not told it their low watermarks.
func (l *Learner) mayLackState() bool {
	told := 0
	for _, id := range l.cfg.Members.Acceptors {
		if l.register.answered[id] != 0 {
			told++
		}
	}
	return l.Behind() || l.leader == 0 && told < l.voters.QuorumNow
}

// Leave ends the registrations before a shutdown. Otherwise trimming would wait for the leases to
// end.
func (l *Learner) Leave(out *Outbox) {
	for _, id := range l.register.nodes[:l.register.n] {
		out.Send(KindDelete, id)
	}
}

// noteLeader records the proposer with the highest ballot as the leader. It ignores the low
// watermark of a deposed leader.
func (l *Learner) noteLeader(m *Message) {
	if m.Ballot < l.leaderBallot {
		return
	}
	l.register.led, l.register.idle = true, m.Flags&wire.FlagIdle != 0
	l.onLow(m.Low)
	if m.Ballot == l.leaderBallot {
		return
	}
	l.leaderBallot = m.Ballot
	if l.leader != m.From {
		l.leader, l.announce = m.From, true
		l.replies.SetLeader(m.From)
	}
}

// announceLeader tells all registered clients that the leader has changed. Without it they would
// wait for a timeout before they send their values again.
func (l *Learner) announceLeader(out *Outbox) {
	l.announce = false
	for _, id := range l.clients.Live() {
		l.okClient(id, 0, out)
	}
}

// okClient acknowledges a client's registration and names the leader.
func (l *Learner) okClient(id NodeID, challenge uint32, out *Outbox) {
	ok := out.Send(KindOK, id)
	ok.Flags, ok.Low, ok.Leader, ok.Question = FlagClient, l.next, l.leader, challenge
}
