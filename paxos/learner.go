package paxos

import (
	"cmp"

	"wirepaxos/paxos/internal/link"
	"wirepaxos/paxos/internal/pool"
)

// LearnerConfig configures a learner. Times are nanoseconds.
type LearnerConfig struct {
	ID         NodeID
	Members    Members
	Window     int // instances above the delivered watermark; at least that of acceptors
	ValueBytes int // bytes kept for their values, a power of two
	MTU        int // length of a frame
	MaxValue   int // largest value, at most MaxValueBytes; 0: what fits a frame
	Lease      Time
	Retry      Time // between two tries to register
	Repair     Time // without progress after which the learner asks for a gap
	Patience   Time // for which a leader may hold back an Accept to this learner
	// LeaderTimeout is that of the proposers. A learner that hears no leader for several of them
	// says that nobody shall wait for it; 0: it never does.
	LeaderTimeout Time
	Seed          uint64 // random, or late answers might count for a read

	// Sessions is how many client sessions the learner keeps, and SessionIdle how many instances a
	// session must have been unused to give way to a new one; 0 stands for MaxSessions and
	// SessionIdle. They are part of the replicated state: all learners of a group need the same.
	Sessions    int
	SessionIdle Instance
	// Distance is how many instances after its own a change of the membership takes effect: at
	// least Window, and the same for ever. 0 stands for Window.
	Distance Instance

	Level Level // the highest that this learner and its application can apply
	// HoldLevel keeps the level in force from rising: the learner claims to apply no higher one.
	HoldLevel bool

	// Deliver gets every value once, in the same order on every learner. It must not block. d and
	// its Data are valid until it returns.
	Deliver func(d *Delivery)
	// Takes reports whether Deliver has room for the values of a batch of n bytes. If not, the
	// learner waits and asks again. It may be nil.
	Takes func(n int) bool
	// NoGaps says that Deliver must not miss a value. The learner then stops where it would have to
	// take state from another learner that has delivered more values: that state lacks what the
	// application made of them.
	NoGaps bool
	// TakesAll says that the state of another learner comes with that of its application: nothing
	// is missed then.
	TakesAll bool
	// Plain says that this learner cannot give the application's state to another one. Where others
	// can, the log is not trimmed on the strength of its copy.
	Plain bool

	Links *link.Table // to the other nodes; nil: links have no limits
	Pool  *pool.Pool  // of the loop; nil: all values are copied
}

// Delivery is a delivered value.
type Delivery struct {
	Instance   Instance
	Position   uint64 // among all delivered values, from 0
	Client     ClientID
	Sequence   uint64
	Generation uint32 // of the client's session; never lower than in an earlier Delivery
	Node       NodeID // of the client
	Time       Time   // the log's clock, the same on every learner, in whole Ticks
	Data       []byte
	Level      Level // by which rules to apply it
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
	saved        Instance // of a durable learner: everything below is on disk
	deliverAt    Time     // when to deliver what the journal had no room for
	high         Instance // above every instance that the learner has heard of
	newest       Instance // the highest that an Accept came for
	fragmented   Instance // above every instance whose value came in fragments
	mask         Instance
	slots        []learnerSlot
	values       byteRing
	pieces       fragments
	sessions     sessions
	count        uint64 // of delivered values
	hash         uint64 // running, over delivered values
	time         logTime
	acceptor     places
	seats        seats // who votes; as of next
	voters       voters
	proposer     places
	clients      leases
	replies      replies
	delivery     Delivery
	register     registration
	repair       repair
	catchUp      catchUp
	fresh        freshness
	state        lack
	reads        reads
	levels       levels
	leader       NodeID
	leaderBallot Ballot // the highest ballot heard from any leader
	announce     bool   // the leader has changed, and clients are yet to be told
	missed       uint64 // values that the application cannot get any more: delivery has stopped
	frozen       bool   // the state is being replaced: nothing is delivered
	copied       bool   // what is delivered goes into Outbox.Log, whatever the storage is
	Counters     LearnerCounters
	history      lineage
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
	Rejected    uint64 // values, opens and closes chosen in vain: no such session, or no room
	Opened      uint64 // sessions opened or resumed
	Instances   uint64 // delivered, no-ops included
	Noops       uint64 // delivered
	Unreadable  uint64 // malformed batches
	Overtaken   uint64 // batches without effect: a later leader's come before them
	OutOfWindow uint64 // accepts and votes dropped: beyond the window
	StoreFull   uint64 // accepts dropped: no room for the value
	Forgotten   uint64 // times that all held values were dropped to make room for the next one
	Repeats     uint64 // ranges asked for by repair
	Repaired    uint64 // values that came by repair
	Transfers   uint64 // states taken from another learner
	Served      uint64 // messages with state sent to others
	VoidChanges uint64 // changes of the membership without effect: another one was chosen before
	Reborn      uint64 // votes not counted: the acceptor had voted in an earlier incarnation
}

// NewLearner allocates a learner that has delivered nothing. It allocates nothing afterwards.
func NewLearner(cfg LearnerConfig, now Time) *Learner {
	checkWindow(cfg.Window)
	cfg.MTU = min(cfg.MTU, MaxMTU)
	checkValueBytes(cfg.ValueBytes, cfg.MTU, cfg.MaxValue)
	largest := largestBatch(cfg.MTU, cfg.MaxValue)
	checkSessions(&cfg)
	cfg.Distance = cmp.Or(cfg.Distance, Instance(cfg.Window))
	l := &Learner{
		cfg:       cfg,
		mask:      Instance(cfg.Window - 1),
		slots:     make([]learnerSlot, cfg.Window),
		values:    newByteRing(cfg.ValueBytes).withPool(cfg.Pool),
		pieces:    newFragments(leastMTU(cfg.MTU, cfg.MaxValue), largest).withPool(cfg.Pool),
		sessions:  newSessions(cfg.Sessions, cfg.SessionIdle),
		acceptor:  placesOf(cfg.Members.Acceptors),
		voters:    voters{durable: cfg.Members.Durable},
		proposer:  placesOf(cfg.Members.Proposers),
		clients:   newLeases(),
		replies:   newReplies(cfg.MTU),
		register:  newRegistration(cfg.Members, now),
		deliverAt: never,
		state:     lack{incoming: newSessions(cfg.Sessions, cfg.SessionIdle)},
		reads:     reads{due: never},
	}
	l.seats = newSeats(&cfg.Members, &l.acceptor)
	l.onLow(cfg.Members.First)
	l.repair.turn = int(cfg.Seed % uint64(len(cfg.Members.Acceptors)))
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
			if l.acceptor.of(m.From) >= 0 {
				l.onLow(m.Low)
			}
		case KindOK:
			l.onOK(now, m, out)
		case KindHi:
			l.onHi(now, m, out)
		case KindDelete:
			if m.Flags&FlagClient != 0 {
				l.clients.remove(m.From, m.FromIncarnation)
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
	if l.values.holdsAny() || l.pieces.pooled != 0 {
		l.values.evict(l.position)
		l.pieces.evict()
	}
	if l.deliverAt = never; l.ready(l.next) {
		l.deliverAt = now + journalRetry
	}
	if l.announce {
		l.announceLeader(out)
	}
	l.Tick(now, out)
}

// Tick does what is due by time: registration, reads, repair.
func (l *Learner) Tick(now Time, out *Outbox) {
	if l.Ended() {
		l.end(out)
		return
	}
	l.clients.expire(now, out)
	l.tickRegistration(now, out)
	if l.reads.served != l.reads.question {
		l.tickReads(now, out)
	}
	if l.Behind() {
		if !l.state.told && !l.state.quarantined {
			l.state.told = true
			out.event(Event{Kind: EventBehind, Instance: l.state.low})
		}
		return
	}
	l.state.told, l.state.stuck = false, false
	l.tickRepair(now, out)
}

// Deadline returns when the next Tick is due if no message comes.
func (l *Learner) Deadline() Time {
	if l.Ended() {
		return never
	}
	return min(l.register.next, l.repair.deadline(l), l.clients.next, l.deliverAt, l.reads.due)
}

// onAccept keeps a proposed value. Votes decide whether it is chosen.
func (l *Learner) onAccept(now Time, m *Message) {
	if !l.proposer.ownBallot(m) {
		return
	}
	l.noteLeader(m)
	l.newest = max(l.newest, m.Instance)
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
	k := l.acceptor.of(m.From)
	if k < 0 || !l.voters.admit(k, m, &l.Counters.Reborn) {
		return
	}
	first, until := l.seats.span(k, m.FromSeat)
	budget := l.mask + 1
	for list := m.Data; len(list) >= acceptedEntrySize; list = list[acceptedEntrySize:] {
		r, ok := acceptedRangeAt(list)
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
	// A later quorum chose the same value at a higher ballot. Take that ballot if the value did not
	// come at the first: acceptors repeat a value only with the last ballot.
	if (s.chosen == 0 || s.ballot != s.chosen) && s.count(b) >= l.seats.quorum(i) {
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

// onStored takes an acceptor's answer to a Repeat: a value and the vote for it.
func (l *Learner) onStored(now Time, m *Message) {
	k := l.acceptor.of(m.From)
	if k < 0 || !l.voters.admit(k, m, &l.Counters.Reborn) {
		return
	}
	l.onLow(m.Low)
	if m.Instance >= l.next && m.Instance-l.next <= l.mask {
		if first, until := l.seats.span(k, m.FromSeat); first <= m.Instance && m.Instance < until {
			l.vote(m.Instance, k, m.Ballot)
		}
		if l.hold(now, m) {
			l.Counters.Repaired++
			l.repair.noteFrames(frameCount(KindStored, l.cfg.MTU, int(m.Total)))
		}
	}
}

func (l *Learner) onHeartbeat(now Time, m *Message, out *Outbox) {
	if !l.proposer.ownBallot(m) {
		return
	}
	if m.Epoch < l.seats.members.Epoch {
		l.seats.members.tell(m.From, out)
	}
	l.noteLeader(m)
	l.high = max(l.high, m.High)
	if m.Ballot == l.leaderBallot {
		l.catchUpBy(now, m)
		l.fresh.note(now, m, l.next)
	}
}
