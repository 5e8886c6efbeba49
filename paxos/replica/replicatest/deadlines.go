package replicatest

import (
	"fmt"
	"math"
	"time"

	"wirepaxos/paxos/replica"
)

// After its commands a script goes on with ticks, each just past the deadline of that moment. They
// have positions in the script, but none for the state machine.

const (
	maxDeadlines = 32   // that a script waits for, since a periodic timer never ends
	maxRepeats   = 1000 // of one deadline
)

// deadline returns the deadline of a replica.DeadlineMachine, unless the clock never gets there.
func (r *run) deadline() (at time.Duration, ok bool) {
	if m, timed := r.machine.(replica.DeadlineMachine); timed {
		at, ok = m.Deadline()
	}
	if !ok || at > math.MaxInt64/2 {
		return 0, false
	}
	return at, true
}

// expire calls Expire if the deadline has passed, as a replica does.
func (r *run) expire(now time.Duration) {
	tick := replica.Tick{Time: now, Level: r.Level, Emitter: r.emitter()}
	if at, ok := r.deadline(); ok && tick.Passed(at) {
		r.machine.(replica.DeadlineMachine).Expire(tick)
	}
}

// recordTicks lets the deadlines pass that the commands have left.
func (s *script) recordTicks() error {
	if !s.pending {
		return nil
	}
	r, now := s.start(), time.Duration(len(s.Commands))*s.Step
	if err := r.advance(len(s.Commands)); err != nil {
		return err
	}
	at, ok := r.deadline()
	for n := 1; ok && n <= maxDeadlines; n++ {
		now = max(now, (at + 2*time.Millisecond - 1).Truncate(time.Millisecond))
		for passed, repeats := at, 0; ok && at == passed; repeats++ {
			if repeats == maxRepeats {
				return fmt.Errorf("after %d calls at %v the deadline is still %v", repeats, now, at)
			}
			s.ticks = append(s.ticks, now)
			r.expire(now)
			r.position++
			_ = r.compareEvents() // it records them
			at, ok = r.deadline()
		}
		if n == 1 || n == maxDeadlines || !ok {
			state, err := r.read()
			if err != nil {
				return err
			}
			s.stops = append(s.stops, stop{position: r.position, state: state})
		}
	}
	return nil
}

func (s *script) repeatTicks() error {
	if !s.pending {
		return nil
	}
	return s.repeat()
}

// expireOnDisk lets all those deadlines of a replica.DiskMachine pass at once.
func (s *script) expireOnDisk() error {
	if len(s.ticks) == 0 {
		return nil
	}
	r := s.start()
	if _, ok := r.machine.(replica.DiskMachine); !ok {
		return nil
	}
	if err := r.advance(len(s.Commands)); err != nil {
		return err
	}
	last := replica.Tick{Time: s.ticks[len(s.ticks)-1]}
	r.expire(last.Time)
	if at, ok := r.deadline(); ok && last.Passed(at) {
		return fmt.Errorf("after a call at %v the deadline is %v", last.Time, at)
	}
	return nil
}
