package bench

// The floor's open loop follows the rules of the cluster's (arrivals.go).

// submitDue submits the values that are due, as far as they may be in flight.
func (c *FloorClient) submitDue(now int64) {
	a, places := c.arrivals, int64(len(c.times))
	if from := c.account.From; a.due() < from && now >= from {
		a.skipTo(from)
	}
	for due := a.due(); due <= now && due < c.until; due = a.due() {
		if c.submitted-c.finished == places {
			a.fullAt = now
			return
		}
		if c.submitted == c.finished { // no probe is due for the time without a value
			c.retryAt = now + floorRetryNs
		}
		a.submitted(due, now, c.account.From)
		c.times[c.submitted%places] = due
		c.submitted++
	}
}

// submitOpen is the open loop's part of a cycle. It reports whether more values will be submitted.
func (c *FloorClient) submitOpen(now int64) (more bool) {
	if c.endedAt != 0 {
		return false
	}
	c.submitDue(now)
	if now >= c.until {
		c.endedAt = now
	}
	return c.endedAt == 0
}

// nextDue returns when the open loop submits its next value, or ends.
func (c *FloorClient) nextDue() int64 {
	if c.endedAt != 0 || c.submitted-c.finished == int64(len(c.times)) {
		return never
	}
	return min(c.arrivals.due(), c.until)
}

// fillOpen fills in the result of an open loop. Unsent values count with their age at its end.
func (c *FloorClient) fillOpen(r *ClientResult) error {
	ages := newHistogram()
	c.arrivals.each(c.account.From, min(c.until, c.endedAt), func(due int64, n uint64) {
		r.Behind += n
		record(ages, min(c.endedAt-due, highestNs), int64(n))
	})
	if err := c.arrivals.result(r); err != nil {
		return err
	}
	return c.account.fill(r, 0, ages)
}
