package paxos

import "wirepaxos/paxos/internal/link"

// Flow control in phase 2. The leader proposes as fast as the links to a quorum carry values. A
// follower that cannot keep up is paused: it gets no Accepts, and its learner catches up by Repeats
// or takes a snapshot. It gets Accepts again when it has caught up, or when the quorum needs its
// vote. PROTOCOL.md, "Followers".

// followers is the leader's view of the progress of acceptors and learners.
type followers struct {
	draining NodeSet // their links had a long backlog or were silent, and have had no budget since
	lagging  NodeSet // those, and the ones whose learners say that they are catching up
	paused   NodeSet // the lagging ones that the quorum does not need
	stalled  NodeSet // acceptors that owe an overdue vote, and have not voted since

	pausedAt [MaxAcceptors]Instance // the first instance that a paused acceptor did not get

	// Of the links to a quorum, in this step.
	budget   int  // bytes that they have room for
	onLinks  int  // frames of Accepts that they carry, estimated from frameBytes
	reliable bool // they repeat lost data

	frameBytes int // of a value in one frame, averaged
}

const (
	backlogWindows = 4
	backlogBytes   = 4 * MaxValueBytes // a short window does not hold one large value
	maxBacklog     = 3 << 20           // a link with a full window drops what exceeds 4 MiB
	sharedQueue    = 250e3             // ns; a shorter delay is no sign of a bottleneck
)

// longBacklog returns above how many queued bytes a follower is paused.
func longBacklog(l *link.State) int { return min(backlogWindows*l.Window+backlogBytes, maxBacklog) }

func (p *Proposer) link(id NodeID) *link.State { return p.cfg.Links.Of(uint16(id)) }

// track decides who gets Accepts in this step, and how many.
func (p *Proposer) track(now Time, out *Outbox) {
	p.findStalled(now)
	if p.trackLightLoad() {
		return
	}
	seats, quorum := &p.current, p.quorum(p.chosen)
	if p.chosen < p.members.From {
		seats = &p.before
	}
	var voters, silent NodeSet
	for k, id := range p.cfg.Members.Acceptors {
		voters, silent = voters.with(id, seats[k] != 0), silent.with(id, p.link(id).Silent)
	}
	p.findLagging(voters | p.copies.all)
	paused := p.lagging &^ voters
	for _, spare := range [...]NodeSet{p.lagging, p.draining, 0} {
		able := voters &^ (spare | p.stalled | silent)
		if able.Len() >= quorum {
			paused, voters = paused|spare, able
			break
		}
	}
	p.readLinks(now, voters, quorum)
	p.budget = p.learnerBudget(p.budget)
	if paused != p.paused {
		p.setPaused(now, paused, out)
	}
}

// trackLightLoad is track without a ranking of the links, for the case in which latency counts. It
// reports false unless little is in flight or waits, and every link is near and has room for that.
func (p *Proposer) trackLightLoad() bool {
	waiting := p.queue.head - p.queue.tail
	if p.lagging|p.stalled|p.paused != 0 || waiting > p.room ||
		p.unchosen+p.extra >= p.pace.flight/2 {
		return false
	}
	budget := link.Unlimited
	for rest := setOfAll(p.cfg.Members.Acceptors) | p.copies.all; rest != 0; rest &= rest - 1 {
		id := rest.Least()
		l := p.link(id)
		budget = min(budget, l.Budget())
		if budget <= waiting || l.Repeats || l.PTO > p.cfg.Retry || p.leases.of[id].lagging {
			return false
		}
	}
	p.budget, p.onLinks, p.reliable = budget, 0, false
	return true
}

func (p *Proposer) findLagging(nodes NodeSet) {
	p.lagging = 0
	for ; nodes != 0; nodes &= nodes - 1 {
		id := nodes.Least()
		l := p.link(id)
		if l.Silent || l.Queued > longBacklog(l) {
			p.draining |= SetOf(id)
		} else if l.Budget() > 0 {
			p.draining &^= SetOf(id)
		}
		if p.draining.Has(id) || p.leases.of[id].lagging && l.Window > 0 {
			p.lagging |= SetOf(id)
		}
	}
}

// findStalled marks the acceptors that the oldest instance has waited for in vain. If they have no
// room, another acceptor would not help.
func (p *Proposer) findStalled(now Time) {
	s := p.slot(p.chosen)
	if s == nil || s.state != slotProposed || p.full == p.low+1 ||
		now-max(s.proposedAt(), p.movedAt) < p.pace.undoubled(p.cfg.Retry) {
		return
	}
	for k, id := range p.cfg.Members.Acceptors {
		if s.votes&(1<<k) == 0 && !p.paused.Has(id) {
			p.stalled |= SetOf(id)
		}
	}
}

// readLinks takes the figures of the links that complete a quorum among the voters: the one with
// the most budget, and the one that answers first.
func (p *Proposer) readLinks(now Time, voters NodeSet, quorum int) {
	var byBudget, byTimeout ranking
	for rest := voters; rest != 0; rest &= rest - 1 {
		id := rest.Least()
		l, timeout := p.link(id), Time(maxCost)
		if !l.Silent {
			timeout = l.Timeout()
		}
		byBudget.add(id, -Time(l.Budget()))
		byTimeout.add(id, timeout)
	}
	roomy, quick := p.link(byBudget.nth(quorum)), p.link(byTimeout.nth(quorum))
	p.budget, p.onLinks = roomy.Budget(), roomy.InFlight/(p.frameBytes+acceptOverhead)
	if roomy.QueueDelay >= sharedQueue {
		p.shareBottleneck(now, voters, roomy)
	}
	p.reliable = quick.Repeats
	p.pace.link = max(p.pace.link, quick.Timeout())
}

// learnerBudget lowers a budget to that of the best link to a learner that gets Accepts. Nobody
// would deliver further values, and repair would wait behind them in the links' queues.
func (p *Proposer) learnerBudget(budget int) int {
	best, found := 0, false
	for _, id := range p.leases.list[:p.leases.n] {
		if p.lagging.Has(id) {
			continue
		}
		best, found = max(best, p.link(id).Budget()), true
		if best >= budget {
			return budget
		}
	}
	if !found {
		return budget
	}
	return best
}

// shareBottleneck takes the budget away while a follower has a backlog that is due to the others.
// It is if the quorum's link has a queue, and the follower answers about as fast: both are probably
// behind the same bottleneck, which the leader's flows share unequally.
func (p *Proposer) shareBottleneck(now Time, voters NodeSet, quorum *link.State) {
	for rest := voters &^ p.lagging; rest != 0; rest &= rest - 1 {
		l, heard := p.link(rest.Least()), p.views[p.acceptor.of(rest.Least())].heard
		if l.RTT <= quorum.RTT+quorum.QueueDelay && now-heard < p.cfg.Retry+l.PTO {
			p.budget = min(p.budget, longBacklog(l)/4-l.Queued)
		}
	}
}

// acceptOverhead is the least that an Accept takes on a link besides its value.
const acceptOverhead = 40

// ranking sorts acceptors by a cost.
type ranking struct {
	keys [MaxAcceptors]Time // cost * MaxNodes + id, ascending
	n    int
}

const maxCost = 1 << 56

func (r *ranking) add(id NodeID, cost Time) {
	key := cost*MaxNodes + Time(id)
	for i, other := range r.keys[:r.n] {
		r.keys[i], key = min(key, other), max(key, other)
	}
	r.keys[r.n] = key
	r.n++
}

// nth returns the acceptor with the n-th lowest cost, or the highest if there are fewer; 0: none.
func (r *ranking) nth(n int) NodeID {
	return NodeID(r.keys[max(min(n, r.n), 1)-1] & (MaxNodes - 1))
}

// setPaused changes who is paused. An acceptor that resumes gets the instances that it missed and
// that are not chosen.
func (p *Proposer) setPaused(now Time, paused NodeSet, out *Outbox) {
	for k, id := range p.cfg.Members.Acceptors {
		if !p.paused.Has(id) {
			p.pausedAt[k] = p.next
			continue
		}
		if paused.Has(id) || !p.votes(k) {
			continue
		}
		for i := max(p.chosen, p.pausedAt[k]); i < p.next && len(out.Now) < cap(out.Now)/2; i++ {
			s := p.slot(i)
			if s != nil && s.state == slotProposed {
				s.sendAgain(now)
				p.accept(p.cfg.Members.Acceptors[k:k+1], s, out)
				p.budget -= int(s.length)
			}
		}
	}
	p.paused, p.dests = paused, p.dests[:0]
}

// chosenByBallot returns below which instance everything from the low watermark on was chosen by
// this leader's ballot.
func (p *Proposer) chosenByBallot() Instance {
	if p.skipped > p.low {
		return p.low
	}
	return p.chosen
}

// mayRepeat reports whether a node may get the Accept of a slot again. The first copy may still
// wait in the link's queue, or the link may be repeating it.
func (p *Proposer) mayRepeat(now Time, id NodeID, s *proposerSlot) bool {
	l := p.link(id)
	return !p.paused.Has(id) && l.Queued <= l.Window &&
		(!l.Repeats || now-s.proposedAt() >= l.Timeout())
}
