package link

import (
	"math/rand/v2"
	"testing"
)

const farTrip = 40 * millisecond

// Nothing is lost or queued on these paths, so the window reaches its limit within a second.
func TestDelayAloneDoesNotEndSlowStart(t *testing.T) {
	for name, c := range map[string]struct{ longer, jitter, after int64 }{
		"longer route":         {longer: 4 * millisecond},
		"much longer route":    {longer: 20 * millisecond},
		"longer in slow start": {longer: 4 * millisecond, after: farTrip},
		"jitter":               {jitter: 2 * millisecond},
		"both":                 {longer: 3 * millisecond, jitter: 3 * millisecond},
	} {
		for seed := range uint64(5) {
			w := newWire(t, farTrip, func(c *Config) { c.QueueBytes = 1 << 19 }).connect()
			r := rand.New(rand.NewPCG(seed, 0))
			w.run(c.after, w.saturate)
			w.lose = func(p *packet) bool {
				p.arrives += c.longer + r.Int64N(c.jitter+1)
				return false
			}
			w.run(25*farTrip, w.saturate)
			if w.a.Window < w.a.maxWindow()*3/4 {
				t.Errorf("%s, seed %d: a window of %d bytes, and the limit is %d", name, seed,
					w.a.Window, w.a.maxWindow())
			}
		}
	}
}

// Jitter limits the rate only where a frame is overtaken by more than an acknowledgement can name.
func TestJitterInOrderCostsNoWindow(t *testing.T) {
	for seed := range uint64(3) {
		w := newWire(t, farTrip/2, func(c *Config) { c.QueueBytes = 1 << 20 }).connect()
		r := rand.New(rand.NewPCG(seed, 0))
		var last int64
		w.lose = func(p *packet) bool {
			last = max(last, p.arrives+r.Int64N(3*millisecond))
			p.arrives = last
			return false
		}
		w.run(25*farTrip, w.saturate)
		if w.a.Counters.Lost > 0 || w.a.Window < w.a.maxWindow()*3/4 {
			t.Errorf("seed %d: %d losses and a window of %d bytes, whose limit is %d", seed,
				w.a.Counters.Lost, w.a.Window, w.a.maxWindow())
		}
	}
}

// The line holds 100 KB, and its queue twenty times as much.
func TestOwnQueueEndsSlowStart(t *testing.T) {
	w := newWire(t, farTrip).connect()
	w.nsAByte, w.queueNs = 400, 20*farTrip
	w.run(50*farTrip, w.saturate)
	if w.dropped > 0 || w.a.RTT > 5*farTrip/2 {
		t.Errorf("%d frames were dropped, and a round trip takes %d ms", w.dropped,
			w.a.RTT/millisecond)
	}
}

// One frame comes late, and one behind it never does.
func TestRealLossIsNotUndone(t *testing.T) {
	w := newWire(t, farTrip).connect()
	w.run(2*farTrip, w.saturate)
	frames := 0
	w.lose = func(p *packet) bool {
		frames++
		if frames == 1 {
			p.arrives += farTrip / 4
		}
		return frames == 2
	}
	w.run(4*farTrip, w.saturate)
	if w.a.Counters.Lost != 2 || w.a.control.threshold == Unlimited {
		t.Errorf("after %d losses the threshold is %d", w.a.Counters.Lost, w.a.control.threshold)
	}
}
