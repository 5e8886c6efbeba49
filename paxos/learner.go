package paxos

import (
	"cmp"
	"fmt"

	"wirepaxos/paxos/internal/group"
	"wirepaxos/paxos/internal/link"
	"wirepaxos/paxos/internal/logclock"
	"wirepaxos/paxos/internal/outbox"
	"wirepaxos/paxos/internal/pool"
	"wirepaxos/paxos/internal/ring"
	"wirepaxos/paxos/internal/session"
	"wirepaxos/paxos/internal/tracker"
	"wirepaxos/paxos/internal/wire"
)

// LearnerConfig configures a learner. Times are nanoseconds.
type LearnerConfig struct {
	ID         NodeID
	Members    Members
	Window     int // instances above the delivered watermark; at least that of acceptors
	ValueBytes int // ring size for their values, a power of two
	MTU        int // length of a frame
	MaxValue   int // largest value, at most MaxValueBytes; 0: what fits a frame
	Lease      Time
	Retry      Time // interval between registration attempts
	Repair     Time // time without progress before the learner asks for missing instances
	Patience   Time // coalescing delay: how long a leader may hold an Accept to this learner
	// LeaderTimeout is the proposers' setting. A learner that hears no leader for several timeouts
	// asks not to be waited for; 0 disables that.
	LeaderTimeout Time
	Seed          uint64 // random, or answers to an earlier run might count for a read

	// Sessions is the capacity of the session table. SessionIdle is for how many instances a
	// session must be unused before a new one may replace it. 0 stands for MaxSessions and
	// SessionIdle. Both affect the replicated state, so all learners of a group need the same.
	Sessions    int
	SessionIdle Instance
	// Distance is the number of instances from a membership change until it takes effect. It must
	// be at least Window and must never change. 0 stands for Window.
	Distance Instance

	Level Level // the highest feature level that this learner and its application support
	// HoldLevel pins the feature level: the learner advertises no higher one than is in force.
	HoldLevel bool

	// Deliver gets every value once, in the same order on every learner. It must not block. d and
	// its Data are valid until it returns.
	Deliver func(d *Delivery)
	// Takes provides backpressure: it reports whether Deliver can accept a batch of n bytes. If
	// not, the learner waits and asks again. It may be nil.
	Takes func(n int) bool
	// NoGaps says that Deliver must not miss a value. The learner then stops instead of installing
	// a snapshot that skips values and lacks the application's state.
	NoGaps bool
	// TakesAll says that snapshots include the application's state, so installing one misses
	// nothing.
	TakesAll bool
	// Plain says that this learner cannot send the application's state. If others can, its copy
	// does not count for trimming.
	Plain bool

	Links *link.Table // to the other nodes; nil: links have no limits
	Pool  *pool.Pool  // the loop's buffer pool; nil: all values are copied

	Memory pool.Memory // for values; nil: the heap
}

// Delivery is a delivered value.
type Delivery struct {
	Instance   Instance
	Position   uint64 // among all delivered values, from 0
	Client     ClientID
	Sequence   uint64
	Generation uint32 // of the client's session; never lower than in an earlier Delivery
	Node       NodeID // of the client
	Time       Time   // the replicated clock, the same on every learner, in whole Ticks
	Data       []byte
	Level      Level // the feature level at which to apply it
}

// Learner is one learner of a group.
//
// For each instance it counts the ballot at which each acceptor accepted last, never one that was
// merely promised. An instance is chosen once a quorum accepted at one ballot ("Paxos Made Simple",
// section 2.3). The learner delivers instances in order, each only with the value that came with
// exactly that ballot.
type Learner struct {
	cfg          LearnerConfig
	next         Instance // the delivered watermark: everything below is delivered
	high         Instance // above every instance that the learner has heard of
	mask         Instance
	slots        []learnerSlot
	values       ring.Ring
	fragments    ring.Reassembler
	sessions     session.Table
	count        uint64 // of delivered values
	hash         uint64 // running, over delivered values
	time         logclock.Learner
	acceptor     group.Index
	voters       group.Voters // the membership as of next
	roster       Roster       // likewise
	ledger       group.Ledger
	proposer     group.Index
	clients      tracker.Leases
	replies      session.Replies
	delivery     Delivery
	register     registration
	repair       repair
	catchUp      catchUp
	fresh        freshness
	snapshot     snapshotState
	reads        reads
	levels       levels
	history      lineage
	journal      journalState
	leader       NodeID
	leaderBallot Ballot // the highest ballot heard from any leader
	announce     bool   // the leader has changed, and clients are yet to be told
	Counters     LearnerCounters
}

type learnerSlot struct {
	instance Instance
	votes    [MaxAcceptors]Ballot // the ballot at which each acceptor accepted last
	chosen   Ballot               // at which a quorum accepted; 0: none yet
	ballot   Ballot               // of the value held; 0: none
	at       uint64               // position of the value in the ring
	length   uint32               // of the value
}

// LearnerCounters count what a learner did.
type LearnerCounters struct {
	Delivered   uint64 // values
	Duplicates  uint64 // values chosen again, and not delivered again
	Rejected    uint64 // values, opens and closes without effect: no such session, or table full
	Opened      uint64 // sessions opened or resumed
	Instances   uint64 // delivered, no-ops included
	Noops       uint64 // delivered
	Unreadable  uint64 // malformed batches
	Overtaken   uint64 // batches skipped because a later leader's came first
	OutOfWindow uint64 // accepts and votes dropped: beyond the window
	StoreFull   uint64 // accepts dropped: no space for the value
	Forgotten   uint64 // times that all held values were dropped so that the next one fits
	Repeats     uint64 // ranges asked for by repair
	Repaired    uint64 // values that came by repair
	Transfers   uint64 // snapshots installed
	CaughtUp    uint64 // instances delivered from another learner's log
	Served      uint64 // snapshot messages sent
	VoidChanges uint64 // changes of the membership without effect: another one was chosen before
	Reborn      uint64 // votes ignored: the acceptor has restarted since it first voted
}

// NewLearner allocates a learner that has delivered nothing. It allocates nothing afterwards.
func NewLearner(cfg LearnerConfig, now Time) *Learner {
	checkWindow(cfg.Window)
	cfg.MTU = min(cfg.MTU, MaxMTU)
	checkValueBytes(cfg.ValueBytes, cfg.MTU, cfg.MaxValue)
	largest := wire.LargestBatch(cfg.MTU, cfg.MaxValue)
	checkSessions(&cfg)
	cfg.Distance = cmp.Or(cfg.Distance, Instance(cfg.Window))
	l := &Learner{
		cfg:    cfg,
		mask:   Instance(cfg.Window - 1),
		slots:  make([]learnerSlot, cfg.Window),
		values: ring.NewIn(cfg.Memory, cfg.ValueBytes).WithPool(cfg.Pool),
		fragments: ring.NewReassembler(wire.MinPeerMTU(cfg.MTU, cfg.MaxValue),
			largest).WithPool(cfg.Pool),
		sessions: session.NewTable(cfg.Sessions, cfg.SessionIdle),
		acceptor: group.NewIndex(cfg.Members.Acceptors),
		ledger:   group.Ledger{Durable: cfg.Members.Durable},
		proposer: group.NewIndex(cfg.Members.Proposers),
		clients:  tracker.NewLeases(),
		replies:  session.NewReplies(cfg.MTU),
		register: newRegistration(cfg.Members, now),
		journal:  journalState{deliverAt: wire.Never},
		snapshot: snapshotState{incoming: session.NewTable(cfg.Sessions, cfg.SessionIdle)},
		reads:    reads{due: wire.Never},
	}
	l.voters = group.NewVoters(&cfg.Members, &l.acceptor)
	l.onLow(cfg.Members.First)
	l.repair.source = int(cfg.Seed % uint64(len(cfg.Members.Acceptors)))
	return l
}

// Step handles a burst of messages and delivers what they complete.
func (l *Learner) Step(now Time, in []Message, out *Outbox) {
	if l.Ended() {
		for i := range in {
			if in[i].Kind == KindRecall { // it may be the only node that can prove a rollback
				l.onRecall(&in[i], out)
			}
		}
		l.end(out)
		return
	}
	for i := range in {
		m := &in[i]
		switch m.Kind {
		case KindAccept:
			l.onAccept(now, m)
		case KindAccepted:
			l.onAccepted(m)
		case KindStored:
			l.onStored(now, m)
		case KindHeartbeat:
			l.onHeartbeat(now, m, out)
		case KindTrimmed:
			if l.acceptor.Of(m.From) >= 0 {
				l.onLow(m.Low)
			}
		case KindOK:
			l.onOK(now, m, out)
		case KindHi:
			l.onHi(now, m, out)
		case KindDelete:
			if m.Flags&FlagClient != 0 {
				l.clients.Remove(m.From, m.FromIncarnation)
			}
		case KindReadMark:
			l.onReadMark(m)
		case KindHash:
			l.onHash(m)
		case KindRecall:
			l.onRecall(m, out)
		}
	}
	l.deliver(out)
	ring.EvictStale(&l.values, &l.fragments, l.position)
	l.journal.deliverAt = wire.Never
	if l.ready(l.next) {
		l.journal.deliverAt = now + journalRetry
	}
	if l.announce {
		l.announceLeader(out)
	}
	l.Tick(now, out)
}

// Tick runs the timers: registration, reads, repair.
func (l *Learner) Tick(now Time, out *Outbox) {
	if l.Ended() {
		l.end(out)
		return
	}
	l.clients.Expire(now, out)
	l.tickRegistration(now, out)
	if l.reads.served != l.reads.request {
		l.tickReads(now, out)
	}
	if l.Behind() {
		if !l.snapshot.told && !l.snapshot.quarantined {
			l.snapshot.told = true
			outbox.Emit(out, Event{Kind: EventBehind, Instance: l.snapshot.low})
		}
		return
	}
	l.snapshot.told, l.snapshot.stuck = false, false
	l.tickRepair(now, out)
}

// Deadline returns when the next Tick is due if no message comes.
func (l *Learner) Deadline() Time {
	if l.Ended() {
		return wire.Never
	}
	return min(l.register.next, l.repair.deadline(l), l.clients.Next, l.journal.deliverAt,
		l.reads.due)
}

// onAccept keeps a proposed value. Votes decide whether it is chosen.
func (l *Learner) onAccept(now Time, m *Message) {
	if !l.proposer.OwnBallot(m) {
		return
	}
	l.noteLeader(m)
	l.repair.newest = max(l.repair.newest, m.Instance)
	l.hold(now, m)
}

// slot returns the slot of an instance in the window, or nil. It clears a slot that still belongs
// to an earlier instance.
func (l *Learner) slot(i Instance) *learnerSlot {
	if i < l.next {
		return nil
	}
	if i-l.next > l.mask {
		l.Counters.OutOfWindow++
		return nil
	}
	s := &l.slots[i&l.mask]
	if s.instance != i {
		*s = learnerSlot{instance: i}
	}
	if i >= l.high {
		l.high = i + 1
	}
	return s
}

// onAccepted counts the votes of an acceptor. One message costs no more work than the window has
// instances, whatever its ranges.
func (l *Learner) onAccepted(m *Message) {
	k := l.acceptor.Of(m.From)
	if k < 0 || !l.ledger.Admit(k, m, &l.Counters.Reborn) {
		return
	}
	first, until := l.voters.Span(k, m.FromSeat)
	budget := l.mask + 1
	for list := m.Data; len(list) >= wire.AcceptedEntrySize; list = list[wire.AcceptedEntrySize:] {
		r, ok := wire.AcceptedRangeAt(list)
		if !ok {
			return
		}
		end := r.First + Instance(r.Count)
		if limit := l.next + l.mask + 1; end > limit {
			l.Counters.OutOfWindow++
			l.high = max(l.high, min(end, MaxInstance))
			end = limit
		}
		end = min(end, until)
		for i := max(r.First, l.next, first); i < end && budget > 0; i++ {
			budget--
			l.vote(i, k, m.Ballot)
		}
	}
}

// vote notes that acceptor k accepted at ballot b.
func (l *Learner) vote(i Instance, k int, b Ballot) {
	s := l.slot(i)
	if s == nil || s.votes[k] >= b {
		return
	}
	s.votes[k] = b
	// A later quorum may choose the same value at a higher ballot. Switch to it if the value of the
	// first ballot is missing: acceptors repeat a value only with its last ballot.
	if (s.chosen == 0 || s.ballot != s.chosen) && s.count(b) >= l.voters.Quorum(i) {
		s.chosen = b
	}
}

// count returns how many acceptors accepted last at ballot b.
func (s *learnerSlot) count(b Ballot) (n int) {
	for k := range s.votes {
		if s.votes[k] == b {
			n++
		}
	}
	return n
}

// onStored handles a value that an acceptor has retransmitted, and the vote for it.
func (l *Learner) onStored(now Time, m *Message) {
	k := l.acceptor.Of(m.From)
	if k < 0 || !l.ledger.Admit(k, m, &l.Counters.Reborn) {
		return
	}
	l.onLow(m.Low)
	if m.Instance >= l.next && m.Instance-l.next <= l.mask {
		if first, until := l.voters.Span(k, m.FromSeat); first <= m.Instance && m.Instance < until {
			l.vote(m.Instance, k, m.Ballot)
		}
		if l.hold(now, m) {
			l.Counters.Repaired++
			l.repair.noteFrames(wire.FrameCount(KindStored, l.cfg.MTU, int(m.Total)))
		}
	}
}

func (l *Learner) onHeartbeat(now Time, m *Message, out *Outbox) {
	if !l.proposer.OwnBallot(m) {
		return
	}
	if m.Epoch < l.voters.Membership.Epoch {
		outbox.SendMembers(&l.voters.Membership, m.From, out)
	}
	l.noteLeader(m)
	l.high = max(l.high, m.High)
	if m.Ballot == l.leaderBallot {
		l.catchUpBy(now, m)
		l.fresh.note(now, m.Ballot, l.catchUp.logEnd(m), l.next)
	}
}

// checkSessions sets the defaults of a configuration and panics if its limits are out of range.
func checkSessions(cfg *LearnerConfig) {
	cfg.Sessions = cmp.Or(cfg.Sessions, MaxSessions)
	cfg.SessionIdle = cmp.Or(cfg.SessionIdle, SessionIdle)
	if cfg.Sessions < 1 || cfg.Sessions > MaxSessions || cfg.SessionIdle > MaxInstance {
		panic(fmt.Sprintf("paxos: %d sessions, idle after %d instances: want 1 to %d, and at most %d",
			cfg.Sessions, cfg.SessionIdle, MaxSessions, MaxInstance))
	}
}

// wants reports whether the slot should hold the value of ballot b: that of the chosen ballot, or
// of the highest while none is chosen.
func (s *learnerSlot) wants(b Ballot) bool {
	if s.chosen != 0 {
		return b == s.chosen && b != s.ballot
	}
	return b > s.ballot
}

// hold keeps a wanted value until it is delivered, and reports whether it did. A value in fragments
// is kept when the last of them has come.
func (l *Learner) hold(now Time, m *Message) bool {
	s := l.slot(m.Instance)
	if s == nil || !s.wants(m.Ballot) {
		return false
	}
	value := m.Data
	if !wire.IsWhole(m) {
		l.repair.fragmented = max(l.repair.fragmented, m.Instance+1)
		if m.Instance == l.next {
			l.repair.since = now // the value is on its way
		}
		l.fragments.SetObsolete(l.next, 0)
		var done bool
		value, done = l.fragments.Add(now, ring.AcceptKey(m), m)
		if !done {
			return false
		}
	}
	if !l.makeRoom(m.Instance, len(value)) {
		l.Counters.StoreFull++
		return false
	}
	s.ballot, s.length, s.at = m.Ballot, uint32(len(value)), l.values.Put(m.Instance, value)
	return true
}

// makeRoom frees ring space and reports whether a value fits. For the next instance to deliver it
// drops all other values if necessary: repair fetches them again, and nothing else would free
// space.
func (l *Learner) makeRoom(i Instance, length int) bool {
	l.values.Rewind(l.next, l.position) // a learner's messages never reference the ring
	if l.values.Fits(length) {
		return true
	}
	l.values.Reclaim(l.next, l.position)
	l.values.Release()
	if !l.values.Fits(length) && i == l.next {
		l.forget()
	}
	return l.values.Fits(length)
}

// forget drops all held values. An instance that was chosen at several ballots now waits for the
// value of the highest: acceptors repeat a value only with the last ballot at which they accepted
// it.
func (l *Learner) forget() {
	l.values.Clear()
	l.values.Release()
	for at := range l.slots {
		s := &l.slots[at]
		s.ballot = 0
		for _, b := range s.votes {
			if b > s.chosen && s.count(b) >= l.voters.Quorum(s.instance) {
				s.chosen = b
			}
		}
	}
	l.Counters.Forgotten++
}

// position is the learner's ring.PositionFunc.
func (l *Learner) position(i Instance) *uint64 {
	if s := &l.slots[i&l.mask]; i >= l.next && s.instance == i && s.ballot != 0 {
		return &s.at
	}
	return nil
}

// Fragments counts the fragments of accepted and repaired values.
func (l *Learner) Fragments() FragmentCounters { return l.fragments.Counters }
