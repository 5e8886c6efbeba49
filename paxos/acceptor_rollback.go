package paxos

import (
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// Rollback detection. A durable acceptor checks at startup whether its WAL is older than what it
// has acknowledged: after a restore from a backup or disk snapshot, in a copied state directory, or
// when the disk lost the tail.
//
// Promises and votes carry the acknowledged WAL position, and their receivers keep the highest
// (group.Ledger). A starting acceptor asks all nodes for it and does not vote until they answer. If
// an answer is past the end of its WAL, it has lost promises and must rejoin as a new member. That
// also holds for an answer that arrives after it has stopped waiting. PROTOCOL.md, W5.
//
// After a position from a peer's disk it keeps its votes until it hears a leader (W6). All nodes
// may have been restored from snapshots that are seconds apart, and a disaster recovery then needs
// those votes.

// recallRetries is how many retry intervals the rollback check waits for further answers. After
// that the acceptor asks the remaining nodes once per recallRetries intervals.
const recallRetries = 8

// rollbackCheck is the state of the check.
type rollbackCheck struct {
	asks     bool    // while set, the acceptor neither promises nor votes
	waits    NodeSet // nodes that are yet to answer
	answered NodeSet
	counting NodeSet // proposers and learners: only they record WAL positions
	epoch    Epoch   // latest membership heard of
	members  NodeSet // its acceptors
	retry    Time
	next     Time // when to ask again
	until    Time // when to stop waiting for all nodes; 0 before the first step

	log   uint64            // end of the WAL at startup; 0 after rejoining
	acked group.WALPosition // highest position in any answer
	by    NodeID            // sender of that answer

	behind bool // a peer knows a vote that its WAL lacks; that is marked on disk
	plain  bool // a peer has found that the WAL is only older, and has not diverged
	led    bool // a node that has answered has sent a heartbeat since then
	told   bool // an event has told of the refusal

	sources     group.Sources // of this run
	source      Incarnation   // the latest of them
	manySources bool          // some did not fit

	incarnation Incarnation // this run of the acceptor
	detected    bool        // it lost its vote in this run
	startFlag   uint8       // FlagRestarted or FlagNew, until the cluster is seen to run (S1)
}

// Recall starts the rollback check: before it promises or votes, the acceptor asks all other nodes
// which WAL position it has acknowledged. log is the last group commit of its WAL. Call it before
// the first step.
func (a *Acceptor) Recall(log uint64, retry Time) {
	r := &a.rollback
	r.log = log
	a.RecallAgain(retry)
	r.startFlag = wire.FlagRestarted
	if a.promised == 0 {
		r.startFlag = wire.FlagNew
	}
}

// RecallAgain repeats the rollback check of a running acceptor. Call it when another process may
// have voted under its id meanwhile.
func (a *Acceptor) RecallAgain(retry Time) {
	r, m := &a.rollback, &a.cfg.Members
	r.asks = true
	r.answered = 0
	r.until = 0
	r.retry = retry
	r.counting = wire.SetOfAll(m.Proposers) | wire.SetOfAll(m.Learners)
	r.waits = (r.counting | wire.SetOfAll(m.Acceptors)) &^ wire.SetOf(a.cfg.ID)
	r.follow(&a.members)
}

// checkRollback sends requests and handles answers, before anything else in a burst. It reports
// whether the acceptor may promise and vote. If some nodes stay silent, the acceptor waits until it
// makes a quorum with those that answered: before that nobody needs its vote.
func (a *Acceptor) checkRollback(now Time, in []Message, out *Outbox) bool {
	r := &a.rollback
	if r.until == 0 {
		r.next, r.until = now, now+recallRetries*r.retry
	}
	for i := range in {
		switch m := &in[i]; m.Kind {
		case wire.KindWord:
			a.onWord(now, m)
		case wire.KindHeartbeat:
			r.led = r.led || (r.plain && r.answered.Has(m.From))
		case wire.KindMembers: // the members in its WAL may be gone for good
			if next, ok := wire.MembershipIn(m); ok {
				r.follow(&next)
			}
		}
	}
	waitedEnough := now >= r.until && r.quorate(a.cfg.ID)
	if !r.asks || r.waits == 0 || waitedEnough {
		if r.asks && !r.behind {
			r.waits, r.next = r.waits&r.counting, now+recallRetries*r.retry
		}
		mustDrop := a.lacks(r.acked) || r.led
		if mustDrop {
			r.asks = !a.dropVote(out)
		} else {
			r.asks = r.behind
		}
	}
	a.tellRefusal(out)
	r.ask(now, out)
	if !r.asks {
		return true
	}
	for i := range in {
		if in[i].Kind == wire.KindRecall {
			a.onRecall(&in[i], out)
		}
	}
	return false
}

// tellRefusal emits an event the first time that the acceptor is refused.
func (a *Acceptor) tellRefusal(out *Outbox) {
	r := &a.rollback
	if r.told || !r.behind || r.by == 0 {
		return
	}
	r.told = true
	e := Event{Kind: EventRefused, Node: r.by}
	if !r.plain {
		e.Count = 1
	}
	outbox.Emit(out, e)
}

// lacks reports whether the acceptor has a vote, and its WAL ended before a position at its start.
func (a *Acceptor) lacks(w group.WALPosition) bool {
	own := group.WALPosition{JoinEpoch: a.joinEpoch, Sequence: a.rollback.log}
	return a.joinEpoch != 0 && w.IsAfter(own)
}

// hasBegun reports whether this run of the acceptor has ever started the check.
func (r *rollbackCheck) hasBegun() bool { return r.retry != 0 }

// open reports whether an answer is missing, or is yet to be acted on.
func (r *rollbackCheck) open() bool { return r.asks || r.waits != 0 }

// ask requests the acknowledged WAL position from the nodes that have not answered, if that is due.
func (r *rollbackCheck) ask(now Time, out *Outbox) {
	if now < r.next {
		return
	}
	r.next = now + r.retry
	if !r.asks {
		r.next = now + recallRetries*r.retry
	}
	for rest := r.waits; rest != 0; rest &= rest - 1 {
		out.Send(wire.KindRecall, rest.Least()).Flags = wire.FlagRecorded
	}
}

// follow adopts a membership if it is newer.
func (r *rollbackCheck) follow(m *Membership) {
	if m.Epoch <= r.epoch {
		return
	}
	r.epoch, r.members = m.Epoch, 0
	for _, v := range m.Voters() {
		if v.Now {
			r.members |= wire.SetOf(v.Node)
		}
	}
}

// quorate reports whether the members that have answered make a quorum with this acceptor.
func (r *rollbackCheck) quorate(self NodeID) bool {
	return ((r.answered | wire.SetOf(self)) & r.members).Len() >= wire.Quorum(r.members.Len())
}

// onWord handles a peer's report of this acceptor's acknowledged WAL position. The report leaves
// out what this run has acknowledged, so it counts even if it is late.
func (a *Acceptor) onWord(now Time, m *Message) {
	r := &a.rollback
	if !r.waits.Has(m.From) || wire.Recaller(m) != a.rollback.incarnation {
		return
	}
	r.until = now + recallRetries*r.retry
	r.waits &^= wire.SetOf(m.From)
	r.answered |= wire.SetOf(m.From)
	w := group.WALPosition{JoinEpoch: Epoch(m.Generation), Sequence: wire.WALPosition(m)}
	isOwn := a.joinEpoch != 0 && w.JoinEpoch >= a.joinEpoch // it may have rejoined since it asked
	switch {
	case m.Flags&wire.FlagDiverged != 0 && isOwn:
		// A learner or a proposer would bring the state of another history into the cluster (D3).
		r.plain = r.plain || !r.counting.Has(a.cfg.ID)
		r.by = m.From
		a.NoteBehind()
	case m.Flags&wire.FlagRecorded != 0 && w.JoinEpoch == a.joinEpoch:
		if a.lacks(w) {
			r.plain, r.by = true, m.From
			a.NoteBehind()
		}
	case w.IsAfter(r.acked):
		r.acked, r.by = w, m.From
	}
}

// NoteBehind tells an acceptor that its WAL lacks a vote that a peer knows. It is silent from then
// on. It rejoins as a new member once a peer has found that the WAL has not diverged, and it hears
// a leader (W6, D3).
func (a *Acceptor) NoteBehind() {
	a.rollback.behind = true
	a.rollback.asks = true
}

// noteSource records that the acceptor, and so its node, takes state from the sender of m.
func (a *Acceptor) noteSource(m *Message) {
	if r := &a.rollback; r.source != m.FromIncarnation {
		r.addSource(m)
	}
}

func (r *rollbackCheck) addSource(m *Message) {
	r.source = m.FromIncarnation
	isListed := r.sources.Add(group.Source{Node: m.From, Start: m.FromIncarnation})
	r.manySources = r.manySources || !isListed
}

// Sources returns the processes from which this run has taken state, and whether those are all.
func (a *Acceptor) Sources() (list group.Sources, complete bool) {
	return a.rollback.sources, !a.rollback.manySources
}

// IsBehind reports whether the acceptor is silent as NoteBehind says.
func (a *Acceptor) IsBehind() bool { return a.rollback.behind }

// dropVote discards the acceptor's vote and values, as if it had lost its disk. Its identity
// becomes the current incarnation, under which it can rejoin (M6). It reports false if the WAL is
// full.
func (a *Acceptor) dropVote(out *Outbox) bool {
	joinEpoch, identity := a.joinEpoch, a.cfg.Identity
	a.joinEpoch, a.cfg.Identity = 0, a.rollback.incarnation
	if !a.logMembers(out) {
		a.joinEpoch, a.cfg.Identity = joinEpoch, identity
		return false
	}
	a.retract(out)
	clear(a.slots)
	a.values.Clear()
	a.high, a.stored = a.low, 0
	a.rollback.detected, a.doubt = true, doubt{}
	a.rollback.behind = false
	a.rollback.plain = false
	a.rollback.led = false
	outbox.Emit(out, Event{Kind: EventWentBack, Node: a.rollback.by})
	return true
}

// onRecall answers a peer's rollback check if this node has no other role. Acceptors record no WAL
// positions of others.
func (a *Acceptor) onRecall(m *Message, out *Outbox) {
	if a.proposer.Of(a.cfg.ID) < 0 && a.learner.Of(a.cfg.ID) < 0 {
		(&group.Ledger{}).Answer(-1, m, out)
	}
}

// Asks reports whether the rollback check still keeps the acceptor from handling other messages.
func (a *Acceptor) Asks() bool { return a.rollback.asks }

// Deadline returns when the next Step is due if no message comes.
func (a *Acceptor) Deadline() Time {
	if a.repeated.more {
		return 0
	}
	if !a.rollback.open() || a.rollback.until == 0 {
		return wire.Never
	}
	return a.rollback.next
}

// Silence explains why the rollback check keeps the acceptor from voting, or returns "".
func (a *Acceptor) Silence() string {
	switch {
	case a.rollback.behind && a.rollback.plain:
		return outbox.BehindText + outbox.RecoveryAdvice
	case a.rollback.behind && a.rollback.by == 0:
		return outbox.MarkedText
	case a.rollback.behind:
		return outbox.DivergedText + outbox.RecoveryAdvice
	case a.rollback.asks:
		return "it has started, and needs the other nodes to confirm its log: start them"
	case a.rollback.detected && a.joinEpoch == 0:
		return outbox.RollbackText(a.rollback.by)
	}
	return ""
}

// onRecall answers an acceptor's rollback check if this node has no proposer.
func (l *Learner) onRecall(m *Message, out *Outbox) {
	if l.group.Proposer.Of(l.cfg.ID) < 0 {
		l.ledger.Answer(l.group.Acceptor.Of(m.From), m, out)
	}
}

// RecordPositions makes the learner add the acknowledged WAL positions that it hears to those of
// its node, and answer rollback checks from them too.
func (l *Learner) RecordPositions(to *group.Positions) { l.ledger.Recorded = to }

// RecordPositions is that of Learner.
func (p *Proposer) RecordPositions(to *group.Positions) { p.acceptors.Ledger.Recorded = to }
