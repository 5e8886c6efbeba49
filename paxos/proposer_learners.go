package paxos

import (
	"wirepaxos/paxos/internal/core/election"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/tracker"
	"wirepaxos/paxos/internal/core/wire"
)

// What the proposer does with the reports of learners: it registers them, repairs their gaps, trims
// the log and raises the feature level.

// onHi registers a learner. The delivered watermark in it moves the leader's low watermark.
func (p *Proposer) onHi(now Time, m *Message, out *Outbox) {
	if p.group.Learner.Of(m.From) < 0 || m.Flags&wire.FlagClient != 0 {
		return
	}
	if m.Epoch > p.group.Membership.Epoch { // M3: only renew the lease
		renewal := *m
		renewal.Instance, m = 0, &renewal
	}
	p.noteDelivered(now, m, out)
	if p.learners.Leases.Of[m.From].Incarnation != m.FromIncarnation { // it knows no leader
		p.heartbeats.Wake(now, p.phase == leading)
	}
	challenge := p.learners.Leases.Renew(now, m, out)
	if challenge == 0 {
		p.levels.Note(now, m)
		p.learners.Note(m)
		if p.phase == leading {
			p.learners.Review(now, m, out)
		}
	}
	if m.Flags&wire.FlagGap != 0 {
		p.onGap(now, m, out)
	}
	if m.Flags&wire.FlagUpdate != 0 && challenge == 0 {
		return
	}
	ok := out.Send(wire.KindOK, m.From)
	ok.Low, ok.Question = p.window.Low(), challenge
	if p.phase == leading {
		ok.High = p.window.Next()
	}
}

// reportedGap is the instance that a learner last said it cannot learn.
type reportedGap struct {
	instance Instance
	since    Time // of the first report; 0: none
	retried  bool // phase 1 was restarted for it

	vouchUntil Time // until then heartbeats tell the learner what is chosen
}

// vouchLeases is how long heartbeats take the place of votes that cannot reach a learner.
const vouchLeases = 4

// note records a report, and reports whether the votes cannot reach the learner: a new ballot has
// not helped, or it is stuck again as soon as the heartbeats no longer do.
func (g *reportedGap) note(now Time, i Instance, lease Time) bool {
	if g.since == 0 || g.instance != i {
		*g = reportedGap{instance: i, since: now, vouchUntil: g.vouchUntil}
	}
	wasHelped := g.vouchUntil != 0 && now < g.vouchUntil+lease
	return g.retried || wasHelped
}

// onGap restarts phase 1 for a learner that cannot learn a chosen instance, because an acceptor
// that voted for it is gone. A new quorum then accepts the same value at a higher ballot. If all
// voters answer, the learner is probably just slow, or cut off from one of them, so the leader
// first waits for the length of a lease.
func (p *Proposer) onGap(now Time, m *Message, out *Outbox) {
	if p.phase != leading || m.Instance < p.window.Low() || m.Instance >= p.window.Chosen() {
		return
	}
	if m.Instance < p.recovery.Covered {
		if p.referToPeers(m, out) {
			return
		}
	} else if m.Instance < p.recovery.Skipped {
		if p.recovery.RecoverSkipped(m.Instance) {
			p.giveUp = now + p.group.RecoveryTimeout()
		}
		return
	}
	g := &p.gaps[m.From]
	if g.note(now, m.Instance, p.cfg.Lease) && now >= max(g.vouchUntil, p.gapAt) {
		g.vouchUntil = now + vouchLeases*p.cfg.Lease
		p.heartbeats.BeatNow(now)
		return
	}
	l := p.group.Link(m.From)
	costly := l.Window > 0 &&
		(p.followers.Lagging.Has(m.From) || p.window.Exceeds(tracker.BacklogBytes))
	if costly { // a heartbeat tells the learner what is chosen
		p.learners.MarkLagging(m.From)
		p.heartbeats.BeatNow(now)
	}
	if l.Budget() <= 0 {
		g.since = now // repair waits for the link
	}
	if p.heartbeats.WaitsForDisks(now) {
		return // so does repair, and so would phase 1
	}
	mayBeSlow := costly || p.votersAnswer(now, m.Instance, m.From)
	awaitsRepair := mayBeSlow && now-g.since < p.cfg.Lease
	if now < p.gapAt || awaitsRepair || p.referToPeers(m, out) {
		return
	}
	if p.prepare(now, election.Reason{Cause: outbox.CauseGap, Node: m.From}, out) {
		p.gapAt = now + p.group.RecoveryTimeout()
		g.retried = true
	}
}

// votersAnswer reports whether all acceptors that chose an instance can still vote and were heard
// recently. The learner's own node counts as heard.
func (p *Proposer) votersAnswer(now Time, i Instance, learner NodeID) bool {
	s := p.window.Slot(i)
	if s == nil {
		return false
	}
	for k, id := range p.group.Acceptors {
		heard := id == learner || p.heartbeats.Answers(now, k)
		if s.Voted(k) && (p.acceptors.LostVote(k) || !heard) {
			return false
		}
	}
	return true
}

// noteDelivered records a learner's watermark. A leader that has not proposed that far resigns:
// either a higher ballot has led, or its own quorum has lost values.
func (p *Proposer) noteDelivered(now Time, m *Message, out *Outbox) {
	voted := p.votedBelow(m)
	if p.recovery.Furthest.Note(m.From, voted) && p.phase == leading && voted > p.window.Next() {
		p.resign(now, election.Reason{Cause: outbox.CauseForgotten, Node: m.From}, out)
	}
}

// keepsClock records that acceptor k has answered a heartbeat, and so has this leader's log clock.
// Once a quorum has it, the leader may propose values (T4).
func (p *Proposer) keepsClock(k int, m *Message) {
	if m.FromSeat != p.acceptors.Of[k].JoinEpoch || m.Sent < p.clock.Since {
		return
	}
	if !p.clock.Confirmed && p.recovery.AckClock(k) {
		p.clock.Confirm()
	}
}

// trim raises the low watermark to what learners have delivered, once a quorum has the log clock.
//
// When the watermark reaches Membership.From, a new leader no longer asks the old voters. So a
// quorum of them must answer once more first: another leader, unaware of the change, may have
// proposed the last values below From.
func (p *Proposer) trim(now Time) {
	low, ok := p.learners.Leases.Low()
	if !ok || low <= p.window.Low() || !p.clock.Confirmed || p.learners.Shortfall() > 0 {
		return
	}
	if p.group.NeedsOld(p.window.Low()) && p.group.Membership.From <= low && !p.clock.Reconfirming {
		p.clock.Reconfirm(now)
		p.heartbeats.BeatNow(now)
		p.recovery.ResetClockAcks()
		return
	}
	p.cutOffs = 0
	p.setLow(low)
}

// onEvict trims what only an evicted learner was holding back.
func (p *Proposer) onEvict(now Time) {
	p.Counters.LetGo++
	p.trim(now)
}

// tickLevel proposes a higher feature level if all learners support it and the last increase was
// delivered.
func (p *Proposer) tickLevel(now Time, out *Outbox) {
	r, next := &p.levels, p.levels.Possible(now)
	if wire.Covers(r.InForce, next) || p.raisedAt > p.window.Low() {
		return
	}
	var batch [wire.LevelBatchSize]byte
	wire.PutLevelBatch(batch[:], wire.MaxLevel(r.InForce, next))
	if p.proposeOwn(now, batch[:], out) {
		p.raisedAt = p.window.Next()
		p.run.NoteRaise(next)
	}
}
