package store

import (
	"testing"
	"time"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/paxos/replica"
)

const someDate = 50 * 365 * 24 * time.Hour

// withBound returns a store that knows the date, and has keys for a minute and for an hour.
func withBound(t *testing.T) *client {
	c := newClient(t)
	c.time, c.wall = time.Hour, someDate
	c.report(0)
	c.expect("SET minute v EX 60 => +OK\nSET hour v EX 3600 => +OK")
	return c
}

// report submits a reading of right clocks. With an earliest time the store may skip.
func (c *client) report(earliest time.Duration) {
	c.request(*ClockReading{LogTime: c.time, Latest: c.wall, Earliest: earliest}.Request())
}

func TestClockSkipsAnOutageOnce(t *testing.T) {
	c := withBound(t)
	stale := ClockReading{LogTime: c.time, Latest: c.wall}
	c.time, c.wall = c.time+time.Second, c.wall+101*time.Second
	for range 3 {
		c.report(c.wall)
		c.restoreFrom(c.checkpointed())
		c.request(*stale.Request())
	}
	c.expect("GET minute => $-1\nTTL hour => :3500\nSET new v EX 5 => +OK")

	// Ticks and reads count on the log's clock.
	at, _ := c.Deadline()
	if left := at - c.time; left <= 5*time.Second || left > 5*time.Second+expiryStep {
		t.Errorf("the deadline is %v ahead of the log", left)
	}
	c.ClockBound = func() (_, _ time.Duration, _ bool) { return at, 0, true }
	if !c.MayHaveExpired(0, []byte("new")) || c.MayHaveExpired(0, []byte("hour")) {
		t.Error("a read mistakes which keys are about to expire")
	}
	c.Expire(replica.Tick{Time: at, Level: Level})
	if all, _ := c.Keys(0); all != 1 {
		t.Errorf("%d keys are left after the tick", all)
	}
}

func TestNoKeyLosesTimeWithoutAnOutage(t *testing.T) {
	for name, before := range map[string]func(c *client){
		"the clocks were set":        func(c *client) { c.report(0) },
		"a client has written since": func(c *client) { c.do("SET minute v EX 60") },
		"a server has served without a majority's clocks": func(c *client) {
			c.request(*ClockReading{}.Request())
			c.wall -= time.Hour // and its own is wrong
			c.do("SET minute v EX 60")
			c.wall += time.Hour
		},
	} {
		c := withBound(t)
		c.wall += 10 * time.Minute
		before(c)
		c.report(c.wall)
		if got := c.do("TTL minute"); got != ":60" {
			t.Errorf("%s: the TTL is %s", name, got)
		}
	}
}

func TestBoundFollowsClocksThatAreSetBack(t *testing.T) {
	c := withBound(t)
	c.wall -= time.Hour
	c.report(0)
	c.wall += 2 * time.Minute
	c.report(c.wall)
	c.expect("GET minute => $-1")
}

func TestClockStandsStillBelowTheLevel(t *testing.T) {
	c := atLevel(t, feature.CatchUp-1)
	c.wall = someDate
	c.report(c.wall)
	if c.clockState != (clockState{}) {
		t.Errorf("the store has %+v", c.clockState)
	}
}
