package dataplane

import "testing"

func TestLinger(t *testing.T) {
	g := linger{ns: lingerNs}
	now := int64(1e9)
	// pause lets time pass without work, and returns for how long the loop polled.
	pause := func(ns int64) (polled int64) {
		for polled < ns && g.stays(now+polled) {
			polled += 1000
		}
		now += ns
		g.worked(now)
		return polled
	}
	for _, c := range []struct {
		what        string
		offer       int64
		pause, want int64
	}{
		{"at first", 0, 20_000, 0},
		{"after a short pause", 0, 20_000, 0},
		{"after two", 0, 20_000, 0},
		{"after three", 0, 20_000, 20_000},
		{"in a long pause", 0, 1e6, lingerNs},
		{"after a long pause", 0, 20_000, 0},
		{"and a short one", 0, 20_000, 0},
		{"and another", 0, 20_000, 0},
		{"after a quick offer", lostNs - 1, 20_000, 20_000},
		{"beside a busy thread", lostNs, 20_000, 0},
		{"while it is shy", 0, 20_000, 0},
		{"until that ends", 0, leastShyNs, 0},
		{"then", 0, 20_000, 0},
		{"after one pause", 0, 20_000, 0},
		{"after two pauses", 0, 20_000, 0},
		{"and later", 0, 20_000, 20_000},
	} {
		g.offered(now-c.offer, now)
		if got := pause(c.pause); got != c.want {
			t.Errorf("%s it polls for %d ns, want %d", c.what, got, c.want)
		}
	}
}

func TestLingerBesideBusyThreads(t *testing.T) {
	g := linger{ns: hostLingerNs}
	for i, c := range []struct{ after, want int64 }{{1e9, 0}, {againNs + 1, 0}, {againNs, 1},
		{0, 2}, {0, 4}, {0, 8}, {0, 16}, {0, 32}, {0, 32}, {2 * leastShyNs, 0}, {0, 1}} {
		from := max(g.shyUntil, g.lostAt) + c.after
		g.offered(from, from+lostNs)
		if shy := max(0, g.shyUntil-from-lostNs); shy != c.want*leastShyNs {
			t.Errorf("after loss %d it is shy for %d ns", i+1, shy)
		}
	}
}

// A loop offers its core only if the runtime does not need its P, and does not arm ports for that.
func TestBlockLingers(t *testing.T) {
	for _, pinned := range []bool{true, false} {
		port := &pipePort{fd: -1, pending: true}
		i := newIdler(&LoopConfig{Idle: IdleBlock, Ports: []Port{port}}, -1)
		i.linger.short = briskPauses
		i.rest(Now(), &countingTask{}, pinned)
		if (i.yields == 1) != pinned || (port.arms == 0) != pinned {
			t.Errorf("pinned: %v; %d yields, armed %d times", pinned, i.yields, port.arms)
		}
	}
}

func TestWakerHidesNoSleep(t *testing.T) {
	for _, c := range []LoopConfig{{}, {Wakes: true}, {Preemptible: true},
		{Preemptible: true, Wakes: true}} {
		if l := (Loop{cfg: c, pinned: !c.Preemptible}); l.hides() == c.Wakes {
			t.Errorf("%+v: it hides its sleeps: %v", c, l.hides())
		}
	}
}

func TestLingersForClients(t *testing.T) {
	for _, fds := range [][]int{nil, {0}} {
		i := newIdler(&LoopConfig{Idle: IdleBlock, FDs: fds}, -1)
		now := int64(1)
		for range briskPauses {
			i.linger.stays(now)
			now += hostLingerNs
			i.linger.worked(now)
		}
		i.linger.stays(now)
		if stays := i.linger.stays(now + hostLingerNs/2); stays != (fds != nil) {
			t.Errorf("with descriptors %v it polls on: %v", fds, stays)
		}
	}
}
