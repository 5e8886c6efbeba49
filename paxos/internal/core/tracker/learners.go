package tracker

import (
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/window"
	"wirepaxos/paxos/internal/core/wire"
)

// Learners tracks the leases and progress of learners, and decides which ones trimming waits for.
type Learners struct {
	group  *group.View
	window *window.Window
	policy EvictionPolicy
	Leases Leases
	Copies Copies
	Slow   backpressure
}

// EvictionPolicy says when a leader stops waiting for a slow learner: see paxos.ProposerConfig.
type EvictionPolicy struct {
	SlowAfter wire.Time
	DropSlow  bool
	MaxLag    int

	OnEvict             func(now wire.Time) // called after each eviction; it may trim
	HeldBack, TakenBack *uint64             // counters to increment
}

// NewLearners returns a tracker with no registered learner.
func NewLearners(g *group.View, w *window.Window, policy EvictionPolicy) Learners {
	return Learners{group: g, window: w, policy: policy, Leases: NewLeases(),
		Copies: Copies{group: g, window: w, all: wire.SetOfAll(g.Learners),
			listed: wire.SetOfAll(g.Acceptors)}}
}

// Relist follows a change of the group's lists: it forgets the learners that have left.
func (t *Learners) Relist() {
	c, all := &t.Copies, wire.SetOfAll(t.group.Learners)
	c.all = all
	c.listed = wire.SetOfAll(t.group.Acceptors)
	c.plain &= all
	c.noSnapshot &= all
	c.witnesses, c.Excused = c.witnesses&all, c.Excused&all
	t.Leases.Retain(all)
}

// Lead makes a new leader wait for every learner.
func (t *Learners) Lead(now wire.Time) {
	t.Slow = backpressure{}
	for _, id := range t.group.Learners {
		t.Leases.Grant(id, now, now+t.group.Lease)
	}
}

// Note records whether a learner can send and install snapshots, from its lease renewal (Hi).
func (t *Learners) Note(m *wire.Message) {
	t.Copies.note(m, m.Instance < t.Leases.Of[m.From].Delivered)
}

// MarkLagging treats a learner as catching up, until its next lease renewal.
func (t *Learners) MarkLagging(id wire.NodeID) { t.Leases.Of[id].Lagging = true }

// Eviction. A lagging learner holds the low watermark back until the window or the acceptors' rings
// fill up and the cluster stalls. The leader then evicts it: trimming no longer waits for it.
//
//   - A silent learner is evicted once half of the window is in use.
//   - With MaxLag, a slow learner that can install a snapshot is evicted before it causes a stall.
//   - A learner that stalls the leader is reported. With DropSlow it is evicted after SlowAfter.
//   - An evicted or restarted learner fetches a snapshot, and sets FlagAway until it has nearly
//     caught up. Then trimming waits for it for up to SlowAfter, so that acceptors keep the rest.
//
// A learner is evicted only if the others hold enough copies: see Copies. A new leader does not
// know of earlier evictions, and waits for every learner.

// backpressure is the state of a stall that learners cause.
type backpressure struct {
	since   wire.Time     // when it began; 0: no stall
	told    wire.Time     // when it was reported last
	few     int           // learners that are missing
	Node    wire.NodeID   // the slowest learner that counts, once reported; 0: none
	By      wire.Instance // how many chosen instances it has not delivered
	returns wire.NodeSet  // learners that are catching up while trimming waits

	tellFull wire.Time // when a full acceptor may be reported again
}

const (
	reportSlowEach = 16 // times SlowAfter between two reports
	returnEach     = 4  // times SlowAfter between two waits for the same learner
)

// WatchSlow detects learners that stall the leader. It evicts a silent one before the window is
// full, so that clients do not notice its failure. lagging is Followers.Lagging.
func (t *Learners) WatchSlow(now wire.Time, lagging wire.NodeSet, out *outbox.Outbox) {
	w := &t.Slow
	behind, size := t.window.Next()-t.window.Low(), t.window.Size()
	refused := t.window.RefusedRecently(now, t.policy.SlowAfter/4, t.group.Retry)
	if behind > (size-1)/2 || refused {
		t.watchSilent(now, out)
	}
	if t.policy.MaxLag > 0 &&
		(behind > (size-1)/4*3 || t.window.Exceeds(t.policy.MaxLag) || refused) {
		t.watchLag(now, lagging, out)
	}
	if w.returns != 0 {
		t.watchReturns(now, out)
	}
	switch {
	case w.since == 0 && behind < size && !refused:
		return
	case t.window.Chosen() == t.window.Low(), !refused && behind <= size/8*7:
		w.since, w.Node = 0, 0 // no stall, or one for lack of a quorum
		return
	case w.since == 0:
		w.since, w.told = now, now-reportSlowEach*t.policy.SlowAfter
		return
	case now-w.since < t.policy.SlowAfter:
		return
	}
	t.heldBack(now, out)
}

// heldBack reports the slowest learner, or that too few are left. With DropSlow it evicts the slow
// ones.
func (t *Learners) heldBack(now wire.Time, out *outbox.Outbox) {
	w := &t.Slow
	slowest, minimum := t.Leases.slowest()
	few := t.Shortfall()
	if few == 0 && minimum >= t.window.Chosen() {
		return
	}
	why := outbox.Event{Kind: outbox.EventFewLearners, Count: few}
	w.Node = 0
	if few == 0 {
		w.Node, w.By = slowest, t.window.Chosen()-minimum
		why = outbox.Event{Kind: outbox.EventHeldBack, Node: slowest, Count: int(w.By)}
	}
	isNews := few > w.few
	w.few = few
	if isNews || now-w.told >= reportSlowEach*t.policy.SlowAfter {
		w.told = now
		*t.policy.HeldBack++
		outbox.Emit(out, why)
	}
	if !t.policy.DropSlow {
		return
	}
	maximum := t.trimmable()
	if maximum <= minimum {
		return
	}
	mark := minimum + (maximum-minimum)/2 // the fastest learners are above it and stay
	for _, id := range t.Leases.Live() {
		if e := &t.Leases.Of[id]; e.counts() && e.Delivered <= mark {
			t.evict(now, id, out)
		}
	}
	w.since, w.Node = 0, 0
}

// watchLag evicts the slowest learner if it is far behind at least half of all learners. One that
// still gets Accepts may only be descheduled, and gets a short grace period.
func (t *Learners) watchLag(now wire.Time, lagging wire.NodeSet, out *outbox.Outbox) {
	slowest, minimum := t.Leases.slowest()
	at := max(minimum, t.window.Low())
	s := t.window.Slot(at)
	isRetired := at < t.group.Open(at) // this ballot may have proposed nothing there
	if slowest == 0 || (s == nil && !isRetired) || t.Copies.noSnapshot.Has(slowest) {
		return
	}
	if at >= t.window.Chosen() {
		return
	}
	grace := t.policy.SlowAfter/4 + t.group.Link(slowest).Timeout()
	if !lagging.Has(slowest) && s != nil && now-s.Sent() < grace {
		return
	}
	ahead := t.Leases.counting(at + (t.window.Next()-at)/2 + 1)
	if 2*ahead.Len() >= t.Copies.all.Len() && t.Copies.Missing(ahead) == 0 {
		t.evict(now, slowest, out)
	}
}

// watchSilent evicts the slowest learner if it is silent, a responsive one is ahead of it, and
// enough others are ahead to trim.
func (t *Learners) watchSilent(now wire.Time, out *outbox.Outbox) {
	slowest, minimum := t.Leases.slowest()
	silence := now - t.Leases.Of[slowest].heard
	if slowest == 0 || silence < t.group.SilentAfter() || silence < t.group.Timeout(slowest) ||
		t.trimmable() <= minimum {
		return
	}
	for _, id := range t.Leases.Live() {
		if e := &t.Leases.Of[id]; e.counts() && e.Delivered > minimum &&
			now-e.heard < t.group.SilentAfter() {
			t.evict(now, slowest, out)
			return
		}
	}
}

// evict stops counting a learner for the low watermark.
func (t *Learners) evict(now wire.Time, id wire.NodeID, out *outbox.Outbox) {
	e := &t.Leases.Of[id]
	e.Evicted, e.returnBy = true, 0
	outbox.Emit(out, outbox.Event{Kind: outbox.EventLetGo, Node: id,
		Count: int(max(t.window.Chosen(), e.Delivered) - e.Delivered)})
	t.policy.OnEvict(now)
}

// Review updates a learner's eviction state from its lease renewal. FlagAway evicts it. Trimming
// waits a limited time for a learner below the low watermark. Catching up ends the eviction.
func (t *Learners) Review(now wire.Time, m *wire.Message, out *outbox.Outbox) {
	id := m.From
	e := &t.Leases.Of[id]
	switch {
	case !e.Live:
	case m.Flags&wire.FlagAway != 0:
		if e.counts() && t.dispensable(id) {
			t.evict(now, id, out)
		}
		e.nextWait = 0 // the low watermark waits as soon as the flag is gone
	case e.Delivered < t.window.Low() && e.returnBy == 0 && now >= e.nextWait:
		e.returnBy, e.nextWait = now+t.policy.SlowAfter, now+(1+returnEach)*t.policy.SlowAfter
		t.Slow.returns |= wire.SetOf(id)
	case e.Delivered >= t.window.Low():
		e.returnBy, e.nextWait = 0, 0
		t.Slow.returns &^= wire.SetOf(id)
		if e.Evicted {
			e.Evicted = false
			*t.policy.TakenBack++
			outbox.Emit(out,
				outbox.Event{Kind: outbox.EventTakenBack, Node: id, Instance: e.Delivered})
		}
	}
}

// watchReturns evicts the learners that have not caught up in time, unless trimming needs them.
func (t *Learners) watchReturns(now wire.Time, out *outbox.Outbox) {
	for rest := t.Slow.returns; rest != 0; rest &= rest - 1 {
		id := rest.Least()
		switch e := &t.Leases.Of[id]; {
		case e.returnBy == 0: // it was evicted meanwhile, or its lease expired
			t.Slow.returns &^= wire.SetOf(id)
		case now >= e.returnBy && t.dispensable(id):
			t.evict(now, id, out)
		}
	}
}

// dispensable reports whether the learners that trimming waits for are enough without learner id.
func (t *Learners) dispensable(id wire.NodeID) bool {
	return t.Copies.Missing(t.Leases.counting(0)&^wire.SetOf(id)) == 0
}

// Shortfall returns how many more learners the leader needs before it can trim.
func (t *Learners) Shortfall() int {
	return t.Copies.Missing(t.Leases.counting(0))
}

// CutOffFor returns how long the leader has been stalled for lack of copies that another leader may
// have: the learners that it is cut off from would make enough without its own. Otherwise it is 0.
// answering is the nodes whose acceptors answer the leader.
func (t *Learners) CutOffFor(now wire.Time, answering wire.NodeSet) wire.Time {
	if t.Slow.since == 0 || t.Shortfall() == 0 {
		return 0
	}
	c := &t.Copies
	unheard := c.all &^ wire.SetOfAll(t.Leases.Live())
	// A learner also sends FlagAway if it hears no leader. Only its acceptor can rule that out.
	unreached := c.Excused &^ answering
	copies := t.Leases.counting(0) &^ c.Excused
	own := wire.SetOf(t.group.ID)
	open := t.group.Open(t.window.Low())
	if from := t.group.Membership.From; t.Leases.counting(from)&^own != 0 {
		open = from // that learner's node would retire the old voters (M9)
	}
	if c.missingFrom(open, (copies|unheard|unreached)&^own) > 0 {
		return 0
	}
	return now - t.Slow.since
}

// trimmable returns the highest watermark that enough learners have reached for it to be trimmed.
func (t *Learners) trimmable() (maximum wire.Instance) {
	for _, id := range t.Leases.Live() {
		at := t.Leases.Of[id].Delivered
		if at > maximum && t.Copies.Missing(t.Leases.counting(at)) == 0 {
			maximum = at
		}
	}
	return maximum
}
