package link

import (
	"math"
	"math/bits"

	"wirepaxos/paxos/internal/core/pool"
	"wirepaxos/paxos/internal/core/rtt"
)

const (
	never       = math.MaxInt64
	longAgo     = math.MinInt64 / 2
	millisecond = 1_000_000

	// silentAfter is the number of unanswered requests after which a peer is silent.
	silentAfter = 5
	// maxBackoff caps the backoff exponent of ack-eliciting probes and tail loss probes.
	maxBackoff = 6
)

// Config describes the link to one process.
type Config struct {
	Incarnation uint64 // of this process
	MTU         int    // longest frame that the port sends in one packet
	QueueBytes  int    // for data that waits or may be retransmitted; 0: no data is sent
	RingFrames  int    // capacity of a receiver's ring
	Interval    int64  // minimum time between two requests to a quiet peer
	GSO         bool   // the port uses UDP segmentation offload, which needs probing
	Multicast   bool   // data may bypass the link
	Joins       bool   // this process takes long frames and shared ones
	TakesBatch  int    // longest batch that its roles can hold, at most longframe.MaxBatch
	SendsBatch  int    // longest batch that its roles may send in one message, likewise
	// Due is shared by the peers of a loop. Each lowers it to when its next Tick is due.
	Due *int64

	Memory pool.Memory // for the queues
}

// Peer is the link to one process.
type Peer struct {
	State
	Counters Counters

	cfg     Config
	acks    bool // the peer has sent an acknowledgement since its start
	renews  bool // it takes frames with a renewed key
	rtt     roundTrip
	control congestion
	undo    undo
	flight  flight
	queues  [2]queue // lost data, and new data
	path    pathMTU
	inbound inbound
	health  health
	lengths lengths

	resumption resumption

	abilities uint32 // the flags of each acknowledgement that describe this process

	heardAt    int64
	ackedAt    int64 // when the peer last acknowledged a new frame
	requestAt  int64 // of the last periodic request for an acknowledgement
	quietUntil int64 // no request is due before this time
	requests   int   // periodic requests since the last acknowledgement
	unanswered int   // periodic requests since the peer was heard
	request    bool  // an acknowledgement has to be requested now
}

// Counters counts the frames to a peer and their losses.
type Counters struct {
	Sent      uint64 // frames
	Lost      uint64 // frames that the peer did not acknowledge, without probes
	Repeated  uint64 // bytes queued for retransmission
	QueueFull uint64 // messages dropped because the queue was full
}

// NewPeer allocates a link.
func NewPeer(c Config) *Peer {
	p := &Peer{cfg: c, requestAt: longAgo, heardAt: longAgo, ackedAt: longAgo}
	p.LossAt = longAgo
	doublings := bits.Len(uint(c.QueueBytes / bytesPerRecord / minRecords))
	p.flight.frames = make([]frame, minRecords<<doublings)
	p.queues[lostData].buf = c.Memory.Bytes(c.QueueBytes / 2)
	p.queues[newData].buf = c.Memory.Bytes(c.QueueBytes)
	p.abilities = uint32(c.TakesBatch)<<takesShift | flagRenews
	if c.Joins {
		p.abilities |= flagJoins | flagShares
	}
	p.Restart(0)
	return p
}

// Restart notes that the peer has a new incarnation, which may be of a version without
// acknowledgements.
func (p *Peer) Restart(incarnation uint64) {
	p.forget()
	p.acks = false
	p.renews = false
	p.resumption.ofPeer = false
	p.requests = 0
	p.Window = 0
	p.Repeats = false
	p.PeerRepeats = false
	p.Tracked = false
	p.quietUntil = math.MinInt64
	p.lengths = lengths{clean: maxClean}
	p.Batch = 0
	p.Takes = 0
	p.inbound = inbound{incarnation: uint32(incarnation), due: never}
	p.control, p.undo = congestion{}, undo{}
	p.flight.reorder = minReorder
	p.flight.listens = false
	p.health = health{sampledAt: longAgo, resolved: p.flight.oldest, lost: p.Counters.Lost}
	p.path = pathMTU{proven: p.baseMTU(), due: never}
	// It may be on another host: the next sample replaces the estimate.
	p.rtt.min, p.rtt.Estimator = 0, rtt.Estimator{}
}

// forget drops all that is queued or in flight.
func (p *Peer) forget() {
	for i := range p.queues {
		p.queues[i] = queue{buf: p.queues[i].buf}
	}
	p.flight.oldest, p.flight.kept = p.flight.next, [2]int32{}
	p.InFlight = 0
	p.Queued = 0
	p.flight.requested = 0
}

// Acks reports whether the peer acknowledges frames. If not, the link limits nothing.
func (p *Peer) Acks() bool { return p.acks }

// Renews reports whether the peer takes frames with a renewed key.
func (p *Peer) Renews() bool { return p.renews }

// Clear reports whether every message may bypass the queue: the path has a low RTT and no recent
// loss, and the window is open.
func (p *Peer) Clear() bool { return !p.control.lossy && p.Direct() }

// Direct is like Clear but ignores recent loss. It is for data that its role retransmits as cheaply
// as the link would.
func (p *Peer) Direct() bool { return !p.Repeats && p.Queued == 0 && p.Budget() > 0 }

// Heard notes that a frame of the peer arrived.
func (p *Peer) Heard(now int64) {
	p.heardAt = now
	p.unanswered = 0
	p.Silent = false
}

// Dropped notes that a message to the peer was dropped before it was in a frame.
func (p *Peer) Dropped(now int64) { p.LossAt = now }

// Ask requests an acknowledgement at once. It shows the loss of the last frames in both directions.
func (p *Peer) Ask(now int64) {
	p.request = true
	p.wake(now)
}

// Doubted reports whether the peer has not been heard since the last periodic request.
func (p *Peer) Doubted() bool { return p.unanswered > 0 }

// RequestDue reports whether the next frame should request an acknowledgement, to check liveness or
// support for acknowledgements, or to measure the RTT. An unresponsive peer gets only such frames.
func (p *Peer) RequestDue(now int64) bool {
	since := now - p.requestAt
	if since < p.cfg.Interval {
		return false
	}
	interval := max(p.cfg.Interval, p.PTO)
	switch {
	case now-p.heardAt >= interval:
		return since >= interval || p.Silent
	case !p.acks:
		return since >= interval<<min(p.requests, maxBackoff)
	case p.RTT > staleFactor*p.rtt.min+farRTT: // an inflated RTT delays retries: resample soon
		interval = p.cfg.Interval
	case p.InFlight == 0:
		interval *= silentAfter
	}
	return min(since, now-p.rtt.sampledAt) >= interval
}

// Request requests an acknowledgement if RequestDue. The caller calls it for each frame.
func (p *Peer) Request(now int64) {
	if now >= p.quietUntil {
		p.requestIfDue(now)
	}
}

func (p *Peer) requestIfDue(now int64) {
	if !p.RequestDue(now) {
		if p.acks {
			p.quietUntil = min(p.heardAt, p.rtt.sampledAt) + p.cfg.Interval
		}
		return
	}
	p.Ask(now)
	p.requestAt = now
	p.requests++
	if now-p.heardAt >= p.cfg.Interval {
		p.unanswered++
	}
	if p.unanswered > silentAfter && !p.Silent {
		p.Silent, p.LossAt = true, now
		p.forget()
	}
}

// Tick does what is due. The caller then sends what Next, Probes and MustAck ask for.
func (p *Peer) Tick(now int64) {
	if now >= p.lossDeadline() {
		p.resolve(now)
	}
	if now >= p.tailDeadline() {
		p.request, p.flight.progressAt = true, now
		p.flight.tailProbes++
	}
}

// Deadline returns when the next Tick is due.
func (p *Peer) Deadline() int64 {
	if p.Silent {
		return never
	}
	return min(p.lossDeadline(), p.tailDeadline(), p.sendDeadline(), p.path.due)
}

func (p *Peer) wake(at int64) { *p.cfg.Due = min(*p.cfg.Due, at) }
