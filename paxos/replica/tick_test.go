package replica

import (
	"fmt"
	"math"
	"testing"
	"time"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
)

// dueTimers is a DeadlineMachine whose deadline needs a number of calls of Expire. Any command
// moves the deadline to a second after it.
type dueTimers struct {
	alarms
	at    time.Duration
	left  int           // calls
	cost  time.Duration // of each
	spent time.Duration
}

func (m *dueTimers) Apply(c Command) []byte {
	m.at = c.Time + time.Second
	return nil
}

func (m *dueTimers) Deadline() (time.Duration, bool) { return m.at, m.left > 0 }

func (m *dueTimers) Expire(Tick) {
	m.left--
	m.spent += m.cost
}

// tickerRig runs a replica's ticker and applier in virtual time. A tick is delivered at once.
type tickerRig struct {
	*Passive
	machine dueTimers
	leads   bool
	level   uint32
	lost    time.Duration // by the leader's clock, after the start

	now, logged time.Duration
	longest     time.Duration // that the calls of one tick took
}

// rigStart is the local time at which the log's clock shows 0.
const rigStart = time.Hour

func newTickerRig(m dueTimers) *tickerRig {
	c := &tickerRig{machine: m, leads: true, level: wire.LevelLongTicks}
	c.machine.at -= time.Millisecond // so that it has passed at m.at
	c.Passive = newPassive(cluster.New(), &c.machine)
	c.applier.share.clock = func() int64 { return int64(c.machine.spent) }
	c.reads.ticker.leads = func() bool { return c.leads }
	c.queue.caughtUp.Store(true)
	return c
}

// apply delivers a value now, and lets the time of its calls pass.
func (c *tickerRig) apply(value []byte) {
	before := c.machine.spent
	c.logged = (c.now - c.lost).Truncate(time.Millisecond)
	c.service.Deliver(&paxos.Delivery{Sequence: 1, Time: int64(c.logged), Data: value,
		Level: paxos.Level{Library: c.level}})
	c.Apply()
	c.longest = max(c.longest, c.machine.spent-before)
	c.now += c.machine.spent - before
}

// run lets time pass, and returns the times of the ticks.
func (c *tickerRig) run(length time.Duration) (ticks []time.Duration) {
	for end := c.now + length; c.now < end; {
		due := c.reads.ticker.step(int64(rigStart+c.now), int64(c.logged), tickGrace, c.level,
			&c.applier.deadlines, &c.queue)
		c.now = min(time.Duration(due)-rigStart, end)
		if r := c.queue.first; r != nil {
			c.queue.drop()
			ticks = append(ticks, c.now)
			c.apply(r.value)
			r.finish(nil, nil)
		}
	}
	return ticks
}

func TestTickTimes(t *testing.T) {
	const s = time.Second
	for _, c := range []struct {
		leads    bool
		at, lost time.Duration
		calls    int
		want     string
	}{
		{leads: true, want: "[]"},
		{leads: true, at: s, calls: 1, want: "[1s]"},
		{at: s, calls: 1, want: "[1.25s]"},
		{at: s, calls: 7, want: "[1.25s 1.255s 1.26s]"},
		{leads: true, at: 7 * s, calls: 1, want: "[3s 6s 7s]"},
		{leads: true, at: 2 * s, calls: 1, lost: s, want: "[2s 3s]"},
	} {
		rig := newTickerRig(dueTimers{at: c.at, left: c.calls})
		rig.leads, rig.lost = c.leads, c.lost
		if got := fmt.Sprint(rig.run(time.Minute)); got != c.want {
			t.Errorf("%+v: ticks at %.100s", c, got)
		}
	}
}

// The time for one deadline is linear in its work, whatever the portion. Commands wait only for a
// few milliseconds, or for one call.
func TestPortionsTakeLinearTime(t *testing.T) {
	for _, c := range []dueTimers{
		{left: 1_000_000, cost: time.Microsecond},
		{left: 100_000, cost: 30 * time.Microsecond},
		{left: 1000, cost: 100 * time.Microsecond},
		{left: 1000, cost: 3 * time.Millisecond},
		{left: 1000, cost: 20 * time.Millisecond},
	} {
		rig := newTickerRig(c)
		rig.run(2*time.Duration(c.left)*c.cost + 100*time.Millisecond)
		if rig.machine.left > 0 || rig.longest > max(c.cost, time.Duration(tickWork)) {
			t.Errorf("%d calls of %v: %d are left after twice their time, and a tick took %v",
				c.left, c.cost, rig.machine.left, rig.longest)
		}
	}
}

// Ticks get shorter when calls get slower, and those of the next deadline begin with one call.
func TestTicksFollowTheCost(t *testing.T) {
	rig := newTickerRig(dueTimers{left: math.MaxInt, cost: 10 * time.Microsecond})
	rig.run(time.Second)
	rig.machine.cost = time.Millisecond
	rig.run(time.Second)
	rig.longest = 0
	rig.run(time.Second)
	if rig.longest > time.Duration(tickWork) {
		t.Errorf("after the calls have slowed down, a tick takes %v", rig.longest)
	}
	rig.machine.left = 1
	rig.run(time.Second)
	rig.machine.left, rig.machine.cost = 5, 10*time.Millisecond
	rig.apply([]byte{kindCommand})
	rig.run(time.Minute)
	if rig.longest != rig.machine.cost || rig.machine.left > 0 {
		t.Errorf("a tick of the next deadline takes %v", rig.longest)
	}
}

// Below their level no replica submits long ticks, and none has an effect: an older release takes
// them for reads. Plain ticks still follow each other without a backoff.
func TestTicksOfSeveralCallsNeedTheirLevel(t *testing.T) {
	const calls = 1000
	rig := newTickerRig(dueTimers{left: calls})
	rig.level = wire.LevelLongTicks - 1
	rig.apply([]byte(tickValue + "\x03"))
	if n := len(rig.run(calls * time.Duration(minTickPause))); n != calls || rig.machine.left > 0 {
		t.Errorf("%d ticks leave %d of %d calls", n, rig.machine.left, calls)
	}
	for tick, want := range map[string]int{
		"": 1, "\x00": 1, "\x03": 8, "\x0e": 16384, "\xff": 16384, "\x03\x00": 0,
	} {
		rig := newTickerRig(dueTimers{left: math.MaxInt})
		rig.apply([]byte(tickValue + tick))
		if got := math.MaxInt - rig.machine.left; got != want {
			t.Errorf("a tick with %q makes %d calls, want %d", tick, got, want)
		}
	}
}

// A state machine that makes no progress does not flood the log, also if commands keep moving its
// deadline. That is so for one that waits for its feature level.
func TestStuckMachine(t *testing.T) {
	for cost, firstMinute := range map[time.Duration]int{0: 400, time.Millisecond: 2200} {
		rig := newTickerRig(dueTimers{left: math.MaxInt, cost: cost})
		first := len(rig.run(time.Minute))
		if first > firstMinute { // an hour of such a flood would take minutes
			t.Fatalf("calls of %v: %d ticks in the first minute", cost, first)
		}
		hour := first + len(rig.run(59*time.Minute))
		if hour > 3600 {
			t.Errorf("calls of %v: %d ticks in an hour", cost, hour)
		}
		for range 10 {
			rig.apply([]byte{kindCommand})
			due := rig.logged + time.Second + time.Millisecond
			if ticks := rig.run(2 * time.Second); len(ticks) != 1 || ticks[0] > due+tickSlack {
				t.Fatalf("calls of %v: ticks at %.100s for %v", cost, fmt.Sprint(ticks), due)
			}
		}
		rig.machine.left = 1 // it recovers
		rig.run(time.Minute)
		rig.machine.left, rig.machine.cost = 100, 3*time.Millisecond
		rig.apply([]byte{kindCommand})
		rig.run(2 * time.Second)
		if rig.machine.left > 0 {
			t.Errorf("calls of %v: after it has recovered, %d calls wait", cost, rig.machine.left)
		}
	}
}

// tickSlack allows for timestamps that are rounded down.
const tickSlack = 2 * time.Millisecond

// Ticks allocate nothing on the loop.
func TestTickerDoesNotAllocate(t *testing.T) {
	rig := newTickerRig(dueTimers{left: math.MaxInt})
	rig.apply([]byte(tickValue))
	now, ticks := int64(0), 0
	allocations := testing.AllocsPerRun(100, func() {
		now += clockInterval
		rig.reads.ticker.step(now, now, tickGrace, rig.level, &rig.applier.deadlines, &rig.queue)
		r := rig.queue.first
		rig.queue.drop()
		ticks += len(r.value) - len(tickValue)
		r.finish(nil, nil)
	})
	if allocations > 0 || ticks < 100 {
		t.Errorf("each of %d long ticks allocates %v times", ticks, allocations)
	}
}
