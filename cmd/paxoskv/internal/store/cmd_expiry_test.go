package store

import (
	"fmt"
	"testing"
	"time"

	"wirepaxos/paxos/replica"
)

// From level 8 on, GT and LT compare a TTL with the key's, whatever the senders' clocks show.
func TestConditionsIgnoreWallClocks(t *testing.T) {
	for level, reply := range map[uint32]string{7: ":1", 8: ":0"} {
		for line, wall := range map[string]time.Duration{
			"EXPIRE a 50 GT": 3 * time.Hour, "EXPIRE a 200 LT": time.Hour,
		} {
			c := atLevel(t, level)
			c.wall = 2 * time.Hour
			c.do("SET a 1 EX 100")
			c.wall = wall
			c.expect(line + " => " + reply + "\nEXPIRE a 300 GT => :1\nEXPIRE a 10 LT => :1")
		}
	}
}

// From level 8 on, ticks remove all expired keys. Below it they leave the state as it is, since
// older releases ignore them.
func TestTicks(t *testing.T) {
	for level, want := range map[uint32]int{7: 2501, 8: 1} {
		c := atLevel(t, level)
		c.do("SET far 1 PXAT 9000000000000000000")
		for i := range 2500 {
			c.do(fmt.Sprintf("SET %d x PX 50", i))
		}
		now := 101 * time.Millisecond
		for range 3 {
			at, ok := c.Deadline()
			now += 5 * time.Millisecond
			tick := replica.Tick{Time: now, Level: level}
			if !ok || !tick.Passed(at) {
				t.Fatalf("at %v the deadline is %v, %v", now, at, ok)
			}
			c.Expire(tick)
		}
		_, pending := c.Deadline()
		if keys, _ := c.Keys(0); keys != want || pending != (level < 8) || pending && c.now != 0 {
			t.Errorf("level %d: %d keys at %v, and a deadline: %v", level, keys, c.now, pending)
		}
	}
}

// Keys that a request has left expired are due at any time from then on, as in release 0.7.0. So
// replicas of both releases call Expire at the same points of the log.
func TestLeftoversAreDueAtOnce(t *testing.T) {
	c := atLevel(t, 8)
	for i := range 3*expireAtOnce + 1 {
		c.do(fmt.Sprintf("SET %d x PX 50", i))
	}
	for _, now := range []time.Duration{51, 51, 70} {
		tick := replica.Tick{Time: now * time.Millisecond, Level: 8}
		c.Expire(tick)
		if at, ok := c.Deadline(); !ok || !tick.Passed(at) || at != 50*time.Millisecond {
			t.Errorf("at %v the deadline is %v, %v", tick.Time, at, ok)
		}
	}
}
