package replica

import (
	"sync/atomic"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
)

// DeadlineMachine is a Machine that acts when a time has passed, also while nobody submits a
// command. See "Deadlines" in the package's description.
type DeadlineMachine interface {
	Machine
	// Deadline returns the earliest deadline, on the clock of Command.Time. ok is false if there is
	// none. It may depend only on the state, and must be quick: it is called after each change.
	Deadline() (at time.Duration, ok bool)
	// Expire is called once that deadline has passed, before any later command, at the same point
	// of the log on every replica. It must be deterministic, like Apply. It handles the deadlines
	// for which t.Passed is true. It may leave some to later calls, and commands may then come
	// first. A DiskMachine must leave none, and must store the whole effect atomically.
	Expire(t Tick)
}

// Tick tells a DeadlineMachine the time.
type Tick struct {
	Time  time.Duration // as in Command
	Level uint32        // likewise
}

// Passed reports whether a deadline has passed. If that is a command's Time plus d, then d has
// really elapsed since the command was submitted. Comparing with Time may be a millisecond early.
func (t Tick) Passed(deadline time.Duration) bool { return deadline <= t.Time-time.Millisecond }

// tickValue is the log entry that only brings the time. Older releases take it for a no-op.
const tickValue = string(rune(kindRead)) + "t"

const (
	// clockInterval bounds the time without a log entry while a deadline is pending. Acceptors
	// write the clock to disk only with a vote.
	clockInterval paxos.Time = 3e9
	// tickGrace, plus the path's timeout, is how long a follower leaves a tick to the leader.
	tickGrace paxos.Time = 250e6
	// minTickPause is the minimum time between two ticks of a replica.
	minTickPause paxos.Time = 5e6
	// tickBackoff adds to that pause for each tick in a row that has not moved a passed deadline.
	tickBackoff paxos.Time = 1e6
)

// deadlines is what the applier knows about a DeadlineMachine.
type deadlines struct {
	timed    DeadlineMachine // nil: the state machine is none
	deadline time.Duration   // its earliest one, or never
	expireAt atomic.Int64    // the time of the log at which that has passed, or never
}

// openDeadlines asks a DeadlineMachine for its first deadline. Call it before anything runs.
func (a *applier) openDeadlines() {
	a.timed, _ = a.machine.(DeadlineMachine)
	a.askDeadline()
}

// askDeadline follows each change of the state.
func (a *applier) askDeadline() {
	if a.timed == nil || a.failed() != nil {
		return
	}
	at := never
	a.deadline = time.Duration(never)
	if deadline, ok := a.timed.Deadline(); ok {
		a.deadline = deadline
		at = min(max(int64(deadline), 0), never/2) // so that no sum overflows
		at = (at+2*paxos.Tick-1)/paxos.Tick*paxos.Tick - a.skipped
	}
	before := a.expireAt.Load()
	if at == before {
		return
	}
	a.expireAt.Store(at)
	if at < min(before, a.metadata.time+clockInterval) { // the ticker finds a later one in time
		a.promptTicker()
	}
}

func (a *applier) promptTicker() {
	if prompt := a.wakeUp.Load(); prompt != nil {
		(*prompt)()
	}
}

// now returns the time and the feature level of the current record.
func (a *applier) now() Tick {
	return Tick{time.Duration(a.metadata.time + a.skipped), a.metadata.level}
}

func (a *applier) overdue() bool { return a.timed != nil && a.now().Passed(a.deadline) }

// expire calls Expire if the deadline has passed. It reports false if the database has failed.
//
// A database's position does not count ticks, so those after its last command are applied again
// after a restart. They find no passed deadline, since a DiskMachine leaves none.
func (a *applier) expire() bool {
	if !a.overdue() {
		return true
	}
	a.timed.Expire(a.now())
	return a.disk == nil || a.works(a.disk.Err())
}

// applyTick applies a tickValue. r is nil unless this replica has submitted it.
func (a *applier) applyTick(r *request) {
	a.enter()
	if a.position >= a.stored && a.expire() {
		a.askDeadline()
	}
	if r != nil {
		r.finish(nil, nil)
		a.promptTicker()
	}
}

// ticker submits a tick when a deadline has passed, one at a time. It belongs to the loop. Only the
// leader's timestamp decides whether a tick expires anything, so one too many or too early is
// harmless. (paxos/PROTOCOL.md, "Deadlines")
type ticker struct {
	leads     func() bool
	heldUntil atomic.Int64 // see Replica.PauseTicks

	tick     Job
	applied  waitlist // gets the tick back
	inFlight bool
	sentAt   paxos.Time
	sentFor  paxos.Time // deadlines.expireAt then
	repeats  int64      // see tickBackoff
	behind   bool       // the last tick has left work, which a follower continues without grace

	ahead paxos.Time // the leader's clock minus the local one, as the timestamps show it
}

func (t *ticker) init() {
	t.leads, t.applied.prompt, t.ahead = func() bool { return false }, func() {}, -never
	t.tick.value = []byte(tickValue)
}

// step runs after each step of the learner, whose clock shows logged. expireAt is as in deadlines.
func (t *ticker) step(now, logged, grace paxos.Time, expireAt *atomic.Int64,
	q *queue) (due paxos.Time) {
	ended := t.inFlight && t.applied.collect() != nil
	at := expireAt.Load() // after the tick's effect
	t.behind = (t.behind || ended) && at <= logged
	if at != t.sentFor {
		t.repeats = 0
	}
	if ended {
		t.applied.drop()
		t.inFlight = false
		if t.tick.err == nil {
			t.ahead = min(t.ahead, logged-t.sentAt) // the leader's clock may have stood still
		}
		if t.behind {
			t.repeats++
		}
	}
	t.ahead = max(t.ahead, logged-now)
	if t.inFlight || at == never || !q.caughtUp.Load() {
		return now + clockInterval
	}
	due = min(max(at, logged), logged+clockInterval) - t.ahead
	if !t.leads() && !t.behind {
		due += grace
	}
	pause := min(minTickPause+t.repeats*tickBackoff, clockInterval)
	due = max(due, t.sentAt+pause, t.heldUntil.Load())
	if now < due {
		return due
	}
	r := &t.tick.request
	*r = request{value: r.value, job: &t.tick, settled: &t.applied, internal: true}
	q.append(r, r) // add would wake the loop, and that takes a lock
	t.inFlight, t.sentAt, t.sentFor = true, now, at
	return now
}

// PauseTicks keeps this replica from submitting ticks for a time; 0 ends the pause. While all
// replicas pause, a DeadlineMachine changes only with a command. It is safe for concurrent use.
func (r *Replica) PauseTicks(d time.Duration) {
	r.reads.ticker.heldUntil.Store(dataplane.Now() + min(int64(d), never/2))
	r.applier.promptTicker()
}
