package tracker

import (
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/window"
	"wirepaxos/paxos/internal/core/wire"
)

// Flow control in phase 2. The leader proposes as fast as the links to a quorum carry values. A
// follower that cannot keep up is paused: it gets no Accepts, and its learner catches up by
// retransmission requests or takes a snapshot. It gets Accepts again when it has caught up, or when
// the quorum needs its vote. PROTOCOL.md, "Followers".

// Followers sends a leader's Accepts to acceptors and learners, with flow control and loss
// recovery.
type Followers struct {
	group     *group.View
	window    *window.Window
	acceptors *Acceptors
	learners  *Learners

	all      wire.NodeSet // acceptors and learners
	draining wire.NodeSet // link was backlogged or silent, and has had no budget since
	Lagging  wire.NodeSet // draining, plus the learners that report catching up
	paused   wire.NodeSet // the lagging ones that the quorum does not need
	stalled  wire.NodeSet // acceptors that owe an overdue vote, and have not voted since

	pausedAt [wire.MaxAcceptors]wire.Instance // first instance that it missed

	// The links to a quorum, in this step.
	Budget   int  // bytes that they can still take
	OnLinks  int  // frames of Accepts that they carry, estimated from frameBytes
	Reliable bool // they retransmit lost data

	MayBeLong bool // the level allows instances that exceed a packet: see BatchLimit

	frameBytes int // average value bytes per frame

	// Where Accepts go: the acceptors first, then the other learners.
	Dests    []wire.NodeID
	learning int    // index of the first of those learners
	destsAt  uint64 // value of Leases.changes when the list was built

	Losses  losses
	retries *uint64 // counts retransmissions
}

// NewFollowers returns a tracker in which no follower is paused.
func NewFollowers(a *Acceptors, l *Learners, retries *uint64) Followers {
	f := Followers{group: a.group, window: a.window, acceptors: a, learners: l,
		Dests: make([]wire.NodeID, 0, wire.MaxNodes), retries: retries}
	f.all = wire.SetOfAll(a.group.Acceptors) | l.Copies.all
	f.updateDests()
	return f
}

// Relist follows a change of the group's lists. Call it after Learners.Relist.
func (f *Followers) Relist(m *group.Move) {
	f.all = wire.SetOfAll(f.group.Acceptors) | f.learners.Copies.all
	f.draining &= f.all
	f.Lagging &= f.all
	f.stalled &= f.all
	group.Reorder(m, &f.pausedAt)
	f.buildDests()
}

// Lead resets the state that belongs to an earlier ballot.
func (f *Followers) Lead() {
	f.stalled, f.pausedAt = 0, [wire.MaxAcceptors]wire.Instance{}
}

const (
	backlogWindows = 4
	BacklogBytes   = 4 * wire.MaxValueBytes // a short window does not hold one large value
	maxBacklog     = 3 << 20                // a link with a full window drops what exceeds 4 MiB
	sharedQueue    = 250e3                  // ns; a shorter delay is no sign of a bottleneck
)

// longBacklog returns the queue length, in bytes, above which a follower is paused.
func longBacklog(l *link.State) int { return min(backlogWindows*l.Window+BacklogBytes, maxBacklog) }

// Track decides which followers get Accepts in this step, and sets Budget. waiting is the number of
// bytes that clients have queued.
func (f *Followers) Track(now wire.Time, waiting int, out *outbox.Outbox) {
	f.findStalled(now)
	if f.trackLightLoad(waiting) {
		return
	}
	joinEpochs, quorum := &f.group.Current, f.group.Quorum(f.window.Chosen())
	if f.window.Chosen() < f.group.Membership.From {
		joinEpochs = &f.group.Before
	}
	var voters, silent wire.NodeSet
	for k, id := range f.group.Acceptors {
		voters, silent = wire.With(voters, id, joinEpochs[k] != 0),
			wire.With(silent, id, f.group.Link(id).Silent)
	}
	f.findLagging(voters | f.learners.Copies.all)
	paused := f.Lagging &^ voters
	for _, spare := range [...]wire.NodeSet{f.Lagging, f.draining, 0} {
		able := voters &^ (spare | f.stalled | silent)
		if able.Len() >= quorum {
			paused, voters = paused|spare, able
			break
		}
	}
	f.readLinks(now, voters, quorum)
	f.Budget = f.learnerBudget(f.Budget)
	if paused != f.paused {
		f.setPaused(now, paused, out)
	}
}

// trackLightLoad is Track's low-latency path, which skips ranking the links. It reports false
// unless little is in flight or queued, and every link is short and has budget for it.
func (f *Followers) trackLightLoad(waiting int) bool {
	if f.Lagging|f.stalled|f.paused != 0 || waiting > f.window.MaxBatch() ||
		f.window.Unchosen() >= f.window.Pacer.Flight()/2 {
		return false
	}
	budget := link.Unlimited
	for rest := f.all; rest != 0; rest &= rest - 1 {
		id := rest.Least()
		l := f.group.Link(id)
		budget = min(budget, l.Budget())
		if budget <= waiting || l.Repeats || l.PTO > f.group.Retry ||
			f.learners.Leases.Of[id].Lagging {
			return false
		}
	}
	f.Budget = budget
	f.OnLinks = 0
	f.Reliable = false
	return true
}

func (f *Followers) findLagging(nodes wire.NodeSet) {
	f.Lagging = 0
	for ; nodes != 0; nodes &= nodes - 1 {
		id := nodes.Least()
		l := f.group.Link(id)
		if l.Silent || l.Queued > longBacklog(l) {
			f.draining |= wire.SetOf(id)
		} else if l.Budget() > 0 {
			f.draining &^= wire.SetOf(id)
		}
		catchesUp := f.learners.Leases.Of[id].Lagging && l.Window > 0
		if f.draining.Has(id) || catchesUp {
			f.Lagging |= wire.SetOf(id)
		}
	}
}

// findStalled marks the acceptors whose vote for the oldest instance is overdue. It does not if
// acceptors are full, since another acceptor would not help.
func (f *Followers) findStalled(now wire.Time) {
	s := f.window.Stalled(now, f.group.Retry)
	if s == nil {
		return
	}
	for k, id := range f.group.Acceptors {
		if !s.Voted(k) && !f.paused.Has(id) {
			f.stalled |= wire.SetOf(id)
		}
	}
}

// Unstall records that an acceptor has voted.
func (f *Followers) Unstall(id wire.NodeID) { f.stalled &^= wire.SetOf(id) }

// readLinks ranks the voters' links by send budget and by timeout, and takes each figure from the
// link that completes a quorum.
func (f *Followers) readLinks(now wire.Time, voters wire.NodeSet, quorum int) {
	var byBudget, byTimeout group.Ranking
	for rest := voters; rest != 0; rest &= rest - 1 {
		id := rest.Least()
		l, timeout := f.group.Link(id), wire.Time(group.MaxCost)
		if !l.Silent {
			timeout = l.Timeout()
		}
		byBudget.Add(id, -wire.Time(l.Budget()))
		byTimeout.Add(id, timeout)
	}
	widest, quick := f.group.Link(byBudget.Nth(quorum)), f.group.Link(byTimeout.Nth(quorum))
	f.Budget, f.OnLinks = widest.Budget(), widest.InFlight/(f.frameBytes+wire.AcceptHeaderSize)
	if widest.QueueDelay >= sharedQueue {
		f.shareBottleneck(now, voters, widest)
	}
	f.Reliable = quick.Repeats
	f.window.Pacer.NoteLink(quick.Timeout())
}

// learnerBudget caps budget at that of the best link to a learner that gets Accepts. No learner
// could deliver values sent faster, and repair would wait behind them in the links' queues.
func (f *Followers) learnerBudget(budget int) int {
	best, found := 0, false
	for _, id := range f.learners.Leases.Live() {
		if f.Lagging.Has(id) {
			continue
		}
		best, found = max(best, f.group.Link(id).Budget()), true
		if best >= budget {
			return budget
		}
	}
	if !found {
		return budget
	}
	return best
}

// shareBottleneck cuts the budget while the other flows cause a follower's backlog. It assumes so
// if the quorum's link has a queue and the follower's round trip is similar: both are probably
// behind one bottleneck, which the leader's flows share unequally.
func (f *Followers) shareBottleneck(now wire.Time, voters wire.NodeSet, quorum *link.State) {
	for rest := voters &^ f.Lagging; rest != 0; rest &= rest - 1 {
		l, heard := f.group.Link(rest.Least()),
			f.acceptors.Of[f.group.Acceptor.Of(rest.Least())].Heard
		if l.RTT <= quorum.RTT+quorum.QueueDelay && now-heard < f.group.Retry+l.PTO {
			f.Budget = min(f.Budget, longBacklog(l)/4-l.Queued)
		}
	}
}

// setPaused changes the set of paused followers. An acceptor that resumes gets the unchosen
// instances that it missed.
func (f *Followers) setPaused(now wire.Time, paused wire.NodeSet, out *outbox.Outbox) {
	for k, id := range f.group.Acceptors {
		if !f.paused.Has(id) {
			f.pausedAt[k] = f.window.Next()
			continue
		}
		if paused.Has(id) || !f.group.Votes(k) {
			continue
		}
		for i := max(f.window.Chosen(), f.pausedAt[k]); i < f.window.Next() &&
			len(out.Now) < cap(out.Now)/2; i++ {
			if s := f.window.Proposed(i); s != nil {
				s.SendAgain(now)
				f.sendAccept(f.group.Acceptors[k:k+1], s, out)
				f.Budget -= s.Len()
			}
		}
	}
	f.paused, f.Dests = paused, f.Dests[:0]
}

// WaitsForLinks reports whether full links hold up the oldest instance that is not chosen. Until
// that is chosen, the leader may not even ask again for later values, and a new ballot would only
// send it once more.
func (f *Followers) WaitsForLinks() bool {
	return f.Budget <= 0 && f.window.Proposed(f.window.Chosen()) != nil
}
