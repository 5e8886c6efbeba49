package dataplane

import (
	"math"
	"runtime"
	"testing"
)

func TestLinger(t *testing.T) {
	g := linger{}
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
		yield       int64
		pause, want int64
	}{
		{"at first", 0, 20_000, 0},
		{"after a short pause", 0, 20_000, 0},
		{"after two", 0, 20_000, 0},
		{"after three", 0, 20_000, 20_000},
		{"in a round trip under load", 0, 450_000, 450_000},
		{"in a long pause", 0, 1e6, lingerNs},
		{"after a long pause", 0, 20_000, 0},
		{"and a short one", 0, 20_000, 0},
		{"and another", 0, 20_000, 0},
		{"after a quick yield", lingerNs - 1, 20_000, 20_000},
		{"beside a busy thread", 1e6, 20_000, 0},
		{"while it backs off", 0, 20_000, 0},
		{"until that ends", 0, minBackoffNs, 0},
		{"then", 0, 20_000, 0},
		{"after one pause", 0, 20_000, 0},
		{"after two pauses", 0, 20_000, 0},
		{"and later", 0, 20_000, 20_000},
	} {
		g.yielded(now-c.yield, now)
		if got := pause(c.pause); got != c.want {
			t.Errorf("%s it polls for %d ns, want %d", c.what, got, c.want)
		}
	}
}

func TestLingerKeepsAnAccount(t *testing.T) {
	const slow, full = lingerNs + earnedNs, maxCreditNs / earnedNs
	g, now := linger{}, int64(1e9)
	for i, c := range []struct{ quick, slowNs, want int64 }{
		{0, slow, 1}, {0, slow, 4}, {slow / earnedNs, slow, 0}, {slow/earnedNs - 1, slow, 16},
		{0, slow, 32}, {full - 1, maxCreditNs, 32},
		{full, maxCreditNs, 0}, {0, slow, 1}, {2 * full, maxCreditNs + 1, 1},
	} {
		now = max(now, g.backoffUntil)
		for range c.quick {
			g.since, g.busySince = 0, now
			for range 3 { // a pause earns once
				g.stays(now)
				g.yielded(now, now+lingerNs-1)
			}
		}
		g.yielded(now, now+c.slowNs)
		now += c.slowNs
		if max(0, g.backoffUntil-now) != c.want*minBackoffNs {
			t.Errorf("after slow yield %d it backs off for %d ns", i+1, g.backoffUntil-now)
		}
		g.since, g.busySince = 0, now-slow
		if c.want > 0 && (g.stays(now) || g.creditNs != 0) {
			t.Errorf("in backoff %d it has earned %d ns", i+1, g.creditNs)
		}
	}
}

// A follower under load waits for its core while a leader works on a burst, and polls on. One
// beside a busy thread does not, even with Linux's shortest default time slice. Nor does one that
// gets fewer than 2,000 frames a second. Loops that take equally long turns poll on.
func TestLingersUnderLoad(t *testing.T) {
	for _, c := range []struct {
		yieldNs, restNs, workNs int64
		want                    bool
	}{
		{450_000, 0, 0, true}, {700_000, 0, 0, false}, {0, 550_000, 0, false},
		{1_400_000, 0, 1_400_000, true}, {1_400_000, 0, 700_000, false},
	} {
		g := linger{short: briskPauses, creditNs: maxCreditNs}
		now, polls := int64(1e9), true
		for range 100 {
			polls = polls && g.stays(now)
			g.yielded(now, now+c.yieldNs)
			now += c.yieldNs + c.restNs
			g.worked(now)
			now += c.workNs
		}
		if polls != c.want {
			t.Errorf("%+v: it polls on: %v", c, polls)
		}
	}
}

// A loop yields only if the runtime does not need its P, and does not arm ports for that.
func TestBlockLingers(t *testing.T) {
	for _, hide := range []bool{true, false} {
		port := &pipePort{fd: -1, pending: true}
		i := newIdler(&LoopConfig{Idle: IdleBlock, Ports: []Port{port}}, -1, new(ownThread))
		i.linger.short = briskPauses
		i.rest(Now(), &countingTask{}, hide)
		if (i.yields == 1) != hide || (port.arms == 0) != hide {
			t.Errorf("hide: %v; %d yields, armed %d times", hide, i.yields, port.arms)
		}
	}
}

func TestWakerHidesNoSleep(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(int(procsHeld.Load()) + 1))
	for _, c := range []LoopConfig{{}, {Wakes: true}} {
		if l := (Loop{cfg: c}); l.hides() == c.Wakes {
			t.Errorf("%+v: it hides its sleeps: %v", c, l.hides())
		}
	}
}

// A loop under load spins before it sleeps, unless its task waits for something slow.
func TestNoLingerWhileTheTaskWaits(t *testing.T) {
	for _, waits := range []bool{false, true} {
		i := newIdler(&LoopConfig{Idle: IdleBlock, MaxNapNs: 2 * minNapNs,
			Waits: func() bool { return waits }}, -1, new(ownThread))
		i.linger.short = briskPauses
		i.rest(Now(), unhurried{}, true)
		if slept := i.naps == 1 && i.yields == 0; slept != waits {
			t.Errorf("the task waits: %v; %d sleeps and %d yields", waits, i.naps, i.yields)
		}
	}
}

// unhurried is a task without work or deadlines.
type unhurried struct{}

func (unhurried) Cycle(int64) int { return 0 }
func (unhurried) Deadline() int64 { return math.MaxInt64 }
