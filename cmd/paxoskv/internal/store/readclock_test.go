package store

import (
	"strings"
	"testing"
	"time"
)

// A read needs the log only if a key that it depends on may have expired.
func TestReadsOfKeysThatExpire(t *testing.T) {
	const ms, logged = time.Millisecond, "through the log"
	c := newClient(t)
	c.expect(`
		SET lock me PX 1000 => +OK
		HSET cart item 1 => :1
		PEXPIRE cart 5000 => :1
	`)
	for _, row := range []struct {
		bound, excess time.Duration
		line, want    string
	}{
		{999 * ms, ms, "GET lock", "$2 me"},
		{999 * ms, ms, "DBSIZE", ":2"},
		{999 * ms, ms, "KEYS l*", "*1 $4 lock"},
		{999 * ms, time.Hour, "EXISTS lock cart", ":2"},
		{1000 * ms, ms, "GET lock", logged},
		{1000 * ms, ms, "EXISTS cart lock", logged},
		{1000 * ms, ms, "DBSIZE", logged},
		{1000 * ms, ms, "SCAN 0", logged},
		{1000 * ms, ms, "PTTL lock", logged},
		{1000 * ms, ms, "HGET cart item", "$1 1"},
		{1000 * ms, 50 * ms, "PTTL cart", ":4000"},
		{1000 * ms, 50 * ms, "TTL cart", ":4"},
		{1000 * ms, 51 * ms, "PTTL cart", logged},
		{1000 * ms, 51 * ms, "PEXPIRETIME cart", ":5000"},
		{1000 * ms, 51 * ms, "TTL none", ":-2"},
		{0, 0, "HGET cart item", logged}, // no bound
	} {
		c.ClockBound = func() (_, _ time.Duration, ok bool) {
			return row.bound, row.excess, row.bound != 0
		}
		result, ok := c.Read(requestOf(row.line))
		got := strings.TrimSpace(strings.ReplaceAll(string(result[1:]), "\r\n", " "))
		if !ok {
			got = logged
		}
		if got != row.want {
			t.Errorf("%s at %v, less up to %v: %s, want %s", row.line, row.bound, row.excess, got,
				row.want)
		}
	}
}

// READONLY takes a reply that should have gone through the log. While a replica submits nothing its
// bound gets looser, but the TTL must go on falling with the clock.
func TestStaleTTLFollowsTheClock(t *testing.T) {
	const life = 2 * time.Hour
	c := newClient(t)
	c.expect("SET session v EX 7200 => +OK")
	last := life
	for now := time.Second; now < time.Hour; now += time.Second {
		excess := now / 1000
		c.ClockBound = func() (_, _ time.Duration, ok bool) { return now + excess, excess, true }
		result, _ := c.Read(requestOf("PTTL session"))
		ttl, err := time.ParseDuration(strings.TrimSpace(string(result[2:])) + "ms")
		tooLowBy := life - now - ttl
		if err != nil || ttl > last || tooLowBy < 0 || tooLowBy > maxTTLErrorMs*time.Millisecond {
			t.Fatalf("after %v the reply is %q, and before it was %v", now, result, last)
		}
		last = ttl
	}
}

// The bound differs between replicas, so a log entry must not depend on it.
func TestApplyIgnoresClockBound(t *testing.T) {
	c := newClient(t)
	c.ClockBound = func() (_, _ time.Duration, ok bool) {
		t.Error("a log entry asks for the bound")
		return time.Hour, 0, true
	}
	c.expect("SET a 1 PX 1000 => +OK\nGET a => $1 1\nPTTL a => :1000\nDBSIZE => :1")
}
