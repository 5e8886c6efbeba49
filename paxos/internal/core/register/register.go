// Package register keeps acceptors and proposers informed of a learner.
//
// Each of them gets a Hi (lease request and progress report) until it has answered, and another
// long before the lease ends. Between these renewals only the leader hears how far the learner has
// delivered, so that it can trim. The answers measure the round trip to the acceptors.
package register

import (
	"slices"

	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/level"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/rtt"
	"wirepaxos/paxos/internal/core/votes"
	"wirepaxos/paxos/internal/core/wire"
)

const (
	// ReportEvery is the maximum number of instances between two reports. A new leader must first
	// propose again all that was not reported as delivered, and a few thousand instances would take
	// longer than the election.
	ReportEvery = 256

	// reportBytes is the same limit for bytes. Acceptors keep values until they are reported, so
	// early reports let them reuse memory that is still cached.
	reportBytes = 512 << 10

	// Leader timeouts without a leader. After quietAfter the learner stops its periodic reports.
	// After isolatedAfter a new leader would have been heard, so it asks not to be waited for.
	quietAfter, isolatedAfter = 2, 8
)

// Registration is a learner's leases with the acceptors and proposers. With durable storage it
// never reports more than is on the learner's disk.
type Registration struct {
	Leader Leader

	group  *group.View
	window *votes.Window
	level  *level.State

	nodes    [wire.MaxNodes]wire.NodeID // acceptors and proposers
	n        int
	answered wire.NodeSet
	next     wire.Time // when to send the next Hi that wants an answer
	renewal  wire.Time // when to send it to all nodes again

	saved    wire.Instance // everything below is on disk
	reported wire.Instance // the watermark of the last report
	bytes    uint64        // delivered since then
	reportAt wire.Time     // when the next report is due even without progress
	maxAhead wire.Instance // of reported, without a report
	maxBytes uint64

	flags    uint8 // of each Hi
	noticed  bool  // the leader has answered since FlagAway changed
	isolated bool  // no leader was heard for isolatedAfter timeouts

	responders wire.NodeSet // the nodes that have sent an OK since the last Poll

	asked     wire.Time    // when the last Hi that wants an answer left
	timed     wire.NodeSet // the nodes that have not answered that Hi yet
	rtts      [wire.MaxAcceptors]rtt.Estimator
	quorumRTT wire.Time
}

// New returns a registration whose first Hi is due now. flags tell how the learner takes part in
// snapshot transfers, and valueBytes is the size of its ring.
func New(now wire.Time, g *group.View, w *votes.Window, l *level.State, flags uint8,
	valueBytes int) Registration {
	r := Registration{Leader: Leader{heardAt: now}, group: g, window: w, level: l, flags: flags,
		next: now, renewal: now, reportAt: wire.Never,
		maxAhead: min((w.End()-w.Next()-1)>>4, ReportEvery),
		maxBytes: min(uint64(valueBytes)>>4, reportBytes)}
	r.list()
	return r
}

// Relist follows a change of the group's lists.
func (r *Registration) Relist(m *group.Move) {
	group.Reorder(m, &r.rtts)
	r.list()
	r.next = 0
}

func (r *Registration) list() {
	var seen wire.NodeSet
	r.n = 0
	for _, role := range [][]wire.NodeID{r.group.Acceptors, r.group.Proposers} {
		for _, id := range role {
			if !seen.Has(id) {
				seen |= wire.SetOf(id)
				r.nodes[r.n] = id
				r.n++
			}
		}
	}
}

// NoteDelivered notes the length of a delivered batch.
func (r *Registration) NoteDelivered(bytes int) { r.bytes += uint64(bytes) }

// NoteSaved notes that everything delivered below an instance is on disk.
func (r *Registration) NoteSaved(i wire.Instance) { r.saved = max(r.saved, i) }

// Saved returns the instance below which everything delivered is on disk.
func (r *Registration) Saved() wire.Instance { return r.saved }

// watermark returns the delivered watermark that others may rely on.
func (r *Registration) watermark() wire.Instance {
	if r.group.Durable {
		return r.saved
	}
	return r.window.Next()
}

// Deadline returns when Tick is due.
func (r *Registration) Deadline() wire.Time { return r.next }

// Isolated reports whether the learner has heard no leader for several leader timeouts.
func (r *Registration) Isolated() bool { return r.isolated }

// RenewNow makes the next Tick report to all nodes.
func (r *Registration) RenewNow() { r.renewal, r.next = 0, 0 }

// Poll makes the next Tick send a Hi to all nodes, to find out which are reachable.
func (r *Registration) Poll() {
	r.responders = 0
	r.RenewNow()
}

// Responders returns the nodes that have answered since the last Poll.
func (r *Registration) Responders() wire.NodeSet { return r.responders }

// Tick sends the reports and renewals that are due.
func (r *Registration) Tick(now wire.Time, out *outbox.Outbox) {
	g := r.group
	leader := r.Leader.ID()
	wasIsolated := r.isolated
	r.isolated = !r.Leader.heardWithin(g, now, isolatedAfter)
	reconnected := wasIsolated && !r.isolated
	if leader != 0 && (r.owesReport(now) || reconnected) {
		r.noteReport(now)
		r.hi(leader, wire.FlagUpdate, out)
		if g.ID != leader && g.Proposer.Of(g.ID) >= 0 &&
			r.window.Next() > r.window.Low()+ReportEvery {
			r.hi(g.ID, wire.FlagUpdate, out) // see Proposer.skippable
		}
	}
	if now < r.next {
		return
	}
	all := now >= r.renewal
	if all {
		r.renewal = now + g.Lease/8
		r.noteReport(now)
	}
	r.asked, r.timed = now, 0
	for _, id := range r.nodes[:r.n] {
		if all || !r.answered.Has(id) {
			r.hi(id, 0, out)
			r.timed |= wire.SetOf(id)
		}
	}
	r.next = r.renewal
	if r.timed&^r.answered != 0 {
		r.next = min(r.renewal, now+g.Retry)
	}
}

// owesReport reports whether a progress report to the leader is due: after enough progress, and
// every retry time while something is undelivered or unreported. The leader evicts a silent
// learner. A learner that hears no leader goes silent on purpose, because it may never get what it
// waits for.
func (r *Registration) owesReport(now wire.Time) bool {
	ahead := r.watermark() - r.reported
	switch {
	case ahead > r.maxAhead || r.bytes > r.maxBytes:
		return true
	case now < r.reportAt:
		return false
	case ahead > 0:
		return true
	}
	return r.window.Next() < r.window.High() && r.Leader.heardWithin(r.group, now, quietAfter)
}

func (r *Registration) noteReport(now wire.Time) {
	r.reported = r.watermark()
	r.bytes = 0
	r.reportAt = now + r.group.Retry
}

// hi sends a lease request with the watermark.
func (r *Registration) hi(to wire.NodeID, flags uint8, out *outbox.Outbox) *wire.Message {
	m := out.Send(wire.KindHi, to)
	if r.isolated {
		flags |= wire.FlagAway
	}
	m.Flags = flags | r.flags
	m.Instance = r.watermark()
	m.LeaseMs = uint32(r.group.Lease / 1e6)
	m.Epoch = r.group.Membership.Epoch
	wire.SetSupportedLevel(m, r.level.Claimed())
	wire.SetLevelInForce(m, r.level.InForce())
	return m
}

// OnOK notes that an acceptor or proposer has registered the learner. The sender's watermarks
// reveal missing instances at the end of the log, even without a leader. It ignores a client's OK.
func (r *Registration) OnOK(now wire.Time, m *wire.Message, out *outbox.Outbox) {
	k := r.group.Acceptor.Of(m.From)
	registers := k >= 0 || r.group.Proposer.Of(m.From) >= 0
	if m.Flags&wire.FlagClient != 0 || !registers {
		return
	}
	r.responders |= wire.SetOf(m.From)
	if m.Question == 0 {
		r.answered |= wire.SetOf(m.From)
		r.noticed = r.noticed || m.From == r.Leader.ID()
	} else {
		r.hi(m.From, 0, out).Question = m.Question
	}
	if k >= 0 && r.timed.Has(m.From) {
		r.timed &^= wire.SetOf(m.From) // only the first OK is a sample
		// On a long path the answer may belong to an earlier Hi.
		r.measure(now, k, max(1, now-r.asked, group.FarPTO(r.group.Links, m.From)))
	}
	r.window.NoteHigh(m.High)
	r.window.NoteLow(m.Low)
}

// measure records a round trip to acceptor k. A shorter sample counts at once. A longer one is
// smoothed, since a descheduled loop may have caused it.
func (r *Registration) measure(now wire.Time, k int, sample wire.Time) {
	if !r.rtts[k].Admit(now, sample) {
		return
	}
	if sample < r.rtts[k].Smoothed() {
		r.rtts[k].Restart(sample)
	}
	r.rtts[k].Add(sample)
	measured := make([]wire.Time, 0, wire.MaxAcceptors)
	for k := range r.rtts {
		if d := r.rtts[k].Smoothed(); d != 0 {
			measured = append(measured, d)
		}
	}
	slices.Sort(measured)
	r.quorumRTT = measured[len(measured)/2]
}

// Probe returns how long a quorum may take to answer on a short path: a few round trips to a
// majority of the measured acceptors. Both results are 0 before the first answer.
func (r *Registration) Probe() (timeout, roundTrip wire.Time) {
	const rttsPerProbe = 4
	if r.quorumRTT == 0 {
		return 0, 0
	}
	return max(rttsPerProbe*r.quorumRTT, group.LeastProbe), r.quorumRTT
}

// KnowsLow reports whether a leader or a quorum of the acceptors has told its low watermark.
func (r *Registration) KnowsLow() bool {
	return r.Leader.ID() != 0 ||
		(r.answered&wire.SetOfAll(r.group.Acceptors)).Len() >= r.group.QuorumNow
}

// SetAway sets whether trimming should go on without the learner, and tells the leader of a change.
func (r *Registration) SetAway(away bool, out *outbox.Outbox) {
	if away == r.IsAway() {
		return
	}
	r.flags, r.noticed = r.flags^wire.FlagAway, false
	if r.Leader.ID() != 0 {
		r.hi(r.Leader.ID(), 0, out)
	}
}

// IsAway reports what SetAway has set.
func (r *Registration) IsAway() bool { return r.flags&wire.FlagAway != 0 }

// IsBack reports whether the leader knows that the learner is no longer away.
func (r *Registration) IsBack() bool { return !r.IsAway() && r.noticed }

// SetLagging sets whether the learner wants neither Accepts nor votes, since it is catching up. All
// nodes hear of a change at the next Tick.
func (r *Registration) SetLagging(lagging bool) {
	if lagging != r.Lagging() {
		r.flags ^= wire.FlagTail
		r.RenewNow()
	}
}

// Lagging reports what SetLagging has set.
func (r *Registration) Lagging() bool { return r.flags&wire.FlagTail != 0 }

// ReportGap tells the leader that the acceptors cannot supply the next instance.
func (r *Registration) ReportGap(out *outbox.Outbox) {
	r.hi(r.Leader.ID(), wire.FlagUpdate|wire.FlagGap, out)
}

// Leave ends the leases.
func (r *Registration) Leave(out *outbox.Outbox) {
	for _, id := range r.nodes[:r.n] {
		out.Send(wire.KindDelete, id)
	}
}
