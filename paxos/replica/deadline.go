package replica

import (
	"sync/atomic"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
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
	// for which t.Passed is true. It may leave some to later calls, which follow at once. Commands
	// may come between them. A DiskMachine must leave none, and must store the whole effect
	// atomically.
	Expire(t Tick)
}

// Tick tells a DeadlineMachine the time.
type Tick struct {
	Time  time.Duration // as in Command
	Level uint32        // likewise

	*Emitter // likewise
}

// Passed reports whether a deadline has passed. If that is a command's Time plus d, then d has
// really elapsed since the command was submitted. Comparing with Time may be a millisecond early.
func (t Tick) Passed(deadline time.Duration) bool { return deadline <= t.Time-time.Millisecond }

// tickValue is the log entry that only brings the time. Older releases take it for a no-op.
// A long tick has a third byte n, and calls Expire up to 2^n times.
const tickValue = string(rune(kindRead)) + "t"

// maxTickShift is the highest n of a long tick. Changing it needs a new library level.
const maxTickShift = 14

// tickShift returns the n of a long tick, or 0 for a plain one. ok is false for any other value.
func tickShift(value []byte) (shift int, ok bool) {
	const plain = len(tickValue)
	if len(value) == plain+1 && string(value[:plain]) == tickValue {
		return min(int(value[plain]), maxTickShift), true
	}
	return 0, string(value) == tickValue
}

// isTick reports whether a value is a tick at the level of its instance.
func isTick(d *paxos.Delivery) bool {
	if d.Level.Library < wire.LevelLongTicks {
		return string(d.Data) == tickValue
	}
	_, ok := tickShift(d.Data)
	return ok
}

const (
	// clockInterval bounds the time without a log entry while a deadline is pending. Acceptors
	// write the clock to disk only with a vote.
	clockInterval paxos.Time = 3e9
	// tickGrace, plus the path's timeout, is how long a follower leaves a tick to the leader.
	tickGrace paxos.Time = 250e6
	// minTickPause is the minimum time between two ticks of a replica.
	minTickPause paxos.Time = 5e6
	// tickWork is how long the calls of a long tick should take at most. Commands wait for them.
	tickWork paxos.Time = 5e6
	// tickBackoff adds to the pause for each tick of a state machine that is stuck.
	tickBackoff paxos.Time = 10e6
)

// A replica cannot see whether a call of Expire that leaves the deadline has made progress. It
// assumes so for this many calls or ticks. After that the state machine counts as stuck, until
// Expire moves the deadline. A command that moves it proves nothing.
const (
	stuckAfterCalls = 1 << 22
	stuckAfterTicks = 1 << 11
)

// deadlines is what the applier knows about the times that need a tick.
type deadlines struct {
	timed    DeadlineMachine // nil: the state machine is none
	deadline time.Duration   // its earliest one, or never
	expireAt atomic.Int64    // the time of the log at which that has passed, or never

	calls, ticks int          // since Expire has last moved the deadline
	backoff      atomic.Int64 // the pause between ticks while it is stuck; 0: it is not
	nextShift    atomic.Int32 // the n that the next long tick should have

	partsAt atomic.Int64 // the time of the log at which parts of a command expire; 0: none do
}

// mayTick reports whether the ticker has to run.
func (d *deadlines) mayTick() bool { return d.timed != nil || d.partsAt.Load() != 0 }

// next returns the time of the log at which a tick has work at a library level, or never.
func (d *deadlines) next(level uint32) paxos.Time {
	at := never
	if d.timed != nil {
		at = d.expireAt.Load()
	}
	if parts := d.partsAt.Load(); parts != 0 && level >= wire.LevelPartsExpire {
		at = min(at, parts)
	}
	return at
}

// openDeadlines asks a DeadlineMachine for its first deadline. Call it before anything runs.
func (a *applier) openDeadlines() {
	a.deadlines.timed, _ = a.machine.(DeadlineMachine)
	a.askDeadline()
}

// askDeadline follows each change of the state.
func (a *applier) askDeadline() {
	if a.deadlines.timed == nil || a.database.failed() != nil {
		return
	}
	at := never
	a.deadlines.deadline = time.Duration(never)
	if deadline, ok := a.deadlines.timed.Deadline(); ok {
		a.deadlines.deadline = deadline
		at = min(max(int64(deadline), 0), never/2) // so that no sum overflows
		at = (at+2*wire.Tick-1)/wire.Tick*wire.Tick - a.skipped
	}
	before := a.deadlines.expireAt.Load()
	if at == before {
		return
	}
	if !a.overdue() {
		a.deadlines.nextShift.Store(0)
	}
	a.deadlines.expireAt.Store(at)
	if at < min(before, a.metadata.time+clockInterval) { // the ticker finds a later one in time
		a.promptTicker()
	}
}

func (a *applier) promptTicker() {
	if prompt := a.share.wakeUp.Load(); prompt != nil {
		(*prompt)()
	}
}

// now returns the time and the feature level of the current record.
func (a *applier) now() Tick {
	return Tick{Time: time.Duration(a.metadata.time + a.skipped),
		Level: a.metadata.level.Application, Emitter: a.events.emitter}
}

func (a *applier) overdue() bool {
	return a.deadlines.timed != nil && a.now().Passed(a.deadlines.deadline)
}

// expire calls Expire if the deadline has passed. It reports false if the database has failed.
//
// A database's position does not count ticks, so those after its last command are applied again
// after a restart. They find no passed deadline, since a DiskMachine leaves none.
func (a *applier) expire() bool {
	if !a.overdue() {
		return true
	}
	a.deadlines.timed.Expire(a.now())
	if a.database.disk != nil && !a.works(a.database.disk.Err()) {
		return false
	}
	before := a.deadlines.deadline
	a.askDeadline()
	a.deadlines.calls++
	if a.deadlines.deadline != before {
		a.deadlines.calls, a.deadlines.ticks = 0, 0
		a.deadlines.backoff.Store(0)
	}
	return true
}

// expireRepeatedly calls Expire up to 2^shift times, and plans the next tick. That makes twice or
// half as many calls, so that it takes up to tickWork.
func (a *applier) expireRepeatedly(shift int) {
	began := a.share.clock()
	for n := 1 << shift; n > 0 && a.overdue(); n-- {
		if !a.expire() {
			return
		}
	}
	if !a.overdue() {
		return
	}
	took := a.share.clock() - began
	if took < tickWork/2 {
		shift = min(shift+1, maxTickShift)
	} else if took > tickWork {
		shift = max(shift-1, 0)
	}
	a.deadlines.nextShift.Store(int32(shift))
	a.deadlines.ticks++
	if a.deadlines.calls > stuckAfterCalls || a.deadlines.ticks > stuckAfterTicks {
		a.deadlines.backoff.Store(min(a.deadlines.backoff.Load()+tickBackoff, clockInterval))
	}
}

// applyTick applies a tick. r is nil unless this replica has submitted it.
func (a *applier) applyTick(r *request, shift int) {
	a.enter()
	a.expireParts()
	if a.position >= a.database.stored {
		a.expireRepeatedly(shift)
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
	value    [len(tickValue) + 1]byte
	applied  waitlist // gets the tick back
	inFlight bool
	sentAt   paxos.Time
	sentFor  paxos.Time // deadlines.next then
	behind   bool       // the last tick has left work, which a follower continues without grace

	ahead paxos.Time // the leader's clock minus the local one, as the timestamps show it
}

func (t *ticker) init() {
	t.leads = func() bool { return false }
	t.applied.prompt = func() {}
	t.ahead = -never
	copy(t.value[:], tickValue)
}

// step runs after each step of the learner, whose clock shows logged, at a library level.
func (t *ticker) step(now, logged, grace paxos.Time, level uint32, d *deadlines,
	q *queue) (due paxos.Time) {
	ended := t.inFlight && t.applied.collect() != nil
	at := d.next(level) // after the tick's effect
	t.behind = (t.behind || ended) && at <= logged
	if ended {
		t.applied.drop()
		t.inFlight = false
		if t.tick.err == nil {
			t.ahead = min(t.ahead, logged-t.sentAt) // the leader's clock may have stood still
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
	pause := minTickPause
	if at == t.sentFor { // a new deadline gets its first tick in time
		pause = max(pause, d.backoff.Load())
	}
	due = max(due, t.sentAt+pause, t.heldUntil.Load())
	if now < due {
		return due
	}
	r := &t.tick.request
	*r = request{value: t.value[:len(tickValue)], job: &t.tick, settled: &t.applied, internal: true}
	if shift := d.nextShift.Load(); shift > 0 && level >= wire.LevelLongTicks {
		r.value = append(r.value, byte(shift))
	}
	q.append(r, r) // add would wake the loop, and that takes a lock
	t.inFlight = true
	t.sentAt = now
	t.sentFor = at
	return now
}

// PauseTicks keeps this replica from submitting ticks for a time; 0 ends the pause. While all
// replicas pause, a DeadlineMachine changes only with a command. It is safe for concurrent use.
func (r *Replica) PauseTicks(d time.Duration) {
	r.reads.ticker.heldUntil.Store(dataplane.Now() + min(int64(d), never/2))
	r.applier.promptTicker()
}
