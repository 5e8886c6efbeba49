package sim

// clock is a machine's clock: it was set wrong and drifts. The world's time starts at 0.
type clock struct {
	offset int64
	drift  int64 // what it gains in driftUnit
}

const driftUnit = 1 << 20 // nanoseconds: about a millisecond

// maxDrift keeps the rates of any two clocks within 0.1 %, as PROTOCOL.md assumes under "Time".
const maxDrift int64 = 500

// setDrift changes the rate from a virtual time on.
func (c *clock) setDrift(world, drift int64) {
	c.offset += world / driftUnit * (c.drift - drift)
	c.drift = drift
}

// restart resets the clock to another offset, as a reboot does to a monotonic clock.
func (c *clock) restart() { c.offset = 1*s + c.offset*7919%(3600*s) }

const never int64 = 1<<63 - 1

// local converts virtual time to this clock's time.
func (c *clock) local(world int64) int64 { return c.offset + world + world/driftUnit*c.drift }

// world returns the earliest virtual time at which the clock shows local or more.
func (c *clock) world(local int64) int64 {
	if local >= never/2 {
		return never
	}
	elapsed := local - c.offset
	t := max(0, elapsed-elapsed/driftUnit*c.drift-2*max(c.drift, -c.drift))
	for c.local(t) < local {
		t += local - c.local(t)
	}
	for t > 0 && c.local(t-1) >= local {
		t--
	}
	return t
}
