package bench

import (
	"cmp"
	"fmt"
	"sync/atomic"

	"github.com/HdrHistogram/hdrhistogram-go"

	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
)

// LoadConfig describes a load. Times are nanoseconds.
type LoadConfig struct {
	Sessions    int    // the report calls them clients
	Outstanding int    // unanswered values of each session; of an open loop: at most
	Size        int    // bytes of a value, at least 1
	Values      uint64 // to submit after the warm-up; 0: no limit
	DurationNs  int64  // of the measurement, after the warm-up; 0: no limit
	WarmupNs    int64  // values submitted, or due, in it are not measured
	ReadyNs     int64  // bounds the wait for the first session, before the warm-up; 0: UsualReadyNs
	DrainNs     int64  // bounds the wait for the last answers; 0: defaultDrainNs
	Sampled     bool   // write one value in SampleEvery; the others repeat its bytes

	// Of an open loop.
	Rate     float64 // values a second that are due, of all sessions together; 0: a closed loop
	Arrivals string  // ArrivalsPoisson or ArrivalsConstant; "" is the former
	Seed     uint64  // of the times at which values are due
}

// UsualReadyNs is the default ReadyNs. It allows for a cluster that starts on a busy machine.
const (
	UsualReadyNs   = 20e9
	defaultDrainNs = 2e9
)

// Load is a closed or an open loop on one client. It belongs to the loop that steps the client;
// others read it through Loop.Inspect, or after the loop has ended.
//
// A session gets no more values after one failed or the session was lost, until the client opens
// another in its place.
type Load struct {
	Notes *StageNotes // of its loop; they get the due times of an open loop. nil: no tracing

	cfg      LoadConfig
	client   *client.Client  // as of the first Fill
	before   client.Counters // at that time
	sessions []session
	waiting  []int32       // ring of sessions that may submit
	first    int           // of the ring
	queued   int           // in the ring
	budget   int           // submissions left to this step
	arrivals *arrivals     // nil: a closed loop
	changes  uint64        // client.Changes as of the last follow
	events   atomic.Uint64 // see Events
	began    paxos.Time    // when the first session opened; 0: none yet
	past     []SessionAcks // of sessions that were replaced
	value    []byte

	end       paxos.Time // of the submissions
	stoppedAt paxos.Time
	now       paxos.Time // of the last Fill, or of the one that finished the load
	held      bool       // see Hold
	stopped   bool
	extended  bool // see missedMeasurement
	finished  bool
	open      int
	dead      int
	served    int // sessions that were opened, each counted once

	submitted uint64 // after the warm-up
	failed    uint64 // warm-up included
	account   *Account
	recent    *hdrhistogram.Histogram // the current interval; nil without a Progress
	answers   alike                   // not recorded yet; none between two steps
	stalls    stalls
	intervals *intervals
	pauses    *pauses
}

// session has the answered sequences of one session, as a prefix and a bitmap past it.
type session struct {
	id      client.SessionID
	first   uint64 // the lowest sequence of this run
	next    uint64 // sequence of the next value
	below   uint64 // every sequence below was answered
	bits    [paxos.SessionSpan / 64]uint64
	failed  []uint64
	missing int // values that it may submit now
	waits   bool
	dead    bool
	served  bool // counted in Load.served; a replacement session is not counted again
}

const never paxos.Time = 1<<63 - 1

// NewLoad allocates a load; nothing is allocated afterwards, unless values fail.
func NewLoad(cfg LoadConfig) (*Load, error) {
	switch {
	case cfg.Size < 1:
		return nil, fmt.Errorf("bench: values of %d bytes, want at least 1", cfg.Size)
	case cfg.Sessions < 1 || cfg.Sessions > paxos.MaxSessions:
		return nil, fmt.Errorf("bench: %d clients, want 1 to %d", cfg.Sessions, paxos.MaxSessions)
	case cfg.Outstanding < 1 || cfg.Outstanding > paxos.SessionSpan:
		return nil, fmt.Errorf(
			"bench: %d outstanding values, want 1 to %d; more in flight takes more clients",
			cfg.Outstanding, paxos.SessionSpan)
	case cfg.DurationNs < 0 || cfg.WarmupNs < 0 || cfg.ReadyNs < 0 || cfg.DrainNs < 0:
		return nil, fmt.Errorf(
			"bench: a negative time: duration %d ns, warm-up %d ns, ready %d ns, drain %d ns",
			cfg.DurationNs, cfg.WarmupNs, cfg.ReadyNs,
			cfg.DrainNs)
	}
	cfg.ReadyNs = cmp.Or(cfg.ReadyNs, UsualReadyNs)
	cfg.DrainNs = cmp.Or(cfg.DrainNs, defaultDrainNs)
	l := &Load{
		cfg: cfg, sessions: make([]session, cfg.Sessions), waiting: make([]int32, cfg.Sessions),
		value: make([]byte, cfg.Size), end: never,
		account: NewAccount(0), intervals: newIntervals(), pauses: newPauses(),
	}
	for s := range l.sessions {
		l.sessions[s] = session{first: 1, next: 1, below: 1}
	}
	l.budget = l.stepBudget()
	if cfg.Rate != 0 || cfg.Arrivals != "" {
		var err error
		l.arrivals, err = newArrivals(&cfg)
		if err != nil {
			return nil, err
		}
	}
	return l, nil
}

// stepBudget bounds the submissions of one step. Values that overflow the client's outbox would
// have to wait for a retry.
func (l *Load) stepBudget() int {
	const most = 2048
	return max(1, min(most, paxos.ArenaSize/4/(l.cfg.Size+paxos.ValueOverhead)))
}

// Done is the client's Done callback.
func (l *Load) Done(now paxos.Time, o *client.Outcome) {
	e := &l.sessions[o.Session]
	l.open--
	e.missing++
	e.answer(o.Sequence)
	if o.Status == paxos.StatusDelivered {
		began := o.Submitted
		if l.arrivals != nil {
			began = *l.arrivals.of(o.Session, o.Sequence)
		}
		l.measure(began, now)
	} else {
		l.fail(e, o.Sequence)
	}
	if l.arrivals != nil {
		l.wait(e, int32(o.Session)) // Fill, which follows, submits what is due
		return
	}
	if now >= l.end {
		l.stop(now)
	}
	l.submit(now, int32(o.Session))
	if l.missedMeasurement() && !e.dead {
		l.extended = l.submitOne(now, now, int32(o.Session))
	}
}

// alike are answers of one step to values that were submitted, or due, at the same time.
type alike struct {
	began, now paxos.Time
	n          int
}

// measure counts an answer. Those of a batch have one latency, and are recorded together.
func (l *Load) measure(began, now paxos.Time) {
	if began != l.answers.began || now != l.answers.now {
		l.recordAnswers()
		l.answers = alike{began: began, now: now}
	}
	l.answers.n++
	if now != l.pauses.answeredAt { // before Done submits the next value
		l.stalls.answer(now)
		l.pauses.fastestNs = min(l.pauses.fastestNs, now-began)
		l.pauses.answer(now, l.account.From, l.client.Proposer())
	}
}

// recordAnswers records the answers that measure has counted.
func (l *Load) recordAnswers() {
	a := l.answers
	if a.n == 0 {
		return
	}
	l.answers.n = 0
	took := l.account.Answer(a.began, a.now, a.n)
	l.pauses.fastestNs = min(l.pauses.fastestNs, took)
	if a.began >= l.account.From {
		l.intervals.record(a.now-l.account.From, took, int64(a.n))
	}
	if l.recent != nil {
		record(l.recent, took, int64(a.n))
	}
}

func (l *Load) fail(e *session, sequence uint64) {
	l.failed++
	e.failed = append(e.failed, sequence)
	if !e.dead {
		e.dead = true
		l.dead++
	}
}

func (e *session) answer(sequence uint64) {
	const words = paxos.SessionSpan / 64
	e.bits[sequence/64%words] |= 1 << (sequence % 64)
	for e.bits[e.below/64%words]&(1<<(e.below%64)) != 0 {
		e.bits[e.below/64%words] &^= 1 << (e.below % 64)
		e.below++
	}
}

// submit fills a session up to its limit of outstanding values. The client refuses a value too far
// ahead of the oldest unanswered value; submit runs again when the oldest is answered.
func (l *Load) submit(now paxos.Time, s int32) {
	e := &l.sessions[s]
	for e.missing > 0 && !l.stopped && !e.dead {
		if l.budget == 0 {
			l.wait(e, s)
			return
		}
		if !l.submitOne(now, now, s) {
			return
		}
	}
}

// submitOne submits a value and reports whether the client took it. Values that began before the
// measurement are not part of it.
func (l *Load) submitOne(now, began paxos.Time, s int32) bool {
	e := &l.sessions[s]
	if !l.cfg.Sampled || e.next%SampleEvery == 0 {
		FillPattern(l.value, uint64(e.id.Client), e.next)
	}
	if !l.client.Submit(int(s), l.value) {
		return false
	}
	e.next++
	e.missing--
	if l.open == 0 {
		l.pauses.await(began)
	}
	l.open++
	l.budget--
	if began >= l.account.From {
		if l.submitted++; l.submitted == l.cfg.Values {
			l.stop(now)
		}
	}
	return true
}

func (l *Load) wait(e *session, s int32) {
	if !e.waits {
		e.waits = true
		l.waiting[(l.first+l.queued)%len(l.waiting)] = s
		l.queued++
	}
}

// next removes the first session from the ring, which is not empty.
func (l *Load) next() int32 {
	s := l.waiting[l.first]
	l.first = (l.first + 1) % len(l.waiting)
	l.queued--
	l.sessions[s].waits = false
	return s
}

// Fill submits values that wait for budget or have become due, and ends the run in time. Call it
// once in every step, between the client's Step or Tick and its End.
func (l *Load) Fill(now paxos.Time, c *client.Client) {
	l.recordAnswers()
	if l.client == nil {
		l.client, l.before = c, c.Counters
		c.OpenSessions(len(l.sessions))
		l.await(now)
	}
	if !l.finished {
		l.now = now
		l.pauses.step(now)
	}
	if n := c.Changes(); n != l.changes {
		l.changes = n
		l.follow(now)
		l.events.Add(1)
	}
	if l.isPaused() {
		l.budget = 0
	}
	if l.arrivals != nil {
		l.submitDue(now) // also what was due just before the end
	}
	if now >= l.end || l.dead == len(l.sessions) {
		l.stop(now)
	}
	if l.arrivals == nil {
		for n := l.queued; n > 0 && l.budget > 0; n-- {
			l.submit(now, l.next())
		}
	}
	l.budget = l.stepBudget()
	if l.stopped && (l.open == 0 || now >= l.stoppedAt+l.cfg.DrainNs) && !l.finished {
		l.finished = true
		l.events.Add(1)
		if l.open > 0 && l.stoppedAt < l.end {
			l.account.Last = now // a run without a duration includes the wait
		}
	}
	l.pauses.stepDue = max(now, min(l.Deadline(), c.Deadline()))
}

// await starts the wait for the first session.
func (l *Load) await(now paxos.Time) {
	l.account.From = now + l.cfg.ReadyNs
	l.end = l.account.From
	if l.arrivals != nil {
		l.arrivals.start(l.end)
	}
}

// start sets the times of the run, which begins when the first session is open.
func (l *Load) start(now paxos.Time) {
	l.account.From, l.end = never, never
	if !l.held {
		l.measureFrom(now + l.cfg.WarmupNs)
	}
	if l.arrivals != nil {
		l.arrivals.start(now)
	}
}

func (l *Load) measureFrom(from paxos.Time) {
	l.account.From = from
	if l.cfg.DurationNs > 0 {
		l.end = from + l.cfg.DurationNs
	}
}

// follow applies changes of the client's sessions: lost, replaced and opened ones.
func (l *Load) follow(now paxos.Time) {
	for s := range l.sessions {
		e := &l.sessions[s]
		if l.client.IsLost(s) && !e.dead {
			e.dead = true
			l.dead++
		}
		id, next := l.client.Next(s)
		if e.id.Generation != 0 && id.Client != e.id.Client { // replaced
			l.past = append(l.past, e.acks())
			l.revive(e)
		}
		if id.Generation == 0 || id == e.id {
			continue
		}
		if l.began == 0 {
			l.began = now
			if !l.stopped {
				l.start(now)
			}
		}
		if !e.served {
			e.served = true
			l.served++
		}
		e.id, e.first, e.next, e.below, e.missing = id, next, next, next, l.cfg.Outstanding
		l.wait(e, int32(s))
	}
}

// revive resets a session to one that is not open yet.
func (l *Load) revive(e *session) {
	if e.dead {
		l.dead--
	}
	*e = session{first: 1, next: 1, below: 1, waits: e.waits, served: e.served}
}

// Stop ends the submissions before the end of the duration.
func (l *Load) Stop(now paxos.Time) {
	l.stop(now)
	l.end = min(l.end, now)
}

func (l *Load) stop(now paxos.Time) {
	if !l.stopped {
		l.stopped, l.stoppedAt = true, now
	}
}

// Events changes whenever a session is opened or lost, and at the end. Any goroutine may call it.
func (l *Load) Events() uint64 { return l.events.Load() }

// Finished reports whether every value was answered or given up.
func (l *Load) Finished() bool { return l.finished }

// Deadline returns when Fill must be called even if nothing arrives.
func (l *Load) Deadline() paxos.Time {
	switch {
	case l.finished:
		return never
	case l.client == nil || l.stopped && l.open == 0:
		return 0
	case l.stopped:
		return l.stoppedAt + l.cfg.DrainNs
	case l.queued == 0 || l.isPaused():
		return l.end
	case l.arrivals != nil:
		return min(l.end, l.arrivals.due())
	}
	return 0
}
