package paxos

import (
	"bytes"
	"fmt"

	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/logclock"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/pool"
	"wirepaxos/paxos/internal/core/ring"
	"wirepaxos/paxos/internal/core/tracker"
	"wirepaxos/paxos/internal/core/wire"
)

// AcceptorConfig configures an acceptor.
type AcceptorConfig struct {
	ID         NodeID
	Members    Members
	Window     int // instances kept above the low watermark, a power of two
	ValueBytes int // ring size for their values, a power of two
	MTU        int // length of a frame
	MaxValue   int // largest value, at most MaxValueBytes; 0: what fits a frame

	// Aggregate puts the votes of a burst into one Accepted, as ranges of instances. Otherwise each
	// instance has an Accepted of its own, as in the paper.
	Aggregate bool

	// Seat is the join epoch: FirstEpoch if the acceptor is in the first membership and has all its
	// promises. With 0 it must not vote until a membership change admits its Identity. Identity is
	// the incarnation since which it has lost no state; with 0 it cannot join.
	Seat     Epoch
	Identity Incarnation

	Links *link.Table // to the other nodes; nil: links have no limits
	Pool  *pool.Pool  // the loop's buffer pool; nil: all values are copied

	Memory pool.Memory // for values; nil: the heap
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
	joinEpoch  Epoch // epoch that admitted it; 0: it must not vote
	members    Membership
	promised   Ballot
	promisedTo Incarnation // incarnation of the ballot's proposer
	low        Instance    // the low watermark: everything below is trimmed
	high       Instance    // nothing is accepted at or above
	mask       Instance
	slots      []acceptorSlot
	values     ring.Ring
	stored     uint64 // instances in [low, high) that hold a value
	largest    uint64 // bytes that the largest value takes in the ring
	spare      uint64 // bytes of the ring that values of new instances leave free
	full       bool   // a value did not fit in this step
	fullAtLow  bool   // that value was for the instance at the low watermark
	leases     tracker.Leases
	learner    group.Index
	proposer   group.Index
	heard      lastLeader
	paged      paging
	clock      logclock.Acceptor
	votes      voteRanges
	fragments  ring.Reassembler
	repeated   repeats
	pending    []pendingRepeat
	readers    readers
	lease      diskLease
	wal        walState
	rollback   rollbackCheck
	doubt      doubt

	Counters AcceptorCounters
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
	Probes      uint64 // pre-votes answered
	Preempted   uint64 // refused: a higher ballot is promised
	BelowLow    uint64 // refused: the instance is trimmed
	OutOfWindow uint64 // refused: the instance lies beyond the window
	StoreFull   uint64 // refused: no space for the value
	Conflicts   uint64 // refused: another value at an equal ballot
	TooLarge    uint64 // refused: larger than the cluster's values may be
	Silent      uint64 // refused: the acceptor has no vote
	Repeated    uint64 // instances repeated
	Deferred    uint64 // Repeats cut short by the budget of a step
	Compactions uint64 // of the ring of values
	LogFull     uint64 // messages ignored because the WAL was full
}

// NewAcceptor allocates an acceptor. It allocates nothing afterwards.
func NewAcceptor(cfg AcceptorConfig) *Acceptor {
	checkWindow(cfg.Window)
	cfg.MTU = min(cfg.MTU, MaxMTU)
	checkValueBytes(cfg.ValueBytes, cfg.MTU, cfg.MaxValue)
	largest := wire.LargestBatch(cfg.MTU, cfg.MaxValue)
	return &Acceptor{
		cfg:       cfg,
		joinEpoch: cfg.Seat,
		members:   cfg.Members.FirstMembership(),
		low:       cfg.Members.First,
		high:      cfg.Members.First,
		mask:      Instance(cfg.Window - 1),
		slots:     make([]acceptorSlot, cfg.Window),
		values:    ring.NewIn(cfg.Memory, cfg.ValueBytes).WithPool(cfg.Pool),
		leases:    tracker.NewLeases(),
		largest:   ring.RecordSize(largest),
		spare:     max(2*ring.RecordSize(largest), uint64(cfg.ValueBytes)/8),
		learner:   group.NewIndex(cfg.Members.Learners),
		proposer:  group.NewIndex(cfg.Members.Proposers),
		votes:     newVoteRanges(cfg.MTU, cfg.Aggregate),
		fragments: ring.NewReassemblerIn(cfg.Memory, wire.MinPeerMTU(cfg.MTU, cfg.MaxValue),
			largest).WithPool(cfg.Pool),
		pending:  make([]pendingRepeat, 0, maxPendingRepeats),
		wal:      walState{durable: cfg.Members.Durable, reserve: LogReserve(largest)},
		rollback: rollbackCheck{incarnation: cfg.Identity},
		lease:    diskLease{until: wire.Never},
	}
}

func checkWindow(n int) {
	if n < 2 || n&(n-1) != 0 {
		panic(fmt.Sprintf("paxos: window of %d instances, want a power of two", n))
	}
}

// checkValueBytes panics unless a ring of n bytes holds four of the largest batches.
func checkValueBytes(n, mtu, maxValue int) {
	if mtu < MinMTU || mtu > MaxMTU {
		panic(fmt.Sprintf("paxos: frames of %d bytes, want %d to %d", mtu, MinMTU, MaxMTU))
	}
	if minimum := 4 * wire.LargestBatch(mtu, maxValue); n < minimum || n&(n-1) != 0 {
		panic(fmt.Sprintf("paxos: %d bytes for values, want a power of two of at least %d: "+
			"four of the largest batches", n, minimum))
	}
}

// Step handles a burst of messages.
func (a *Acceptor) Step(now Time, in []Message, out *Outbox) {
	a.reclaim()
	a.repeated = repeats{}
	if a.wal.restored {
		a.resume(now)
	}
	a.leases.Expire(now, out)
	if a.rollback.open() && !a.checkRollback(now, in, out) {
		return
	}
	if a.wal.changing && !a.saveMembers(out) {
		return
	}
	for i := range in {
		m := &in[i]
		switch m.Kind {
		case wire.KindAccept:
			a.onAccept(now, m, out)
		case wire.KindPrepare:
			a.onPrepare(now, m, out)
		case wire.KindHeartbeat:
			a.onHeartbeat(now, m, out)
		case wire.KindProbe:
			a.onPreVote(now, m, out)
		case wire.KindRepeat:
			a.onRepeat(m, out)
		case wire.KindMembers:
			a.onMembers(m, out)
		case wire.KindRead:
			a.onRead(now, m)
		case wire.KindRecall:
			a.onRecall(m, out)
		case wire.KindHi:
			a.onHi(now, m, out)
		case wire.KindDelete:
			if m.Flags&wire.FlagClient == 0 {
				a.leases.Remove(m.From, m.FromIncarnation)
			}
		}
	}
	a.votes.flush(a, out)
	if len(a.pending) > 0 {
		a.sendPending(out)
	}
	if a.readers.asked != 0 {
		a.answerReads(out)
	}
	if a.wal.rewriting {
		a.rewrite(out)
	}
	a.logClockToo(now, out)
}

// Tick expires leases when no messages arrive.
func (a *Acceptor) Tick(now Time, out *Outbox) { a.leases.Expire(now, out) }

// onAccept answers phase 2a.
func (a *Acceptor) onAccept(now Time, m *Message, out *Outbox) {
	switch {
	case !a.proposer.OwnBallot(m):
		return
	case a.joinEpoch == 0:
		a.refuseToVote(m, out)
		return
	case a.outdated(m): // P2
		a.Counters.Preempted++
		a.preempt(m, out)
		return
	}
	a.noteSource(m)
	if m.Epoch <= a.members.Epoch { // trim only if the sender's membership is known (M3)
		a.trim(m.Low)
	}
	a.heard = lastLeader{leader: m.Ballot, at: now}
	switch {
	case now < a.lease.votesFrom: // A2; the leader sends it again
		return
	case m.Instance < a.low:
		a.Counters.BelowLow++
		if m.Offset == 0 {
			a.tellTrimmed(m.From, out)
		}
		return
	case m.Instance-a.low > a.mask:
		a.Counters.OutOfWindow++
		a.refuse(m, wire.ReasonOutOfWindow, out)
		return
	case ring.RecordSize(int(m.Total)) > a.largest, a.fragments.Disabled() && !wire.IsWhole(m):
		a.Counters.TooLarge++
		a.refuse(m, wire.ReasonTooLarge, out)
		return
	}
	if !wire.IsWhole(m) {
		a.onFragment(now, m, out)
		return
	}
	a.accept(m, out)
}

// onFragment stores a fragment, and accepts the value once it is complete. A fragment alone causes
// no vote and no promise. Each fragment's ballot is checked against the promise (P2), so a higher
// promise in between stops the value.
//
// A fragment of a value that is already accepted at this ballot means that the vote was lost.
func (a *Acceptor) onFragment(now Time, m *Message, out *Outbox) {
	if s := a.slot(m.Instance); s != nil && s.ballot == m.Ballot {
		end := int(m.Offset) + len(m.Data)
		if m.Total != s.length || end > int(s.length) ||
			!bytes.Equal(a.values.Get(s.at, s.length)[m.Offset:end], m.Data) {
			a.Counters.Conflicts++
			value := *m
			value.Offset = 0
			a.refuse(&value, wire.ReasonConflict, out)
			return
		}
		a.Counters.Again++
		a.votes.add(a, everyone, m.Ballot, m.Instance, out)
		return
	}
	a.fragments.SetObsolete(a.low, a.promised)
	value, done := a.fragments.Add(now, ring.AcceptKey(m), m)
	if !done {
		return
	}
	complete := *m
	complete.Offset, complete.Data = 0, value
	a.accept(&complete, out)
}

// accept stores a whole value and votes for it. The caller has checked the ballot (P2).
func (a *Acceptor) accept(m *Message, out *Outbox) {
	a.checkVote(m)
	if a.wal.durable && !a.logFits(len(m.Data), m.Instance == a.low, out) {
		return
	}
	if reason := a.store(m, out); reason != wire.ReasonNone {
		a.refuse(m, reason, out)
		return
	}
	a.promised, a.promisedTo = m.Ballot, m.FromIncarnation
	a.votes.add(a, everyone, m.Ballot, m.Instance, out)
}

// checkVote panics if a vote for m would break a promise (P2), or overwrite an instance that is not
// trimmed (P5).
func (a *Acceptor) checkVote(m *Message) {
	if m.Ballot < a.promised || m.Instance-a.low > a.mask {
		a.panicOnVote(m)
	}
}

func (a *Acceptor) panicOnVote(m *Message) {
	panic(fmt.Sprintf("paxos: acceptor %d would vote in instance %d at ballot %v, but has "+
		"promised %v and holds %d instances from %d on",
		a.cfg.ID, m.Instance, m.Ballot, a.promised, a.cfg.Window, a.low))
}

// outdated reports whether m's ballot is below the promised one, or promised to another
// incarnation.
func (a *Acceptor) outdated(m *Message) bool {
	if m.Ballot == a.promised {
		return m.FromIncarnation != a.promisedTo
	}
	return m.Ballot < a.promised
}

// preempt refuses m because its ballot is outdated. Only the first fragment of a value is answered.
func (a *Acceptor) preempt(m *Message, out *Outbox) {
	if m.Offset > 0 {
		return
	}
	p := out.Send(wire.KindPreempted, m.From)
	p.Ballot = m.Ballot
	p.Promised = max(a.promised, m.Ballot)
	p.Instance = m.Instance
}

// refuse refuses m for any other reason. Only the first fragment of a value is answered.
func (a *Acceptor) refuse(m *Message, reason wire.Reason, out *Outbox) {
	if m.Offset > 0 {
		return
	}
	r := out.Send(wire.KindRefused, m.From)
	r.Ballot = m.Ballot
	r.Instance = m.Instance
	r.Reason = reason
	wire.SetAcceptorIdentity(r, a.cfg.Identity)
}

// refuseToVote answers m with Refused, for an acceptor without a join epoch. It may have lost its
// promises, so a vote could break one of them (P1, P2). The leader readmits it with a membership
// change.
func (a *Acceptor) refuseToVote(m *Message, out *Outbox) {
	a.Counters.Silent++
	a.refuse(m, wire.ReasonAmnesia, out)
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

// Seat returns the join epoch: that of the membership which admitted the acceptor. It is 0 if the
// acceptor has no vote.
func (a *Acceptor) Seat() Epoch { return a.joinEpoch }

// Identity returns the incarnation since which the acceptor has lost no state; 0: it cannot join.
func (a *Acceptor) Identity() Incarnation { return a.cfg.Identity }

// Learners returns the number of registered learners.
func (a *Acceptor) Learners() int { return len(a.leases.Live()) }

// Fragments counts the fragments of accepted values.
func (a *Acceptor) Fragments() FragmentCounters { return a.fragments.Counters }

// voteRanges gathers the votes of a step and sends them as ranges of instances.
type voteRanges struct {
	to     NodeID // one node that asked, or everyone
	ballot Ballot
	ranges []wire.AcceptedRange
	single bool // do not aggregate the votes that go to everyone
}

// everyone stands for the ballot's proposer and all registered learners.
const everyone NodeID = 0

// maxRange bounds the length of a range, which has 32 bits on the wire.
const maxRange = 1 << 31

func newVoteRanges(mtu int, aggregate bool) voteRanges {
	return voteRanges{ranges: make([]wire.AcceptedRange, 0,
		wire.Capacity(wire.KindAccepted, mtu)/wire.AcceptedEntrySize), single: !aggregate}
}

// add adds the vote for an instance. It first flushes the pending votes if they have another
// receiver or ballot, or fill a frame.
func (v *voteRanges) add(a *Acceptor, to NodeID, b Ballot, i Instance, out *Outbox) {
	single := v.single && to == everyone
	if n := len(v.ranges); n > 0 && v.to == to && v.ballot == b {
		r := &v.ranges[n-1]
		switch r.First + Instance(r.Count) {
		case i + 1:
			return // each fragment of an accepted value adds the same vote
		case i:
			if !single && r.Count < maxRange {
				r.Count++
				return
			}
		}
	}
	if v.to != to || v.ballot != b || single || len(v.ranges) == cap(v.ranges) {
		v.flush(a, out)
		v.to, v.ballot = to, b
	}
	v.ranges = append(v.ranges, wire.AcceptedRange{First: i, Count: 1})
}

// flush sends what was gathered. A node that is both proposer and learner gets one message, which
// it gives to both roles.
func (v *voteRanges) flush(a *Acceptor, out *Outbox) {
	if len(v.ranges) == 0 {
		return
	}
	list := out.Bytes(len(v.ranges) * wire.AcceptedEntrySize)
	if list != nil {
		for i, r := range v.ranges {
			wire.PutAcceptedRange(list[i*wire.AcceptedEntrySize:], r)
		}
	}
	v.ranges = v.ranges[:0]
	if v.to != everyone {
		v.send(v.to, list, out)
		return
	}
	leader := v.ballot.Proposer()
	v.send(leader, list, out)
	for _, id := range a.leases.Live() {
		if id != leader && !a.leases.Of[id].Lagging {
			v.send(id, list, out)
		}
	}
}

func (v *voteRanges) send(to NodeID, list []byte, out *Outbox) {
	m := outbox.SendAfter(out, wire.KindAccepted, to)
	m.Ballot, m.Data = v.ballot, list
}
