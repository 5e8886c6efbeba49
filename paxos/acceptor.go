package paxos

import (
	"bytes"
	"fmt"

	"wirepaxos/paxos/internal/link"
	"wirepaxos/paxos/internal/pool"
)

// AcceptorConfig configures an acceptor.
type AcceptorConfig struct {
	ID         NodeID
	Members    Members
	Window     int // instances kept above the low watermark, a power of two
	ValueBytes int // bytes kept for their values, a power of two
	MTU        int // length of a frame
	MaxValue   int // largest value, at most MaxValueBytes; 0: what fits a frame

	// Aggregate puts the votes of a burst into one Accepted, as ranges of instances. Otherwise each
	// instance has an Accepted of its own, as in the paper.
	Aggregate bool

	// Seat is FirstEpoch if the acceptor is in the first membership and remembers all that it ever
	// promised; else 0: it must not vote until it is let in, by its identity. That is the
	// incarnation since which it remembers; 0: it may not be let in.
	Seat     Epoch
	Identity Incarnation

	Links *link.Table // to the other nodes; nil: links have no limits
	Pool  *pool.Pool  // of the loop; nil: all values are copied
}

// Acceptor is one acceptor of a group.
//
// For each instance of its window it keeps the ballot and value that it accepted last. One promised
// ballot holds for all instances. ("Paxos Made Simple", section 2.2; section 3: a leader executes
// phase 1 for infinitely many instances at once.)
//
// Its rules, which PROTOCOL.md builds the proof of safety on:
//
//	P1  It never promises a lower ballot than before, and promises each ballot to one incarnation
//	    of its proposer: another one has lost its state directory and may reuse rounds.
//	P2  It accepts (b, v) only if b is at least the promised ballot, and then promises b too.
//	P3  A Promise reports the last accepted ballot and value of each instance that it covers.
//	P4  It says Accepted(b, i) only if the value stored for i is the one that came with b.
//	P5  It forgets an instance only below the low watermark: the learners with a live lease have
//	    delivered it.
type Acceptor struct {
	cfg        AcceptorConfig
	seat       Epoch // by which it votes; 0: it must not
	members    Membership
	promised   Ballot
	promisedTo Incarnation // of the ballot's proposer
	low        Instance    // the low watermark: everything below is trimmed
	high       Instance    // nothing is accepted at or above
	mask       Instance
	slots      []acceptorSlot
	values     byteRing
	stored     uint64 // instances in [low, high) that hold a value
	largest    uint64 // bytes that the largest value takes in the ring
	spare      uint64 // bytes of the ring that values of new instances leave free
	noRoom     bool   // a value found no room in this step
	lowNoRoom  bool   // one was of the instance at the low watermark
	leases     leases
	learner    places
	proposer   places
	heard      hearing
	paged      paging
	clock      keptClock
	votes      votes
	pieces     fragments
	repeated   repeats
	owed       []owed
	readers    readers
	Counters   AcceptorCounters

	// Of a durable acceptor (acceptor_log.go).
	durable     bool
	reserve     int  // bytes of the log
	changing    bool // the low watermark has not reached members.From yet
	restored    bool // from its log, and no step came since
	rewriting   bool
	rewriteNext Instance // to log anew
	rewriteLess int      // bytes by which a step's share is below rewriteBytes
	recall      recall
	begun       Incarnation // of this start
	wentBack    bool        // which cost it its seat in this start
}

type acceptorSlot struct {
	instance Instance
	ballot   Ballot // 0: nothing accepted
	at       uint64 // position of the value in the ring
	length   uint32 // of the value
}

// AcceptorCounters count what an acceptor did.
type AcceptorCounters struct {
	Prepares    uint64 // answered with a Promise
	Accepts     uint64 // votes for a value that was not stored yet
	Again       uint64 // votes for a stored value: a retry, or a higher ballot
	Probes      uint64 // of followers, answered
	Preempted   uint64 // refused: a higher ballot is promised
	BelowLow    uint64 // refused: the instance is trimmed
	OutOfWindow uint64 // refused: the instance lies beyond the window
	StoreFull   uint64 // refused: no room for the value
	Conflicts   uint64 // refused: another value at an equal ballot
	TooLarge    uint64 // refused: larger than the cluster's values may be
	Silent      uint64 // refused: the acceptor has no vote
	Repeated    uint64 // instances repeated
	Deferred    uint64 // Repeats cut short by the budget of a step
	Compactions uint64 // of the ring of values
	LogFull     uint64 // messages ignored: the log had no room for what they ask
}

// NewAcceptor allocates an acceptor. It allocates nothing afterwards.
func NewAcceptor(cfg AcceptorConfig) *Acceptor {
	checkWindow(cfg.Window)
	cfg.MTU = min(cfg.MTU, MaxMTU)
	checkValueBytes(cfg.ValueBytes, cfg.MTU, cfg.MaxValue)
	largest := largestBatch(cfg.MTU, cfg.MaxValue)
	return &Acceptor{
		cfg:      cfg,
		seat:     cfg.Seat,
		members:  cfg.Members.FirstMembership(),
		low:      cfg.Members.First,
		high:     cfg.Members.First,
		mask:     Instance(cfg.Window - 1),
		slots:    make([]acceptorSlot, cfg.Window),
		values:   newByteRing(cfg.ValueBytes).withPool(cfg.Pool),
		leases:   newLeases(),
		largest:  recordSize(largest),
		spare:    max(2*recordSize(largest), uint64(cfg.ValueBytes)/8),
		learner:  placesOf(cfg.Members.Learners),
		proposer: placesOf(cfg.Members.Proposers),
		votes:    newVotes(cfg.MTU, cfg.Aggregate),
		pieces:   newFragments(leastMTU(cfg.MTU, cfg.MaxValue), largest).withPool(cfg.Pool),
		owed:     make([]owed, 0, maxOwed),
		durable:  cfg.Members.Durable,
		reserve:  LogReserve(largest),
		begun:    cfg.Identity,
	}
}

func checkWindow(n int) {
	if n < 2 || n&(n-1) != 0 {
		panic(fmt.Sprintf("paxos: window of %d instances, want a power of two", n))
	}
}

// checkValueBytes panics unless a ring of n bytes has room for a few of the largest batches.
func checkValueBytes(n, mtu, maxValue int) {
	if mtu < MinMTU || mtu > MaxMTU {
		panic(fmt.Sprintf("paxos: frames of %d bytes, want %d to %d", mtu, MinMTU, MaxMTU))
	}
	if least := 4 * largestBatch(mtu, maxValue); n < least || n&(n-1) != 0 {
		panic(fmt.Sprintf("paxos: %d bytes for values, want a power of two of at least %d: "+
			"four of the largest batches", n, least))
	}
}

// Step handles a burst of messages.
func (a *Acceptor) Step(now Time, in []Message, out *Outbox) {
	a.makeRoom()
	a.repeated = repeats{}
	if a.restored {
		a.greet(now)
	}
	a.leases.expire(now, out)
	if a.recall.open() && !a.recallStep(now, in, out) {
		return
	}
	if a.changing && !a.saveMembers(out) {
		return
	}
	for i := range in {
		m := &in[i]
		switch m.Kind {
		case KindAccept:
			a.onAccept(now, m, out)
		case KindPrepare:
			a.onPrepare(now, m, out)
		case KindHeartbeat:
			a.onHeartbeat(now, m, out)
		case KindProbe:
			a.onProbe(now, m, out)
		case KindRepeat:
			a.onRepeat(m, out)
		case KindMembers:
			a.onMembers(m, out)
		case KindRead:
			a.onRead(m)
		case KindRecall:
			a.onRecall(m, out)
		case KindHi:
			a.onHi(now, m, out)
		case KindDelete:
			if m.Flags&FlagClient == 0 {
				a.leases.remove(m.From, m.FromIncarnation)
			}
		}
	}
	a.votes.flush(a, out)
	if len(a.owed) > 0 {
		a.sendOwed(out)
	}
	if a.readers.asked != 0 {
		a.answerReads(out)
	}
	if a.rewriting {
		a.rewrite(out)
	}
	a.logClockToo(now, out)
}

// Tick ends leases when no messages arrive.
func (a *Acceptor) Tick(now Time, out *Outbox) { a.leases.expire(now, out) }

// onAccept answers phase 2a.
func (a *Acceptor) onAccept(now Time, m *Message, out *Outbox) {
	switch {
	case !a.proposer.ownBallot(m):
		return
	case a.seat == 0:
		a.refuseToVote(m, out)
		return
	case a.outdated(m): // P2
		a.Counters.Preempted++
		a.preempt(m, out)
		return
	}
	if m.Epoch <= a.members.Epoch { // M3
		a.trim(m.Low)
	}
	a.heard = hearing{leader: m.Ballot, at: now}
	switch {
	case m.Instance < a.low:
		a.Counters.BelowLow++
		if m.Offset == 0 {
			a.tellTrimmed(m.From, out)
		}
		return
	case m.Instance-a.low > a.mask:
		a.Counters.OutOfWindow++
		a.refuse(m, ReasonOutOfWindow, out)
		return
	case recordSize(int(m.Total)) > a.largest, a.pieces.largest == 0 && !whole(m):
		a.Counters.TooLarge++
		a.refuse(m, ReasonTooLarge, out)
		return
	}
	if !whole(m) {
		a.onFragment(now, m, out)
		return
	}
	a.accept(m, out)
}

// onFragment keeps a fragment of a value. The last missing one completes the value, which the
// acceptor then accepts. Fragments are no votes and no promises. Each is held to P2, so a higher
// ballot that is promised meanwhile stops the value.
//
// A fragment of a value that was already accepted by this ballot means that the vote was lost.
func (a *Acceptor) onFragment(now Time, m *Message, out *Outbox) {
	if s := a.slot(m.Instance); s != nil && s.ballot == m.Ballot {
		end := int(m.Offset) + len(m.Data)
		if m.Total != s.length || end > int(s.length) ||
			!bytes.Equal(a.values.get(s.at, s.length)[m.Offset:end], m.Data) {
			a.Counters.Conflicts++
			value := *m
			value.Offset = 0
			a.refuse(&value, ReasonConflict, out)
			return
		}
		a.Counters.Again++
		a.votes.add(a, everyone, m.Ballot, m.Instance, out)
		return
	}
	a.pieces.setObsolete(a.low, a.promised)
	value, done := a.pieces.add(now, acceptName(m), m)
	if !done {
		return
	}
	complete := *m
	complete.Offset, complete.Data = 0, value
	a.accept(&complete, out)
}

// accept stores a whole value that P2 allows, and votes for it.
func (a *Acceptor) accept(m *Message, out *Outbox) {
	if a.durable && !a.hasRoom(len(m.Data), m.Instance == a.low, out) {
		return
	}
	if reason := a.store(m, out); reason != ReasonNone {
		a.refuse(m, reason, out)
		return
	}
	a.promised, a.promisedTo = m.Ballot, m.FromIncarnation
	a.votes.add(a, everyone, m.Ballot, m.Instance, out)
}

// outdated reports whether m's ballot is below the promised one, or promised to another
// incarnation.
func (a *Acceptor) outdated(m *Message) bool {
	return m.Ballot < a.promised || m.Ballot == a.promised && m.FromIncarnation != a.promisedTo
}

// preempt refuses m because its ballot is outdated. Only the first fragment of a value is answered.
func (a *Acceptor) preempt(m *Message, out *Outbox) {
	if m.Offset > 0 {
		return
	}
	p := out.send(KindPreempted, m.From)
	p.Ballot, p.Promised, p.Instance = m.Ballot, a.promised, m.Instance
}

// refuse refuses m for any other reason. Only the first fragment of a value is answered.
func (a *Acceptor) refuse(m *Message, reason Reason, out *Outbox) {
	if m.Offset > 0 {
		return
	}
	r := out.send(KindRefused, m.From)
	r.Ballot, r.Instance, r.Reason = m.Ballot, m.Instance, reason
	r.Token = uint64(a.cfg.Identity)
}

// refuseToVote answers for an acceptor without a seat. It may have lost its promises, and to vote
// could then break P1 and P2: it might promise or accept below what it promised before. The leader
// lets it in again.
func (a *Acceptor) refuseToVote(m *Message, out *Outbox) {
	a.Counters.Silent++
	a.refuse(m, ReasonAmnesia, out)
}

// slot returns what is stored for an instance of the window, or nil.
func (a *Acceptor) slot(i Instance) *acceptorSlot {
	if i < a.low || i-a.low > a.mask {
		return nil
	}
	s := &a.slots[i&a.mask]
	if s.ballot == 0 || s.instance != i {
		return nil
	}
	return s
}

// Promised returns the highest ballot that the acceptor promised, 0 if none.
func (a *Acceptor) Promised() Ballot { return a.promised }

// Low returns the low watermark: instances below are trimmed.
func (a *Acceptor) Low() Instance { return a.low }

// High returns the instance above the highest accepted one.
func (a *Acceptor) High() Instance { return a.high }

// Seat returns the epoch in which the acceptor was let in; 0: it has no vote.
func (a *Acceptor) Seat() Epoch { return a.seat }

// Identity returns the incarnation since which the acceptor remembers; 0: it may not be let in.
func (a *Acceptor) Identity() Incarnation { return a.cfg.Identity }

// Learners returns the number of registered learners.
func (a *Acceptor) Learners() int { return a.leases.n }
