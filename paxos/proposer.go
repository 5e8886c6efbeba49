package paxos

import (
	"cmp"

	"wirepaxos/paxos/internal/core/election"
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/intake"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/logclock"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/phase1"
	"wirepaxos/paxos/internal/core/pool"
	"wirepaxos/paxos/internal/core/reconfig"
	"wirepaxos/paxos/internal/core/ring"
	"wirepaxos/paxos/internal/core/runs"
	"wirepaxos/paxos/internal/core/tracker"
	"wirepaxos/paxos/internal/core/window"
	"wirepaxos/paxos/internal/core/wire"
)

// BatchMode says how many values share an instance and how many messages share a frame.
type BatchMode uint8

// The modes.
const (
	BatchInstance BatchMode = iota // values of one burst share an instance, up to a frame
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
	ValueBytes int // ring size for values in flight: a power of two, at least four frames
	QueueBytes int // for queued values: at least two frames and two of the largest values
	InFlight   int // maximum frames of unchosen values per acceptor, beyond those on its link
	MTU        int // payload of a frame
	MaxValue   int // largest value, at most MaxValueBytes; 0: what fits a frame
	Batch      BatchMode
	// LongBatch is the length of the longest batch that a leader of this cluster may have made for
	// long frames; 0: none exceeds what MTU and MaxValue allow.
	LongBatch int

	Heartbeat     Time // heartbeat interval
	Retry         Time // retransmission timeout of Prepare and Accept
	LeaderTimeout Time // silence of the leader before a follower starts a pre-vote
	Lease         Time // length of the learners' leases
	SlowAfter     Time // time before a learner that stalls the leader is reported
	DropSlow      bool // evict such a learner until it has caught up
	MaxLag        int  // log bytes at which a slow learner is evicted earlier; 0: never
	Seed          uint64
	MarksRuns     bool    // the log outlasts a restart of all: see Delivery.Run
	Confined      NodeSet // clients that may use only sessions that they opened

	// Distance is that of the learners. With 0 the proposer does not notice during a membership
	// change that a quorum has lost delivered values.
	Distance Instance

	// MissingAfter is how long an unresponsive learner blocks a feature-level upgrade; 0 stands for
	// ten minutes.
	MissingAfter Time

	Links *link.Table // to the other nodes; nil: links have no limits
	Pool  *pool.Pool  // the loop's buffer pool; nil: all values are copied

	Memory pool.Memory // for values; nil: the heap
}

type phase uint8

const (
	following phase = iota
	preparing       // phase 1
	leading         // phase 2
)

// Proposer is one proposer of a group. The one with the highest ballot leads.
//
// It proposes only after every promise page of a quorum has arrived. In each instance it must then
// propose the value reported with the highest ballot. Without one it proposes a no-op below the
// highest reported instance, and client values above. ("Paxos Made Simple", section 2.2, P2c;
// section 3 for the suffix of instances.)
//
// It sends only one value per ballot and instance: the bytes stay in the window's ring until the
// value is chosen, and a retry sends the same bytes.
//
// Proposer holds the phase and coordinates parts that own the rest of the state. The parts point to
// each other, so a Proposer must not be copied.
type Proposer struct {
	cfg      ProposerConfig // Members is in group
	largest  int            // bytes of the largest batch
	phase    phase
	stepped  Time     // when the last step began
	gap      Time     // time between the last two steps, less an idle pause
	nextScan Time     // when to look for retransmissions
	giveUp   Time     // when phase 1 or the recovery times out, unless it makes progress
	deferred bool     // a membership or feature-level change did not fit: see proposeOwn
	padUntil Instance // client values wait until no-ops have filled the instances below
	handed   Ballot   // ballot of the leader whose handover request it accepted last
	raisedAt Instance // above the instance of the last proposed feature-level upgrade
	gapAt    Time     // earliest time at which a gap may restart phase 1
	gaps     [MaxNodes]reportedGap
	cutOffs  uint8 // resignations for lack of copies since it last trimmed

	group      group.View          // roles, voters, quorums and timeouts
	window     window.Window       // the instances in flight
	acceptors  tracker.Acceptors   // each acceptor's liveness and right to vote
	learners   tracker.Learners    // leases, the trim point, eviction
	followers  tracker.Followers   // flow control and retransmission
	bottleneck tracker.Bottleneck  // whether its own links hold the leader up
	recovery   phase1.Recovery     // promises, and the values that they reported
	election   election.Election   // who leads, pre-vote, ballots
	heartbeats election.Heartbeats // a leader's heartbeats, quorum check and handover
	clients    clients             // values that wait for an instance
	change     reconfig.Planner    // changes of the membership and the roster
	levels     tracker.Levels      // the learners' feature levels
	clock      logclock.Leader
	run        runs.Marker
	learner    *Learner // on the same loop; nil: the node has none

	Counters ProposerCounters
}

// ProposerCounters count what a proposer did.
type ProposerCounters struct {
	Submitted  uint64 // values queued for clients
	Busy       uint64 // submits refused
	Copies     uint64 // duplicates of queued or in-flight values and fragments, ignored
	Proposed   uint64 // instances, no-ops included
	Noops      uint64 // instances without a value, to fill holes
	Chosen     uint64 // instances
	Retries    uint64 // accepts sent again
	Refused    uint64 // accepts refused by an acceptor
	Prepares   uint64 // times that phase 1 began
	Unpromised uint64 // promise pages that could not be used
	Fetched    uint64 // reported values that arrived

	Preempted   uint64 // phases ended by a higher ballot
	Resigned    uint64 // resignations: no quorum, a stalled loop, or no progress
	Asked       uint64 // pre-votes begun
	Undisturbed uint64 // pre-votes lost because acceptors heard a leader
	Reborn      uint64 // promises and votes ignored because the acceptor had restarted

	HandedOver       uint64
	HandoversFailed  uint64 // the other proposer did not take over in time
	HandoversIgnored uint64 // requests that did not come from the leader that it follows

	HeldBack  uint64 // reports of a learner that holds the cluster back
	LetGo     uint64 // learners evicted: trimming no longer waits for them
	TakenBack uint64 // evicted learners that have caught up
}

// NewProposer allocates a follower. It allocates nothing later, and cannot lead before GrantRounds.
func NewProposer(cfg ProposerConfig, now Time) *Proposer {
	checkWindow(cfg.Window)
	cfg.MTU = min(cfg.MTU, MaxMTU)
	cfg.MissingAfter = cmp.Or(cfg.MissingAfter, missingAfter)
	stored := wire.StoredValue(cfg.MTU, cfg.MaxValue, cfg.LongBatch)
	largest := wire.LargestBatch(cfg.MTU, stored)
	checkValueBytes(cfg.ValueBytes, cfg.MTU, stored)
	intake.CheckQueueBytes(cfg.QueueBytes, max(wire.Capacity(wire.KindSubmit, cfg.MTU), largest))
	p := &Proposer{cfg: cfg, largest: largest, stepped: now, clock: logclock.NewLeader(largest)}
	g, w := &p.group, &p.window
	p.group = group.NewView(cfg.ID, &cfg.Members, cfg.Links, cfg.Seed, group.Timers{
		Heartbeat: cfg.Heartbeat, Retry: cfg.Retry, LeaderTimeout: cfg.LeaderTimeout,
		Lease: cfg.Lease,
	})
	p.window = window.New(cfg.Members.First, cfg.Window, cfg.MTU, cfg.InFlight,
		ring.NewIn(cfg.Memory, cfg.ValueBytes).WithPool(cfg.Pool))
	p.acceptors = tracker.NewAcceptors(g, w)
	p.learners = tracker.NewLearners(g, w, tracker.EvictionPolicy{
		SlowAfter: cfg.SlowAfter, DropSlow: cfg.DropSlow, MaxLag: cfg.MaxLag,
		OnEvict: p.onEvict, HeldBack: &p.Counters.HeldBack, TakenBack: &p.Counters.TakenBack,
	})
	p.followers = tracker.NewFollowers(&p.acceptors, &p.learners, &p.Counters.Retries)
	p.bottleneck = tracker.NewBottleneck(g)
	p.recovery = phase1.New(g, w, &p.acceptors, cfg.MTU,
		ring.NewReassemblerIn(cfg.Memory, wire.MinPeerMTU(cfg.MTU, stored), largest))
	p.election = election.New(now, g, &p.learners.Leases.Of[cfg.ID])
	p.heartbeats = election.NewHeartbeats(&p.election, &p.acceptors)
	p.change = reconfig.New(g, w, &p.acceptors, &p.learners, &p.heartbeats)
	p.levels = tracker.NewLevels(cfg.Members.Learners, cfg.MissingAfter)
	p.run = runs.NewMarker(cfg.Seed, cfg.MarksRuns)
	p.clients = clients{
		queue: intake.NewQueue(cfg.Memory.Bytes(cfg.QueueBytes)),
		submits: ring.NewReassemblerIn(cfg.Memory, wire.MinPeerMTU(cfg.MTU, cfg.MaxValue),
			wire.LargestBatch(cfg.MTU, cfg.MaxValue)).WithPool(cfg.Pool),
		dedup: intake.NewDedup(),
	}
	return p
}

// Step handles a burst of messages. The values of one burst may share instances.
func (p *Proposer) Step(now Time, in []Message, out *Outbox) {
	p.begin(now)
	for i := range in {
		m := &in[i]
		switch m.Kind {
		case wire.KindSubmit:
			p.election.SuspectIdleLeader(now)
			p.onSubmit(m.From, m.Data, p.cfg.Pool.Takes(len(m.Data)), out)
		case wire.KindSubmitPart:
			p.election.SuspectIdleLeader(now)
			p.onSubmitPart(now, m, out)
		case wire.KindAccepted:
			p.recovery.Witness.Hear(m)
			p.onAccepted(now, m, out)
		case wire.KindPromise:
			p.onPromise(now, m, out)
		case wire.KindStored:
			p.onStored(now, m, out)
		case wire.KindPreempted:
			p.onPreempted(now, m, out)
		case wire.KindHeartbeat:
			p.onHeartbeat(now, m, out)
		case wire.KindHeard:
			p.onHeard(now, m, out)
		case wire.KindProbed:
			p.onPreVoteAnswer(now, m, out)
		case wire.KindHandover:
			p.onHandover(now, m, out)
		case wire.KindRefused:
			p.onRefused(now, m, out)
		case wire.KindTrimmed:
			if p.group.Acceptor.Of(m.From) >= 0 {
				p.setLow(p.lowIn(m))
			}
		case wire.KindMembers:
			p.onMembers(now, m, out)
		case wire.KindHi:
			p.recovery.Witness.Hear(m)
			p.onHi(now, m, out)
		case wire.KindRecall:
			p.acceptors.Ledger.Answer(p.group.Acceptor.Of(m.From), m, out)
		case wire.KindDelete:
			if m.Flags&wire.FlagClient == 0 {
				p.learners.Leases.Remove(m.From, m.FromIncarnation)
				p.recovery.Witness.Leave(&p.group, m.From)
			}
		}
	}
	p.tick(now, !wire.OnlyValues(in), out)
	p.clients.queue.CopyBorrowed()
}

// begin measures the time since the last step, and frees ring space.
func (p *Proposer) begin(now Time) {
	awakeSince := max(p.stepped, min(now, p.election.Idle.Until)) // a planned pause is no stall
	paused := awakeSince > p.stepped
	p.gap = now - awakeSince
	p.stepped = now
	p.clients.backlog = !p.clients.queue.Empty()
	if p.wasStalled() {
		p.learners.Leases.Extend(p.gap)
	}
	if paused && now >= p.learners.Leases.Next {
		p.learners.Leases.Postpone(now, now+p.cfg.Retry)
	}
	p.window.BeginStep(&p.clients.submits)
}

// wasStalled reports whether this loop was descheduled for so long that others may only seem
// silent: their messages may still wait in the port.
func (p *Proposer) wasStalled() bool { return p.gap >= p.cfg.LeaderTimeout/2 }

// Tick runs the timers for heartbeats, retries and elections. Then it proposes queued values.
func (p *Proposer) Tick(now Time, out *Outbox) {
	p.begin(now)
	p.tick(now, true, out)
}

// tick ends a step. news says that the step was for anything but values and their votes.
func (p *Proposer) tick(now Time, news bool, out *Outbox) {
	news = news || now >= p.learners.Leases.Next
	p.learners.Leases.Expire(now, out)
	switch p.phase {
	case following:
		if p.election.Tick(now, p.wasStalled(), out) {
			p.Counters.Asked++
		}
	case preparing:
		p.tickPreparing(now, out)
	case leading:
		p.tickLeading(now, news, out)
	}
}

// Deadline returns when the next Step or Tick is due if no message arrives.
func (p *Proposer) Deadline() Time {
	switch p.phase {
	case following:
		return p.election.Deadline(p.stepped)
	case preparing:
		return p.nextScan
	}
	if p.window.Unchosen() == 0 {
		return min(p.heartbeats.Next, p.followers.Losses.Due)
	}
	return min(p.heartbeats.Next, p.nextScan, p.followers.Losses.Due)
}

// tickLeading runs the timers that are due, and proposes. It reviews the learners when they report
// and at each heartbeat. It does so for each value only while they lag by half of the window.
func (p *Proposer) tickLeading(now Time, news bool, out *Outbox) {
	review := news || now >= p.heartbeats.Next || p.isHalfFull()
	if review {
		p.trim(now)
		p.followers.MayBeLong = p.levels.InForce.Library >= wire.LevelLongBatches
	} else if p.hasChosenAll() {
		p.followers.Losses.Due = wire.Never
		return
	}
	p.followers.Track(now, p.clients.queue.Size(), out)
	if p.election.Idle.On && !p.isIdle(now) {
		p.heartbeats.Wake(now, true)
	}
	if now >= p.heartbeats.Next {
		if !p.stillLeads(now, out) {
			return
		}
		p.retireOldVoters(now)
		p.tickMembers(now, out)
		p.tickLevel(now, out)
		p.tickBottleneck(now, out)
		p.sendHeartbeats(now, out)
	}
	if p.recovery.Active() {
		if p.followers.WaitsForLinks() || p.heartbeats.WaitsForDisks(now) {
			p.giveUp = now + p.group.RecoveryTimeout()
		}
		if now >= p.giveUp {
			// No acceptor sends a value that phase 1 reported. It may not have been chosen: phase 1
			// with another quorum will tell.
			p.prepare(now, election.Reason{Cause: outbox.CauseRecovery,
				Lasted: p.group.RecoveryTimeout()}, out)
			if p.phase != leading { // else no ballot round is reserved: retry at the next scan
				return
			}
		}
		p.recoverMore(now, out)
	}
	if now >= p.nextScan {
		p.nextScan = now + p.cfg.Retry/2
		p.resend(now, out)
	}
	p.followers.RetransmitLost(now, out)
	if p.deferred {
		p.deferred = false
		p.tickMembers(now, out)
		p.tickLevel(now, out)
	}
	p.proposeQueued(now, out)
	if review || p.isHalfFull() {
		p.learners.WatchSlow(now, p.followers.Lagging, out)
	}
}

func (p *Proposer) isHalfFull() bool { return p.window.Next()-p.window.Low() >= p.window.Size()/2 }

// hasChosenAll reports whether an active leader has nothing in flight and nothing to propose.
func (p *Proposer) hasChosenAll() bool {
	return p.clients.queue.Empty() && p.window.Chosen() == p.window.Next() && !p.deferred &&
		p.window.Next() >= p.group.Membership.From && !p.recovery.Active() && !p.election.Idle.On
}

// missingAfter is how long, by default, an unresponsive learner blocks a feature-level upgrade.
const missingAfter Time = 600e9

// WantRounds reports whether the proposer needs more ballot rounds, and the lowest useful one. The
// caller reserves them durably, so that no later incarnation reuses them, and calls GrantRounds.
func (p *Proposer) WantRounds() (atLeast uint64, want bool) { return p.election.WantRounds() }

// GrantRounds gives the proposer the rounds [first, limit). Nobody else has used them or will, nor
// will another incarnation of this node.
func (p *Proposer) GrantRounds(first, limit uint64) { p.election.GrantRounds(first, limit) }
