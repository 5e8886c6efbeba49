package store

import (
	"math"
	"time"
)

// A read outside the log sees the replicated clock as of the last entry, which may be seconds old.
// A key ends only at an entry, so finding it alive is linearizable in any case. But the key's time
// may be over. Store.ClockBound rules that out for all keys but those that are about to expire.

// maxTTLErrorMs is by how much TTL and PTTL may understate the time left, to stay out of the log.
const maxTTLErrorMs = 50

// clockBound is the result of Store.ClockBound.
type clockBound struct {
	asked     bool
	latestMs  int64 // the replicated clock has not passed it; math.MaxInt64: there is no bound
	isPrecise bool  // it is within maxTTLErrorMs of that clock
	ttlFromMs int64 // the bound, lowered to within maxTTLErrorMs of the clock's estimate
}

// readClock returns the bound for the current read. It asks for it once, and only if it is needed.
func (c *call) readClock() *clockBound {
	b := &c.bound
	if b.asked {
		return b
	}
	*b = clockBound{asked: true, latestMs: math.MaxInt64, ttlFromMs: c.clock()}
	if c.ClockBound == nil {
		return b
	}
	if bound, excess, ok := c.ClockBound(); ok {
		bound += c.clockState.skipped
		tooHighBy := max(excess-maxTTLErrorMs*time.Millisecond, 0)
		b.latestMs = max(bound.Milliseconds(), c.clock())
		b.isPrecise = tooHighBy == 0
		b.ttlFromMs = max((bound - tooHighBy).Milliseconds(), c.clock())
	}
	return b
}

// dependOn notes that the result depends on whether an expiry time has passed. If it may have, a
// read has to go through the log.
func (c *call) dependOn(deadline int64) {
	if c.reading && deadline <= c.readClock().latestMs {
		c.volatile = true
	}
}

// clockForTTL returns the milliseconds from which the time left is counted. A read counts from the
// bound, so that a key lives at least as long as the reply says. Under a loose bound it has to go
// through the log. READONLY takes the reply all the same, so that time must not jump back.
func (c *call) clockForTTL() int64 {
	if !c.reading {
		return c.clock()
	}
	b := c.readClock()
	if !b.isPrecise {
		c.volatile = true
	}
	return b.ttlFromMs
}
