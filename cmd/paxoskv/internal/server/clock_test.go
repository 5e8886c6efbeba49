package server

import (
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"wirepaxos/cmd/paxoskv/internal/rdb"
)

// isAbout reports whether a Unix time in milliseconds is that far from now, and not an hour off.
func isAbout(ms int64, fromNow time.Duration) bool {
	return (time.Until(time.UnixMilli(ms)) - fromNow).Abs() < 20*time.Minute
}

// exportedDeadline returns the expiry time of the first key in an export.
func (c *client) exportedDeadline() int64 {
	c.expect(askExport)
	c.send("SYNC")
	_, _ = c.in.ReadString('\n')
	r, err := rdb.NewReader(c.in)
	if err != nil {
		c.t.Fatal(err)
	}
	k, err := r.Next()
	if err != nil {
		c.t.Fatal(err)
	}
	return k.Deadline
}

// One clock that is an hour off changes no answer. The store follows if all clocks are set.
func TestWrongClock(t *testing.T) {
	t.Parallel()
	var warned atomic.Bool
	all := startRising(t, 0, func(c *Config) {
		c.Warn = func(format string, _ ...any) {
			warned.CompareAndSwap(false, strings.Contains(format, "set the clock"))
		}
	})
	s, wrong, right := all.servers[0], all.dial(0), all.dial(1)
	all.await(func() bool { return s.clock.majority.Load() != nil })
	number := func(c *client, line string, word int) int64 {
		text, _, _ := strings.Cut(strings.Fields(c.do(line))[word], "-")
		n, _ := strconv.ParseInt(strings.TrimPrefix(text, ":"), 10, 64)
		return n
	}
	for _, skew := range []time.Duration{-time.Hour, time.Hour} {
		s.clock.skew.Store(int64(skew))
		wrong.expect("FLUSHALL => +OK\nSET a 1 EX 1800 => +OK")
		for name, ms := range map[string]int64{
			"its export":     all.dial(0).exportedDeadline(),
			"another export": all.dial(1).exportedDeadline(),
			"PEXPIRETIME":    number(right, "PEXPIRETIME a", 0),
			"TIME":           (number(wrong, "TIME", 2) + 1800) * 1000,
			"XADD":           number(wrong, "XADD s * f v", 1) + 1800*1000,
		} {
			if !isAbout(ms, 30*time.Minute) {
				t.Errorf("with a clock that is %v off, %s is off too", skew, name)
			}
		}
		now := time.Now().Unix()
		right.expect(fmt.Sprintf("EXPIREAT a %d GT => :0\nEXPIREAT a %d LT => :0",
			now+600, now+3000))
		right.expect("EXPIRE a 600 GT => :0\nEXPIRE a 3000 LT => :0")
		wrong.expect(fmt.Sprintf("EXPIREAT a %d => :1\nEXISTS a => :1", now+1800))
	}
	if t.Failed() {
		return
	}
	all.await(warned.Load)
	for _, s := range all.servers {
		s.clock.skew.Store(int64(5 * time.Hour))
	}
	all.await(func() bool { return isAbout(number(right, "TIME", 2)*1000, 5*time.Hour) })
}

// Only a majority corrects a clock, and a slow answer is no evidence.
func TestClockMajority(t *testing.T) {
	const h = time.Hour
	for _, c := range []struct {
		leads      []time.Duration
		took, want time.Duration
	}{
		{[]time.Duration{h}, 0, 0},
		{[]time.Duration{h, 0}, 0, 0},
		{[]time.Duration{h, -h}, 0, 0},
		{[]time.Duration{h, 2 * h}, 0, h},
		{[]time.Duration{-h, -2 * h}, 0, -h},
		{[]time.Duration{h, h, 0, 0}, 0, 0},
		{[]time.Duration{h, h, h, 0}, 0, h},
		{[]time.Duration{h, h}, 2 * h, 0},
		{[]time.Duration{time.Second / 2, time.Second / 2}, 0, 0},
	} {
		s := New(Config{})
		asked := s.steadyTime(s.started)
		s.clock.asked = uint64(asked)
		for i, lead := range c.leads {
			s.clock.hear(uint16(i), asked+lead, asked+c.took)
		}
		if got := s.wallTime(s.started) - asked; got != c.want {
			t.Errorf("%v: the clock is corrected by %v", c, got)
		}
	}
}
