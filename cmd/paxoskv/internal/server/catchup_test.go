package server

import (
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"wirepaxos/cmd/paxoskv/internal/store"
)

// awaitBound waits until the store knows the time of the given clocks.
func (c *trio) awaitBound(fromNow time.Duration) {
	s := c.servers[0]
	c.await(func() bool { return isAbout(s.viewClocks(0).bound.Milliseconds(), fromNow) })
}

// interrupt takes the running servers' quorum away and moves their clocks. To the store that looks
// like an outage, since the log's clock does not move with them. It returns once all serve again.
func (c *trio) interrupt(skews ...time.Duration) {
	running := c.servers[:len(skews)]
	c.whileApplyWaits(running, func() {
		for i, s := range running {
			s.quorum.lose(errors.New("interrupted"))
			s.clock.skew.Store(int64(skews[i]))
		}
	})
	for _, s := range running {
		c.await(func() bool { return s.quorum.lost() == nil })
	}
}

// whileApplyWaits runs fn while no server can apply an entry or pass a probe.
func (c *trio) whileApplyWaits(servers []*Server, fn func()) {
	if len(servers) == 0 {
		fn()
		return
	}
	servers[0].replica.Peek(func() { c.whileApplyWaits(servers[1:], fn) })
}

func TestCatchUpAfterAnOutage(t *testing.T) {
	t.Parallel()
	const h = time.Hour
	for name, test := range map[string]struct {
		clocks []time.Duration // of the servers that return
		lost   time.Duration
	}{
		"all are right":         {[]time.Duration{2 * h, 2 * h, 2 * h}, 2 * h},
		"one is ahead":          {[]time.Duration{9 * h, 2 * h, 2 * h}, 2 * h},
		"one has stood still":   {[]time.Duration{0, 2 * h, 2 * h}, 2 * h},
		"one is down":           {[]time.Duration{2 * h, 2 * h}, 2 * h},
		"one down, one ahead":   {[]time.Duration{9 * h, 2 * h}, 2 * h},
		"no outage, one ahead":  {[]time.Duration{9 * h, 0, 0}, 0},
		"no outage, all behind": {[]time.Duration{-h, -h, -h}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			all := startRising(t, 0, nil)
			all.dial(0).expect("SET short v EX 3600 => +OK\nSET long v EX 36000 => +OK")
			all.awaitBound(0)
			if len(test.clocks) < 3 {
				all.stop(2)
			}
			all.interrupt(test.clocks...)
			for i := range test.clocks {
				all.dial(i).expectTTL("long", 10*h-test.lost)
				if gone := all.dial(i).do("GET short") == "$-1"; gone != (test.lost > h) {
					t.Errorf("server %d: the short key is gone: %v", i, gone)
				}
			}
		})
	}
}

func (c *client) expectTTL(key string, want time.Duration) {
	c.t.Helper()
	seconds, _ := strconv.Atoi(strings.TrimPrefix(c.do("TTL "+key), ":"))
	if got := time.Duration(seconds) * time.Second; (got - want).Abs() > 20*time.Minute {
		c.t.Errorf("%s has %v left, want %v", key, got, want)
	}
}

// Clocks that are set while the store serves end no key, not even at the next loss of the quorum.
func TestSettingAllClocksIsNoOutage(t *testing.T) {
	t.Parallel()
	const step = 5 * time.Hour
	all := startRising(t, 0, nil)
	all.dial(0).expect("SET k v EX 3600 => +OK")
	all.awaitBound(0)
	for _, s := range all.servers { // one that is still starting would take the step for an outage
		all.await(func() bool { return s.quorum.lost() == nil && !s.clock.debt.isOwed() })
	}
	for _, s := range all.servers {
		s.clock.skew.Store(int64(step))
	}
	all.awaitBound(step)
	all.interrupt(step, step, step)
	all.dial(1).expectTTL("k", time.Hour)
}

// A server may evaluate the answers to a query after another one has reported a step of the clocks.
func TestOldAnswersDoNotUndoAStepOfTheClocks(t *testing.T) {
	t.Parallel()
	all := startRising(t, 0, nil)
	s := all.servers[0]
	all.awaitBound(0)
	var v clockView
	all.await(func() bool { // until the server sends no query of its own in between
		q, note := s.newQuery([]byte(livenessQuery))
		defer s.others.forget(q)
		if !s.broadcast(note) || len(s.awaitAnswers(q)) < 2 {
			return false
		}
		asked := time.Duration(q.number)
		v = s.viewClocks(asked)
		step := store.ClockReading{LogTime: v.LogTime, Latest: v.bound + 5*time.Hour}
		isApplied := s.broadcast(step.Request().Commands...)
		v = s.viewClocks(asked)
		s.others.mu.Lock()
		defer s.others.mu.Unlock()
		return isApplied && s.clock.asked == q.number && v.bound > v.own+time.Hour
	})
	if v.Latest < v.bound {
		t.Errorf("the answers would lower the bound by %v", v.bound-v.Latest)
	}
}
