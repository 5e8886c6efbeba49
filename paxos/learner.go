package paxos

import (
	"cmp"
	"fmt"

	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/level"
	"wirepaxos/paxos/internal/core/lineage"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/logclock"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/pool"
	"wirepaxos/paxos/internal/core/reads"
	"wirepaxos/paxos/internal/core/register"
	"wirepaxos/paxos/internal/core/repair"
	"wirepaxos/paxos/internal/core/ring"
	"wirepaxos/paxos/internal/core/session"
	"wirepaxos/paxos/internal/core/tracker"
	"wirepaxos/paxos/internal/core/votes"
	"wirepaxos/paxos/internal/core/wire"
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

	// Sessions is the capacity of the session table. SessionIdle is after how many instances a
	// new session may replace an unused one, whatever the time. 0 stands for MaxSessions and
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
	Level      Level  // the feature level at which to apply it
	Run        uint64 // see Learner.Run
}

// Learner is one learner of a group. It delivers the chosen instances in order.
//
// Learner applies the log to the replicated state, and coordinates parts that own the rest. The
// parts point to each other, so a Learner must not be copied.
type Learner struct {
	cfg LearnerConfig // Members is in group

	// The replicated state, as of the delivered watermark.
	group    group.View // with the membership
	history  lineage.History
	sessions session.Table
	time     logclock.Learner
	level    level.State
	roster   wire.Roster
	run      uint64 // see Run

	window   votes.Window          // votes and values above the watermark
	ledger   group.Ledger          // whose votes count
	register register.Registration // the leader, leases, progress reports
	repair   repair.Repair
	reads    reads.Index
	fresh    reads.Freshness
	snapshot snapshotState

	clients   tracker.Leases
	replies   session.Replies
	announced NodeID // the leader that the clients were told of

	delivery  Delivery
	deliverAt Time // when to retry a delivery that backpressure stopped
	copied    bool // deliveries go into Outbox.Log even without durable storage
	told      struct{ fork, outdated bool }
	Counters  LearnerCounters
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
		cfg:       cfg,
		sessions:  session.NewTable(cfg.Sessions, cfg.SessionIdle),
		level:     level.New(cfg.Level, cfg.HoldLevel),
		ledger:    group.Ledger{Durable: cfg.Members.Durable},
		snapshot:  snapshotState{incoming: session.NewTable(cfg.Sessions, cfg.SessionIdle)},
		clients:   tracker.NewLeases(),
		replies:   session.NewReplies(cfg.MTU),
		deliverAt: wire.Never,
	}
	g := &l.group
	w := &l.window
	c := &l.Counters
	l.group = group.NewView(cfg.ID, &cfg.Members, cfg.Links, cfg.Seed,
		group.Timers{Retry: cfg.Retry, LeaderTimeout: cfg.LeaderTimeout, Lease: cfg.Lease})
	l.window = votes.New(g, cfg.Window, ring.NewIn(cfg.Memory, cfg.ValueBytes).WithPool(cfg.Pool),
		ring.NewReassemblerIn(cfg.Memory, wire.MinPeerMTU(cfg.MTU, cfg.MaxValue),
			largest).WithPool(cfg.Pool),
		votes.Drops{OutOfWindow: &c.OutOfWindow, StoreFull: &c.StoreFull, Forgotten: &c.Forgotten})
	l.register = register.New(now, g, w, &l.level, cfg.snapshotFlags(), cfg.ValueBytes)
	l.repair = repair.New(repair.Config{Wait: cfg.Repair, Patience: cfg.Patience, MTU: cfg.MTU,
		Seed: cfg.Seed, Repeats: &c.Repeats}, g, w, &l.register)
	l.reads = reads.New(g, w, &l.register, cfg.Seed)
	return l
}

// checkSessions sets the defaults of a configuration and panics if its limits are out of range.
func checkSessions(cfg *LearnerConfig) {
	cfg.Sessions = cmp.Or(cfg.Sessions, MaxSessions)
	cfg.SessionIdle = cmp.Or(cfg.SessionIdle, wire.SessionIdle)
	if cfg.Sessions < 1 || cfg.Sessions > MaxSessions || cfg.SessionIdle > MaxInstance {
		panic(fmt.Sprintf("paxos: %d sessions, idle after %d instances: want 1 to %d, and at "+
			"most %d", cfg.Sessions, cfg.SessionIdle, MaxSessions, MaxInstance))
	}
}

// Step handles a burst of messages and delivers what they complete.
func (l *Learner) Step(now Time, in []Message, out *Outbox) {
	if l.Ended() {
		for i := range in {
			if in[i].Kind == wire.KindRecall { // it may be the only node that can prove a rollback
				l.onRecall(&in[i], out)
			}
		}
		l.end(out)
		return
	}
	for i := range in {
		m := &in[i]
		switch m.Kind {
		case wire.KindAccept:
			l.onAccept(now, m)
		case wire.KindAccepted:
			if k := l.group.Acceptor.Of(m.From); l.admits(k, m) {
				l.window.CountAccepted(k, m)
			}
		case wire.KindStored:
			l.onStored(now, m)
		case wire.KindHeartbeat:
			l.onHeartbeat(now, m, out)
		case wire.KindTrimmed:
			if l.group.Acceptor.Of(m.From) >= 0 {
				l.window.NoteLow(m.Low)
			}
		case wire.KindOK:
			l.register.OnOK(now, m, out)
		case wire.KindHi:
			l.onHi(now, m, out)
		case wire.KindDelete:
			if m.Flags&wire.FlagClient != 0 {
				l.clients.Remove(m.From, m.FromIncarnation)
			}
		case wire.KindReadMark:
			if k := l.group.Acceptor.Of(m.From); l.reads.Awaits(m) && l.admits(k, m) {
				l.reads.Count(k, m)
			}
		case wire.KindHash:
			l.history.Compare(l.window.Next(), m)
		case wire.KindRecall:
			l.onRecall(m, out)
		}
	}
	leader := l.Leader()
	l.replies.SetLeader(leader)
	l.deliver(now, out)
	l.window.EvictStale()
	if leader != l.announced { // else clients would wait for a timeout before they send again
		l.announced = leader
		for _, id := range l.clients.Live() {
			l.okClient(id, 0, out)
		}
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
	l.register.Tick(now, out)
	l.reads.Tick(now, out)
	if l.Behind() {
		if !l.snapshot.told && !l.snapshot.quarantined {
			l.snapshot.told = true
			outbox.Emit(out, Event{Kind: EventBehind, Instance: l.window.Low()})
		}
		return
	}
	l.snapshot.told, l.snapshot.stuck = false, false
	l.repair.Tick(now, out)
}

// Deadline returns when the next Step or Tick is due if no message comes.
func (l *Learner) Deadline() Time {
	if l.Ended() {
		return wire.Never
	}
	due := min(l.register.Deadline(), l.clients.Next, l.deliverAt, l.reads.Deadline())
	if l.Behind() || l.deliverAt != wire.Never { // nothing is repaired meanwhile
		return due
	}
	return min(due, l.repair.Deadline())
}

// admits reports whether a vote of acceptor k counts. k is negative if the sender is no acceptor.
func (l *Learner) admits(k int, m *Message) bool {
	return k >= 0 && l.ledger.Admit(k, m, &l.Counters.Reborn)
}

// onAccept keeps a proposed value. Votes decide whether it is chosen.
func (l *Learner) onAccept(now Time, m *Message) {
	if !l.group.Proposer.OwnBallot(m) {
		return
	}
	l.register.HearLeader(now, m)
	l.repair.NoteAccept(m.Instance)
	if wanted, _ := l.window.Hold(now, m); wanted {
		l.repair.NoteWanted(now, m)
	}
}

// onStored handles a value that an acceptor has retransmitted, and the vote for it.
func (l *Learner) onStored(now Time, m *Message) {
	k := l.group.Acceptor.Of(m.From)
	if !l.admits(k, m) {
		return
	}
	l.window.NoteLow(m.Low)
	if !l.window.CountStored(k, m) {
		return
	}
	wanted, held := l.window.Hold(now, m)
	if wanted {
		l.repair.NoteWanted(now, m)
	}
	if held {
		l.Counters.Repaired++
		l.repair.NoteRepaired(int(m.Total))
	}
}

func (l *Learner) onHeartbeat(now Time, m *Message, out *Outbox) {
	if !l.group.Proposer.OwnBallot(m) {
		return
	}
	if m.Epoch < l.group.Membership.Epoch {
		outbox.SendMembers(&l.group.Membership, m.From, out)
	}
	l.window.NoteHigh(m.High)
	if l.register.HearLeader(now, m) {
		l.fresh.Note(now, m.Ballot, l.repair.OnHeartbeat(now, m, l.Behind()), l.window.Next())
	}
}

// onHi registers a client's node, which then gets replies. A lagging learner does not answer a
// client on another host, so that it turns to a learner that answers sooner.
func (l *Learner) onHi(now Time, m *Message, out *Outbox) {
	if m.Flags&wire.FlagClient == 0 {
		return
	}
	isRemote := l.group.Link(m.From).RTT > 0
	if isRemote && l.register.Lagging() {
		return
	}
	l.okClient(m.From, l.clients.Renew(now, m, out), out)
}

// okClient acknowledges a client's registration and names the leader.
func (l *Learner) okClient(id NodeID, challenge uint32, out *Outbox) {
	ok := out.Send(wire.KindOK, id)
	ok.Flags = wire.FlagClient
	ok.Low = l.window.Next()
	ok.Leader = l.Leader()
	ok.Question = challenge
}

// Read requests a read index and returns the request's number. The read may run once Readable
// returns at least that number.
func (l *Learner) Read(now Time, out *Outbox) uint64 { return l.reads.Request(now, out) }

// Ping is Read for a caller that reads no state. It makes no idle acceptor write to its disk.
func (l *Learner) Ping(now Time, out *Outbox) uint64 { return l.reads.Ping(now, out) }

// Readable returns the highest request whose read index is delivered. Its reads see every write
// that completed before they began. It returns 0 while a snapshot is being installed.
func (l *Learner) Readable() uint64 {
	if l.snapshot.frozen {
		return 0
	}
	return l.reads.Served()
}

// ReadAnswered returns the highest request of Read that a quorum has answered. Its read index may
// not be delivered yet.
func (l *Learner) ReadAnswered() uint64 { return l.reads.Answered() }

// ReadFallbackAt returns when the reads of a request should go through the log, if nothing changes.
// That is late while they only wait for disks. timeout is how long an answer may take on the
// network. Call it at least once per timeout while a read is late. It may advance Deadline.
func (l *Learner) ReadFallbackAt(now Time, request uint64, timeout Time) Time {
	return l.reads.FallbackAt(now, request, timeout)
}

// SendHash tells another learner what this one has delivered, and whether it knows of a fork.
func (l *Learner) SendHash(to NodeID, out *Outbox) { l.history.Send(l.window.Next(), to, out) }

// Leave ends the registrations before a shutdown. Otherwise trimming would wait for the leases to
// end.
func (l *Learner) Leave(out *Outbox) { l.register.Leave(out) }

// end is called in each step once delivery has ended. The learner unregisters, so that its
// watermark neither holds the log back nor lets it be trimmed.
func (l *Learner) end(out *Outbox) {
	if l.Forked() && !l.told.fork {
		l.told.fork = true
		l.Leave(out)
		outbox.Emit(out, l.Fork())
	}
	if l.level.Ended() && !l.told.outdated {
		l.told.outdated = true
		l.Leave(out)
		outbox.Emit(out,
			Event{Kind: EventOutdated, Instance: l.window.Next(), Level: l.level.Needs()})
	}
}
