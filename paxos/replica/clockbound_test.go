package replica

import (
	"testing"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/internal/stalltest"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
)

// A value gets its timestamp at some time after it was sent, and may be delivered much later. So
// only the time of sending gives a bound, and only a replica's own values have one.
func TestClockBoundCountsFromSending(t *testing.T) {
	const ms = wire.Tick
	const ours, theirs = 7, 8
	var c core
	c.init(cluster.New(), &journal{})
	deliver := func(from paxos.ClientID) {
		c.deliver(&paxos.Delivery{Client: from, Sequence: 1, Time: 5000 * ms})
	}
	c.queue.sequences[1] = 1
	c.queue.sessions[1].Client = ours
	c.queue.sentAt[1] = 100 * ms
	c.queue.now = 400 * ms
	deliver(theirs)
	if bound, _, ok := c.reads.clock.at(c.queue.now); ok {
		t.Errorf("the value of another replica gives the bound %d ms", bound/ms)
	}
	deliver(ours)
	if bound, _, _ := c.reads.clock.at(c.queue.now); bound/ms != 5301 {
		t.Errorf("300 ms after the value was sent the bound is %d ms, want 5301", bound/ms)
	}
}

// ClockBound hands the bound on as it is at the time of the call.
func TestClockBoundIsCurrent(t *testing.T) {
	r := &Replica{}
	r.init(cluster.New(), &journal{})
	clock, now := &r.reads.clock, dataplane.Now()
	clock.noteOwn(now-paxos.Time(time.Second), paxos.Time(time.Hour))
	clock.noteLogged(func() paxos.Time { return now }, paxos.Time(time.Hour))
	minBound, _, _ := clock.at(dataplane.Now())
	bound, excess, ok := r.ClockBound()
	maxBound, _, _ := clock.at(dataplane.Now())
	if !ok || paxos.Time(bound) < minBound || paxos.Time(bound) > maxBound {
		t.Errorf("the bound is %d, %v; want %d to %d", bound, ok, minBound, maxBound)
	}
	if excess < time.Second {
		t.Errorf("a value that took a second gives an excess of %v", excess)
	}
}

// The loop compares the bound with the log's timestamps, so a bound never passes for exact.
func TestClockBoundKnowsItsExcess(t *testing.T) {
	all, _ := localWith(t, 1, func(*Config) {})
	ctx := within(t, stalltest.Timeout)
	for range 100 {
		_, err := all[0].Submit(ctx, []byte("x"))
		must(t, err)
		if bound, excess, ok := all[0].ClockBound(); ok && excess > 0 && excess <= bound {
			return
		}
	}
	t.Error("the excess is never between 0 and the bound")
}
