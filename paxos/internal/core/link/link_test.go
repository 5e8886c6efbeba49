package link

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

func TestArrivalsNameNoFrameThatIsMissing(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 0))
		var a arrivals
		came, number := map[uint64]bool{}, uint64(0)
		for range 400 {
			if r.IntN(1+int(seed)) == 0 {
				number += r.Uint64N(1 << r.IntN(8))
			}
			n := number
			if r.IntN(20) == 0 { // overtaken, or doubled
				n -= min(n, r.Uint64N(60))
			}
			a.add(n)
			came[n] = true
			number++
		}
		for k := range a.next {
			n := a.next - 1 - k
			if a.has(n) && !came[n] || !a.has(n) && came[n] && k < 64 {
				t.Fatalf("seed %d: frame %d came: %v, and %+v says otherwise", seed, n, came[n], a)
			}
		}
	}
	var a arrivals
	for n := range uint64(500) {
		if n != 100 {
			a.add(n)
		}
	}
	if !a.has(101) || a.has(100) {
		t.Errorf("%+v does not reach back to the gap at 100", a)
	}
}

func TestQueueKeepsMessagesInOrder(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 0))
	q := queue{buf: make([]byte, 1000)}
	var want [][]byte
	refused := 0
	for i := range 100_000 {
		if len(want) > 0 && r.IntN(2) == 0 {
			_, q.unsent = q.entry(q.unsent)
			got := q.oldest()
			if !bytes.Equal(got, want[0]) {
				t.Fatalf("step %d: %v, want %v", i, got, want[0])
			}
			q.release()
			want = want[1:]
			continue
		}
		m := bytes.Repeat([]byte{byte(i)}, 1+r.IntN(300))
		if copy(q.push(len(m)), m) > 0 {
			want = append(want, m)
			continue
		}
		refused++
		if len(want) < 2 {
			t.Fatalf("step %d: no room for %d bytes beside %d messages", i, len(m), len(want))
		}
	}
	if refused == 0 {
		t.Error("the queue was never full")
	}
}

func TestRoundTripFollowsThePath(t *testing.T) {
	w := newWire(t, 2*millisecond).connect()
	for _, rtt := range []int64{300 * millisecond, 10 * microsecond} {
		w.oneWay = rtt / 2
		for range 1200 {
			w.write(100)
			w.run(10*millisecond, nil)
		}
		if w.a.MinRTT() != rtt || w.a.RTT > rtt+rtt/8+microsecond || w.a.Repeats != (rtt > farRTT) {
			t.Errorf("at %d ns: minimum %d, %+v", rtt, w.a.MinRTT(), w.a.State)
		}
	}
}

// stallTwice inflates the estimate: the second sample confirms the first.
func (p *Peer) stallTwice(now, ns int64) {
	p.sample(now-ns, ns, 0)
	p.sample(now, ns, 0)
}

// One end stalls with frames in its socket. Each acknowledgement then looks like a long round trip.
func TestStallIsNoRoundTrip(t *testing.T) {
	for _, stalled := range []string{"sender", "receiver"} {
		w := newWire(t, 20*microsecond).connect()
		before := w.a.State
		for range 5 {
			w.a.request = true
			w.send(&w.a, packet{length: 100})
			w.now += 2 * w.oneWay
			if stalled == "sender" {
				w.receive(&w.b, &w.a)
				w.serve(&w.b)
			}
		}
		w.now += 10_000 * millisecond
		w.receive(&w.b, &w.a)
		w.serve(&w.b)
		w.now += w.oneWay
		w.receive(&w.a, &w.b)
		if w.a.flight.acked.next != w.a.number || w.a.RTT != before.RTT || w.a.PTO != before.PTO {
			t.Errorf("the %s stalled: before %+v, after %+v", stalled, before, w.a.State)
		}
	}
}

// The peer restarts, answers while this end stalls, and dies: no later sample corrects the first.
func TestTimersAwaitProofOfALongFirstSample(t *testing.T) {
	for _, stall := range []int64{300 * millisecond, 1200 * millisecond, 10_000 * millisecond} {
		w := newWire(t, 20*microsecond).connect()
		w.a.Restart(7)
		end := w.now + stall
		w.a.sample(end, stall, 0)
		w.a.sample(end, stall-millisecond, 0)
		if got := w.a.FarPTO(); got > 500*millisecond {
			t.Errorf("after a stall of %d ns, timers follow %d ns", stall, got)
		}
		w.a.sample(end+stall, stall, 0)
		w.a.sample(end+2*stall, stall, 0)
		if got := w.a.FarPTO(); got < stall {
			t.Errorf("on a path of %d ns, timers follow %d ns", stall, got)
		}
	}
}

func TestStallOfThePeerIsSoonForgotten(t *testing.T) {
	w := newWire(t, 20*microsecond).connect()
	w.a.stallTwice(w.now, 2000*millisecond)
	for range 60 {
		w.a.Heard(w.now)
		w.send(&w.a, packet{length: 100})
		w.run(millisecond, nil)
	}
	if w.a.PTO > 2*millisecond {
		t.Errorf("60 ms after a sample of 2 s: %+v", w.a.State)
	}
}

func TestStallOfThePeerDoesNotPutOffTheTailProbe(t *testing.T) {
	w := newWire(t, 20*microsecond).connect()
	w.a.stallTwice(w.now, 2000*millisecond)
	w.lose = func(*packet) bool { return true }
	w.saturate()
	w.run(millisecond, nil)
	w.lose = nil
	w.run(2*interval, nil)
	if w.a.Budget() <= 0 {
		t.Errorf("two leader timeouts after a whole window was lost: %+v", w.a.State)
	}
}

func TestOverstatedDelayDoesNotLowerTheMinimum(t *testing.T) {
	w := newWire(t, 20*millisecond).connect()
	w.write(100)
	w.run(10*millisecond, nil)
	w.b.Received(w.now-9*millisecond, w.a.number-1, 100) // its cycle began so long before
	w.run(50*millisecond, nil)
	if w.a.MinRTT() != 20*millisecond || w.a.RTT != 20*millisecond || w.a.InFlight != 0 {
		t.Errorf("minimum %d, %+v", w.a.MinRTT(), w.a.State)
	}
}

func TestTimersIgnoreOneStall(t *testing.T) {
	p := newWire(t, 50*microsecond).connect().a
	for i, c := range []struct {
		rtt int64
		far bool
	}{{200 * millisecond, false}, {200 * millisecond, true}, {50 * microsecond, false}} {
		p.sample(0, c.rtt, 0)
		if got := p.FarPTO(); c.far && got < c.rtt || !c.far && got != 0 {
			t.Errorf("after sample %d, of %d ns, timers follow %d ns", i, c.rtt, got)
		}
	}
}

// The last frame is lost too: nothing but a request shows that.
func TestFarPathRepeatsOnlyWhatWasLost(t *testing.T) {
	w := newWire(t, 80*millisecond).connect()
	w.lose = eachNth(10)
	for range 910 {
		w.write(1200)
	}
	w.run(30_000*millisecond, nil)
	lost := w.dropped
	w.lose = func(p *packet) bool { return p.content == Data && w.dropped == lost }
	w.write(1200)
	w.run(1000*millisecond, nil)
	for id := range w.pushed {
		if w.b.got[id+1] != 1 {
			t.Fatalf("message %d came %d times", id+1, w.b.got[id+1])
		}
	}
	c := w.a.Counters
	if c.Lost != uint64(w.dropped) || c.Repeated != 1200*c.Lost ||
		w.a.InFlight+w.a.Queued != 0 {
		t.Errorf("%d frames were dropped: %+v, %+v", w.dropped, c, w.a.State)
	}
}

func TestNearPathKeepsNoCopyAndHardlyAcknowledges(t *testing.T) {
	w := newWire(t, 20*microsecond).connect()
	before := w.b.frames[Control]
	for range 10_000 {
		if !w.a.Clear() {
			t.Fatalf("after %d messages: %+v", w.pushed, w.a.State)
		}
		w.write(1200)
		w.run(10*microsecond, nil)
	}
	acks := w.b.frames[Control] - before
	if acks > 100 {
		t.Errorf("%d acknowledgements for 10,000 frames", acks)
	}
	if w.a.Window > 512*testMTU {
		t.Errorf("a window of %d bytes is more than half of a ring", w.a.Window)
	}
}

func TestWindowFillsTheLineAndLosesLittle(t *testing.T) {
	for _, c := range []struct{ rtt, queue int64 }{
		{millisecond, 2 * millisecond}, {30 * millisecond, 2 * millisecond},
		{30 * millisecond, 100 * millisecond}, {300 * millisecond, 30 * millisecond},
	} {
		w := newWire(t, c.rtt).connect()
		w.nsAByte, w.queueNs = 160, c.queue // 50 Mbit/s
		w.run(30*c.rtt+500*millisecond, w.saturate)
		got, dropped := len(w.b.got), w.dropped
		const ns = 3000 * millisecond
		w.run(ns, w.saturate)
		got, dropped = len(w.b.got)-got, w.dropped-dropped
		all := ns / 160 / 1200
		if got < all*9/10 || dropped > all/50 {
			t.Errorf("%+v: %d frames of %d arrived, %d were dropped", c, got, all, dropped)
		}
	}
}

func TestLossCutsTheWindowOnlyBehindAQueue(t *testing.T) {
	for _, queued := range []bool{false, true} {
		w := newWire(t, 20*millisecond).connect()
		w.run(100*millisecond, w.saturate)
		if queued {
			w.oneWay *= 2
		}
		w.run(200*millisecond, w.saturate)
		peak, kept := w.a.Window, 100
		w.lose = func(p *packet) bool { return w.dropped == 0 }
		w.run(100*millisecond, func() {
			peak = max(peak, w.a.Window)
			kept = min(kept, 100*w.a.Window/peak)
			w.saturate()
		})
		if queued && (kept < 69 || kept > 75) || !queued && kept < 98 {
			t.Errorf("queue %v: one loss leaves %d %% of the window", queued, kept)
		}
	}
}

func TestPacerSpreadsAWindow(t *testing.T) {
	w := newWire(t, 100*millisecond).connect()
	w.run(500*millisecond, w.saturate)
	w.run(1000*millisecond, nil)
	before := w.a.frames[Data]
	w.saturate()
	w.run(1, nil)
	burst := w.a.frames[Data] - before
	if burst < 2 || burst > 14 || w.a.Queued < 100*1200 {
		t.Errorf("%d frames left at once: %+v", burst, w.a.State)
	}
}

func TestReorderingIsNoLossForLong(t *testing.T) {
	w := newWire(t, 20*millisecond).connect()
	w.lose = func(p *packet) bool {
		if p.number%50 == 0 {
			p.arrives += 5 * millisecond
		}
		return false
	}
	for range 2000 {
		w.write(100)
		w.run(millisecond/2, nil)
	}
	lost := w.a.Counters.Lost
	if lost == 0 || lost > 4 {
		t.Errorf("%d of 40 overtaken frames count as lost", lost)
	}
}

func TestSilentPeerGetsOnlyRequests(t *testing.T) {
	w := newWire(t, 2*millisecond).connect()
	w.lose = func(*packet) bool { return true }
	began := w.now
	for !w.a.Silent {
		if w.now-began > 7*interval {
			t.Fatalf("not silent: %+v", w.a.State)
		}
		w.write(1200)
		w.run(millisecond, nil)
	}
	if w.now-began < 4*interval || w.a.Queued+w.a.InFlight != 0 || w.a.Budget() != 0 {
		t.Errorf("after %d ns: %+v", w.now-began, w.a.State)
	}
	request := func(ms int) {
		for range ms {
			w.a.Request(w.now)
			w.run(millisecond, nil)
		}
	}
	before := w.dropped
	request(1000)
	sent := w.dropped - before
	if sent < 19 || sent > 21 {
		t.Errorf("%d frames in 20 intervals", sent)
	}
	w.lose = nil
	request(55)
	if w.a.Silent || w.a.Budget() <= 0 {
		t.Errorf("the path works again: %+v", w.a.State)
	}
}

func TestAckOfAnotherIncarnationIsIgnored(t *testing.T) {
	w := newWire(t, 2*millisecond).connect()
	w.b.inbound.incarnation++
	w.write(1200)
	w.run(10*millisecond, nil)
	if w.a.InFlight == 0 {
		t.Error("it has acknowledged a frame")
	}
	w.a.Restart(7)
	if w.a.Acks() || w.a.Budget() != Unlimited || w.a.InFlight != 0 {
		t.Errorf("a restarted peer may be of release 0.2.0: %+v", w.a.State)
	}
}

func TestMTUIsProvenWithdrawnAndFoundAgain(t *testing.T) {
	w, longest := newWire(t, 2*millisecond), 1380
	w.lose = func(p *packet) bool { return p.length > longest }
	check := func(mtu int, narrow, blocked bool) {
		t.Helper()
		if w.a.MTU() != mtu || w.a.Narrow() != narrow || w.a.Blocked() != blocked {
			t.Fatalf("the path takes %d bytes: %+v", longest, w.a.path)
		}
	}
	check(BaseMTU, false, false)
	w.connect()
	check(1372, true, false)
	longest = testMTU
	w.run(searchAgain*interval, nil)
	check(testMTU, false, false)
	for _, longest = range []int{1260, 1000} {
		for range 300 {
			if w.a.Queued == 0 {
				w.send(&w.a, packet{length: w.a.MTU(), content: Data})
			}
			w.send(&w.a, packet{length: 100})
			w.run(millisecond, nil)
		}
		check(max(longest-8, BaseMTU), true, longest < BaseMTU)
	}
}

func TestGroupsThatVanishAreNoticed(t *testing.T) {
	for name, c := range map[string]struct {
		lose func(*packet) bool
		want bool
	}{
		"groups":      {func(p *packet) bool { return p.content == GSOProbe }, true},
		"nothing":     {nil, false},
		"long frames": {func(p *packet) bool { return p.length > 1300 }, false},
		"all probes":  {func(p *packet) bool { return p.content >= Probe }, false},
	} {
		w := newWire(t, 2*millisecond, func(c *Config) { c.GSO = true })
		w.lose = c.lose
		got := w.connect().a.GSOLost()
		if got != c.want {
			t.Errorf("the path loses %s: GSOLost is %v", name, got)
		}
	}
}

func TestLinkAllocatesNothing(t *testing.T) {
	w := newWire(t, 2*millisecond).connect()
	var ack [AckSize]byte
	number := w.a.number
	n := testing.AllocsPerRun(1000, func() {
		w.now += millisecond
		w.a.Push(1000)
		for w.a.Next(w.now) != nil {
			w.a.Take()
			w.a.Sent(w.now, 1000, Data)
			number++
			if number%10 != 0 {
				w.b.Received(w.now, number-1, 1000)
			}
		}
		w.b.ProbeAck(w.now, &ack)
		w.a.Heard(w.now)
		w.a.OnAck(w.now+2*millisecond, w.now+2*millisecond, ack[:])
	})
	if n != 0 || w.a.Counters.Repeated == 0 {
		t.Errorf("%v allocations, %+v", n, w.a.Counters)
	}
}

// Whatever an acknowledgement says, the link's accounts hold and it goes on.
func FuzzAck(f *testing.F) {
	f.Add(uint64(20), ^uint64(0), uint32(0), uint32(0), uint32(3))
	f.Add(uint64(12), uint64(1), ^uint32(0), ^uint32(0), uint32(0))
	f.Add(^uint64(0), uint64(0), uint32(5), uint32(24*millisecond), ^uint32(0))
	f.Fuzz(func(t *testing.T, next, bitmap uint64, run, delay, flags uint32) {
		w := newWire(t, 2*millisecond, func(c *Config) { c.QueueBytes = 1 << 18 }).connect()
		w.run(3*millisecond, w.saturate)
		b := le.AppendUint64(le.AppendUint64(nil, next), bitmap)
		for _, field := range []uint32{run, delay, 1, flags} {
			b = le.AppendUint32(b, field)
		}
		if w.a.OnAck(w.now, w.now, b[1:]) || !w.a.OnAck(w.now, w.now, b) {
			t.Fatal("the length of an acknowledgement is not checked")
		}
		w.run(200*millisecond, nil)
		if w.a.Queued != 0 || w.a.InFlight < 0 || w.a.Budget() <= 0 {
			t.Errorf("%+v", w.a.State)
		}
	})
}

// A standing queue must show for longer than a leader takes to judge it. A longer route looks the
// same, so it must not show for ever.
func TestBestRTTAges(t *testing.T) {
	const before, longer = 10 * millisecond, 25 * millisecond
	w := newWire(t, before).connect()
	w.lose = func(p *packet) bool {
		p.arrives += longer
		return false
	}
	for _, c := range []struct{ after, want int64 }{
		{bestRTTPeriod * 9 / 10, before},
		{bestRTTPeriod * 12 / 10, before + longer},
	} {
		for end := w.now + c.after; w.now < end; {
			w.write(100)
			w.run(20*millisecond, nil)
		}
		if w.a.BestRTT != c.want || w.a.Congested(w.now) != (c.want == before) {
			t.Errorf("want a best round trip of %d ns: %+v", c.want, w.a.State)
		}
	}
}

// A restarted peer may be far away. The old minimum would make that look like a queue.
func TestRestartMeasuresAnew(t *testing.T) {
	w := newWire(t, 200*microsecond).connect()
	w.oneWay = 15 * millisecond
	w.a.Restart(2)
	if w.connect(); w.a.MinRTT() != 30*millisecond {
		t.Errorf("the minimum is %d ns, want 30 ms", w.a.MinRTT())
	}
}
