package paxos

import (
	"cmp"

	"wirepaxos/paxos/internal/link"
	"wirepaxos/paxos/internal/pool"
)

// BatchMode says how many values share an instance and how many messages share a frame.
type BatchMode uint8

// The modes.
const (
	BatchInstance BatchMode = iota // values of one burst share an instance, up to the MTU
	BatchFrame                     // one value an instance, several messages a frame
	BatchOff                       // one value an instance, one message a frame, as in Kernel Paxos
)

var batchNames = [...]string{"instance", "frame", "off"}

func (b BatchMode) String() string { return batchNames[b] }

// ProposerConfig configures a proposer. Times are nanoseconds.
type ProposerConfig struct {
	ID         NodeID
	Members    Members
	Window     int // instances above the low watermark: a power of two, at most the acceptors'
	ValueBytes int // for values in flight: a power of two, at least four frames
	QueueBytes int // for values that wait: at least two frames and two of the largest values
	InFlight   int // most frames of unchosen values to each acceptor, beside those on its link
	MTU        int // payload of a frame
	MaxValue   int // largest value, at most MaxValueBytes; 0: what fits a frame
	Batch      BatchMode

	Heartbeat     Time // between two heartbeats of a leader
	Retry         Time // before an unanswered Prepare or Accept is sent again
	LeaderTimeout Time // silence of the leader before a follower asks the acceptors
	Lease         Time // of the learners' registrations
	SlowAfter     Time // before a learner that holds the leader back is reported
	DropSlow      bool // let such a learner go, until it has caught up
	MaxLag        int  // bytes of the log at which a slow learner is let go before that; 0: never
	Seed          uint64
	Confined      NodeSet // clients that may use only sessions that they opened

	// MissingAfter is for how long a learner may be missing and hold the level back; 0 stands for
	// ten minutes.
	MissingAfter Time

	Links *link.Table // to the other nodes; nil: links have no limits
	Pool  *pool.Pool  // of the loop; nil: all values are copied
}

// probeInterval returns the time between two questions of a follower. An answer counts for several
// times as long.
func (c *ProposerConfig) probeInterval() Time { return max(1, min(c.Retry, c.LeaderTimeout/8)) }

// silentAfter returns how long a learner may say nothing. One that has something to deliver or to
// report speaks each retry time.
func (c *ProposerConfig) silentAfter() Time { return max(c.LeaderTimeout, 4*c.Retry) }

type phase uint8

const (
	following phase = iota
	preparing       // phase 1
	leading         // phase 2
)

// Proposer is one proposer of a group. One at a time leads: the one with the highest ballot.
//
// It proposes in an instance only after every promise page of a quorum has arrived. Then the pages
// bind it: to the value reported with the highest ballot; where none is reported, to a no-op below
// the highest reported instance, and to values of clients above. ("Paxos Made Simple", section 2.2,
// P2c; section 3 for the suffix of instances.)
//
// It sends one value per ballot and instance, for ever: the bytes stay in the window's ring until
// the value is chosen, and a retry sends the same bytes.
//
// Each embedded struct owns its fields and has the methods that need no others. The methods of
// Proposer are the steps of the protocol that concern several of them.
type Proposer struct {
	cfg  ProposerConfig
	peer places // of the proposers

	phase    phase
	stepped  Time // when the last step began
	gap      Time // between the last two steps, without a pause of the leader
	nextBeat Time // while leading
	nextScan Time // for what needs a retry
	giveUp   Time // when phase 1 or the recovery ends unless it makes progress
	deferred bool // a value of its own found no room: see proposeOwn
	random   random

	election  // who leads, and when this proposer tries to
	support   // whether a leader still has a quorum behind it
	acceptors // who votes, and what each acceptor promised and voted for
	changing  // the membership
	learners  // who is registered, and who holds the low watermark back
	followers // who gets Accepts, and how many
	recovery  // what phase 1 reported
	window    // the instances in flight
	clients   // the values that wait for an instance
	clock     logClock
	idle      idleness

	furthest furthest // what learners have delivered
	raising  raising  // the level of learners
	Counters ProposerCounters
}

// ProposerCounters count what a proposer did.
type ProposerCounters struct {
	Submitted  uint64 // values queued for clients
	Busy       uint64 // submits refused
	Copies     uint64 // values and fragments ignored because their value was queued or in flight
	Proposed   uint64 // instances, no-ops included
	Noops      uint64 // instances without a value, to fill holes
	Chosen     uint64 // instances
	Retries    uint64 // accepts sent again
	Refused    uint64 // accepts refused by an acceptor
	Prepares   uint64 // phases 1 begun
	Unpromised uint64 // promise pages that could not be used
	Fetched    uint64 // reported values that arrived

	Preempted   uint64 // phases ended by a higher ballot
	Resigned    uint64 // leaderships ended without one: cut off, away or stuck
	Asked       uint64 // times that it began to ask the acceptors for a leader
	Undisturbed uint64 // times that they heard one, so that it began no phase 1
	Reborn      uint64 // promises and votes ignored: of a second incarnation of an acceptor

	HandedOver       uint64
	HandoversFailed  uint64 // the other proposer did not take over in time
	HandoversIgnored uint64 // requests that did not come from the leader that it follows

	HeldBack  uint64 // reports of a learner that holds the cluster back
	LetGo     uint64 // learners that no longer count for the low watermark
	TakenBack uint64 // such learners that have caught up
}

// NewProposer allocates a follower. It allocates nothing later, and cannot lead before GrantRounds.
func NewProposer(cfg ProposerConfig, now Time) *Proposer {
	checkWindow(cfg.Window)
	cfg.MTU = min(cfg.MTU, MaxMTU)
	cfg.MissingAfter = cmp.Or(cfg.MissingAfter, missingAfter)
	largest := largestBatch(cfg.MTU, cfg.MaxValue)
	checkValueBytes(cfg.ValueBytes, cfg.MTU, cfg.MaxValue)
	checkQueueBytes(cfg.QueueBytes, max(room(KindSubmit, cfg.MTU), largest))
	p := &Proposer{
		cfg:     cfg,
		peer:    placesOf(cfg.Members.Proposers),
		random:  random(cfg.Seed),
		stepped: now,
		acceptors: acceptors{
			acceptor: placesOf(cfg.Members.Acceptors),
			voters:   voters{durable: cfg.Members.Durable},
		},
		learners: learners{
			learner: placesOf(cfg.Members.Learners),
			leases:  newLeases(),
			copies:  copies{all: setOfAll(cfg.Members.Learners), durable: cfg.Members.Durable},
			dests:   make([]NodeID, 0, MaxNodes),
		},
		recovery: recovery{stored: newFragments(leastMTU(cfg.MTU, cfg.MaxValue), largest)},
		window: window{
			low: cfg.Members.First, chosen: cfg.Members.First, next: cfg.Members.First,
			slots:  make([]proposerSlot, cfg.Window),
			mask:   Instance(cfg.Window - 1),
			values: newByteRing(cfg.ValueBytes).withPool(cfg.Pool),
			pace:   newPace(cfg.InFlight),
			mtu:    cfg.MTU,
			room:   room(KindAccept, cfg.MTU),
		},
		clients: clients{
			queue:   newQueue(cfg.QueueBytes),
			submits: newFragments(leastMTU(cfg.MTU, cfg.MaxValue), largest).withPool(cfg.Pool),
			recent:  newRecent(),
			waiting: make([]waitingName, recentSize),
		},
		clock: logClock{batch: make([]byte, largest)},
	}
	p.seats = newSeats(&cfg.Members, &p.acceptor)
	// A present leader is heard within a few heartbeats. Without one there is no reason to wait.
	p.silence = now + cfg.Heartbeat*Time(4+p.random.below(8))
	p.heardAt = now
	p.history.start(now)
	p.aim()
	return p
}

// Step handles a burst of messages. The values of one burst may share instances.
func (p *Proposer) Step(now Time, in []Message, out *Outbox) {
	p.begin(now)
	for i := range in {
		m := &in[i]
		switch m.Kind {
		case KindSubmit:
			p.doubtPause(now)
			p.onSubmit(m.From, m.Data, p.cfg.Pool.Takes(len(m.Data)), out)
		case KindSubmitPart:
			p.doubtPause(now)
			p.onSubmitPart(now, m, out)
		case KindAccepted:
			p.onAccepted(now, m, out)
		case KindPromise:
			p.onPromise(now, m, out)
		case KindStored:
			p.onStored(now, m, out)
		case KindPreempted:
			p.onPreempted(now, m, out)
		case KindHeartbeat:
			p.onHeartbeat(now, m, out)
		case KindHeard:
			p.onHeard(now, m, out)
		case KindProbed:
			p.onProbed(now, m, out)
		case KindHandover:
			p.onHandover(now, m, out)
		case KindRefused:
			p.onRefused(now, m, out)
		case KindTrimmed:
			if p.acceptor.of(m.From) >= 0 {
				p.setLow(p.lowIn(m))
			}
		case KindMembers:
			p.onMembers(now, m, out)
		case KindHi:
			p.onHi(now, m, out)
		case KindRecall:
			p.voters.answer(p.acceptor.of(m.From), m, out)
		case KindDelete:
			if m.Flags&FlagClient == 0 {
				p.leases.remove(m.From, m.FromIncarnation)
			}
		}
	}
	p.tick(now, out)
	p.queue.copyBorrowed()
}

// begin notes the time since the last step, and frees room for values: no message of the last step
// shows them any more.
func (p *Proposer) begin(now Time) {
	p.gap, p.stepped, p.backlog = now-max(p.stepped, min(now, p.idle.until)), now, !p.queue.empty()
	if p.wasAway() {
		p.leases.away(p.gap)
	}
	if p.values.holdsAny() || p.submits.pooled != 0 {
		p.values.evict(p.position)
		p.submits.evict()
	}
	p.values.rewind(p.chosen, p.position)
	if p.cramped {
		p.cramped = false
		p.values.reclaim(p.chosen, p.position)
		// Recovered values arrived in any order, so dead ones lie between living ones.
		p.values.compact(p.position)
	}
	p.values.release()
}

// wasAway reports whether this loop did not run for so long that others only seem silent: what they
// sent may still wait in the port.
func (p *Proposer) wasAway() bool { return p.gap >= p.cfg.LeaderTimeout/2 }

// Tick does what is due: heartbeats, retries, elections. Then it proposes what there is room for.
func (p *Proposer) Tick(now Time, out *Outbox) {
	p.begin(now)
	p.tick(now, out)
}

func (p *Proposer) tick(now Time, out *Outbox) {
	p.leases.expire(now, out)
	switch p.phase {
	case following:
		p.tickFollowing(now, out)
	case preparing:
		p.tickPreparing(now, out)
	case leading:
		p.tickLeading(now, out)
	}
}

// Deadline returns when the next Tick is due if no message arrives.
func (p *Proposer) Deadline() Time {
	switch p.phase {
	case following:
		if p.asking.on {
			return p.asking.next
		}
		// often enough for wasAway
		return min(p.silence, max(p.stepped, p.idle.until)+p.cfg.LeaderTimeout/4)
	case preparing:
		return p.nextScan
	}
	if p.unchosen == 0 {
		return min(p.nextBeat, p.losses.due)
	}
	return min(p.nextBeat, p.nextScan, p.losses.due)
}

func (p *Proposer) tickLeading(now Time, out *Outbox) {
	p.trim(now)
	p.track(now, out)
	if p.idle.on && !p.isIdle(now) {
		p.wake(now)
	}
	if now >= p.nextBeat {
		if !p.stillLeads(now, out) {
			return
		}
		p.tickMembers(now, out)
		p.tickLevel(now, out)
		p.beat(now, out)
	}
	if p.recovering() {
		if p.waitsForLinks() {
			p.giveUp = now + p.recoveryBound()
		}
		if now >= p.giveUp {
			// No holder of a reported value sends it. The value may not have been chosen: another
			// quorum will tell.
			p.prepare(now, reason{cause: CauseRecovery, lasted: p.recoveryBound()}, out)
			if p.phase != leading { // else it has no round yet, and tries again at the next scan
				return
			}
		}
		p.recoverMore(now, out)
	}
	if now >= p.nextScan {
		p.nextScan = now + p.cfg.Retry/2
		p.resend(now, out)
	}
	p.repeatLost(now, out)
	if p.deferred {
		p.deferred = false
		p.tickMembers(now, out)
		p.tickLevel(now, out)
	}
	p.pump(now, out)
	p.watchSlow(now, out)
}

// random is a splitmix64 generator.
type random uint64

// below returns a number below n, or 0 if n is 0.
func (r *random) below(n uint64) uint64 {
	if n == 0 {
		return 0
	}
	*r += 0x9e3779b97f4a7c15
	z := uint64(*r)
	z = (z ^ z>>30) * 0xbf58476d1ce4e5b9
	z = (z ^ z>>27) * 0x94d049bb133111eb
	return (z ^ z>>31) % n
}
