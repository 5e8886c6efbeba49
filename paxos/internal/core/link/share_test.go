package link

import (
	"math"
	"math/rand/v2"
	"testing"
)

// cubic is a TCP flow by RFC 9438 on the line of a wire. Windows are in packets.
type cubic struct {
	window, threshold, peak, reno float64
	cutAt                         int64
	flight                        []segment
	delivered                     int // bytes
}

type segment struct {
	sentAt, knownAt int64
	lost            bool
}

const segmentBytes = 1500

func (c *cubic) step(w *wire) {
	for ; len(c.flight) > 0 && c.flight[0].knownAt <= w.now; c.flight = c.flight[1:] {
		c.learn(w.now, c.flight[0])
	}
	for free := w.a.freeAt; len(c.flight) < int(c.window); {
		lost := *free-w.now > w.queueNs
		if !lost {
			*free = max(*free, w.now) + segmentBytes*w.nsAByte
		}
		c.flight = append(c.flight, segment{w.now, *free + 2*w.oneWay, lost})
	}
}

func (c *cubic) learn(now int64, s segment) {
	if !s.lost {
		c.delivered += segmentBytes
	}
	switch {
	case s.sentAt <= c.cutAt:
	case s.lost:
		c.peak, c.window, c.cutAt = c.window, max(0.7*c.window, 2), now
		c.threshold, c.reno = c.window, c.window
	case c.window < c.threshold:
		c.window++
	default:
		t := float64(now-c.cutAt)/1e9 - math.Cbrt(0.3*c.peak/0.4)
		c.reno += 0.53 / c.window
		target := min(0.4*t*t*t+c.peak, 1.5*c.window)
		c.window = max(c.window+max(target-c.window, 0)/c.window, c.reno)
	}
}

// share runs a leader's two flows and a TCP flow on a line of 100 Mbit/s. It returns the percent of
// the line that each side had. TCP begins so much later, or earlier if that is negative.
func share(t *testing.T, queue, later, ns int64) (ours, tcp int64) {
	const rtt = 2 * millisecond
	r := rand.New(rand.NewPCG(1, 0))
	wires := [...]*wire{newWire(t, rtt).connect(), newWire(t, rtt).connect()}
	for _, w := range wires {
		w.nsAByte, w.queueNs, w.a.freeAt = 80, queue, wires[0].a.freeAt
	}
	flow, first := cubic{window: 10, threshold: math.Inf(1)}, wires[0]
	began := first.now + max(later, -later)
	got := func() int { return 1200 * (len(wires[0].b.got) + len(wires[1].b.got)) }
	before := 0
	for first.now < began+ns {
		if first.now < began {
			before, flow.delivered = got(), 0
		}
		step := 50*microsecond + r.Int64N(200*microsecond)
		turn := r.IntN(3) // whoever sends first finds the room in a full queue
		for i := range 3 {
			k := (turn + i) % 3
			switch {
			case k < 2 && (later >= 0 || wires[k].now >= began):
				wires[k].run(step, wires[k].saturate)
			case k < 2:
				wires[k].run(step, nil)
			case later < 0 || first.now >= began:
				flow.step(first)
			}
		}
	}
	return int64(got()-before) * 8000 / ns, int64(flow.delivered) * 8000 / ns
}

func TestShareBesideCubic(t *testing.T) {
	const second = 1000 * millisecond
	for _, c := range []struct{ queue, later, ns int64 }{
		{5 * millisecond, second, 4 * second},
		{100 * millisecond, second, 4 * second},
		{100 * millisecond, -second, 30 * second}, // TCP has filled the queue, and yields slowly
	} {
		ours, tcp := share(t, c.queue, c.later, c.ns)
		if ours < 30 || tcp < 30 {
			t.Errorf("%+v: we have %d %% of the line, and TCP %d %%", c, ours, tcp)
		}
	}
}

// The queue is too short to show in the round trip, and far shorter than nine initial windows.
func TestManyFlowsShareAShortQueue(t *testing.T) {
	var wires []*wire
	for range 9 {
		w := newWire(t, 8*millisecond).connect()
		wires = append(wires, w)
		w.nsAByte, w.queueNs, w.a.freeAt = 400, 900*microsecond, wires[0].a.freeAt
	}
	for step := range 20_000 {
		for i := range wires {
			w := wires[(step+i)%len(wires)]
			w.run(100*microsecond, w.saturate)
		}
	}
	got, dropped := 0, 0
	for _, w := range wires {
		got, dropped = got+len(w.b.got), dropped+w.dropped
	}
	if dropped > got/3 {
		t.Errorf("%d frames arrived, and %d were dropped", got, dropped)
	}
}

// Under random loss a round trip that is a quarter longer costs at most half of the rate, and a
// near path keeps its initial window.
func TestRandomLossHasNoCliff(t *testing.T) {
	const rounds = 80
	before := 0.0
	for rtt := int64(100 * microsecond); rtt < 35*millisecond; rtt += rtt / 4 {
		w := newWire(t, rtt, func(c *Config) { c.QueueBytes = 1 << 18 }).connect()
		w.lose = eachNth(20)
		w.run(rounds*rtt, w.saturate)
		clear(w.b.got)
		w.run(rounds*rtt, w.saturate)
		rate := float64(len(w.b.got)) / rounds * 1e9 / float64(rtt)
		if rate < before/2 || rtt < farRTT && w.a.Window < initialFrames*w.a.unit() {
			t.Errorf("%.0f frames/s after %.0f: %+v", rate, before, w.a.State)
		}
		before = rate
	}
}

// After a loss on a far path, only a flow that keeps its window full probes for more capacity.
func TestOnlyAFullWindowProbesAfterALoss(t *testing.T) {
	const rtt = 2 * millisecond
	growth := func(pause int64) float64 {
		w := newWire(t, rtt).connect()
		w.run(3*rtt, w.saturate)
		w.lose = eachNth(20)
		w.run(rtt, w.saturate)
		w.lose = nil
		w.run(4*rtt, nil)
		before := w.a.Window
		for range 10 {
			w.run(4*rtt, w.saturate)
			w.run(pause, nil)
		}
		return float64(w.a.Window) / float64(before)
	}
	steady, bursty := growth(0), growth(2*rtt)
	if steady < 2 || bursty > 1.2 {
		t.Errorf("a full window grows %.2f times, want at least 2; one with pauses %.2f, want at "+
			"most 1.2", steady, bursty)
	}
}
