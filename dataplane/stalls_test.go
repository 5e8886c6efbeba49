package dataplane

import (
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/tier"
)

func TestLengths(t *testing.T) {
	var l Lengths
	for _, ns := range []int64{100_000, 999_999, 1_000_000, 10_000_000, 99_999_999, 100_000_000,
		3_600_000_000_000} {
		l.add(ns)
	}
	if want := (Lengths{2, 1, 2, 2}); l != want {
		t.Errorf("%v, want %v", l, want)
	}
}

func TestLongCauseOfGaps(t *testing.T) {
	tier.Long(t)
	const long = 300 * time.Microsecond
	cores, err := Cores()
	if err != nil {
		t.Fatal(err)
	}
	core := cores.Allowed[len(cores.Allowed)-1]
	for name, c := range map[string]struct {
		cycle  func(now int64)
		shared bool // a busy thread has the core too
		count  func(*Away) Lengths
	}{
		"waits": {cycle: func(int64) {
			nap := unix.NsecToTimespec(int64(long))
			_ = unix.Nanosleep(&nap, nil)
		}, count: func(a *Away) Lengths { return a.Runtime }},
		"works": {cycle: func(now int64) {
			for Now() < now+int64(long) {
			}
		}, count: func(a *Away) Lengths { return a.Cycle }},
		"shares its core": {shared: true, count: func(a *Away) Lengths { return a.Others }},
	} {
		t.Run(name, func(t *testing.T) {
			var stop atomic.Bool
			defer stop.Store(true)
			if c.shared {
				go func() {
					runtime.LockOSThread() // never unlocked: pinThread narrows the thread
					if _, err := pinThread(core, false); err != nil {
						t.Error(err)
					}
					for !stop.Load() {
					}
				}()
			}
			loop := startLoop(t, LoopConfig{Core: core}, &countingTask{each: c.cycle})
			var stats LoopStats
			for begun := time.Now(); ; time.Sleep(10 * time.Millisecond) {
				stats, err = loop.Stats()
				if err != nil {
					t.Fatal(err)
				}
				a := &stats.Away
				all := a.Others[0] + a.Others[1] + a.Runtime[0] + a.Cycle[0] + a.Host[0]
				counted := c.count(a)
				// On a busy machine others take the core often, too.
				if n := counted[0] + counted[1]; n >= 20 && n > all/20 {
					return
				}
				if time.Since(begun) > soon {
					t.Fatalf("%+v", stats.Away)
				}
			}
		})
	}
}

func TestShortGapsShareASample(t *testing.T) {
	var thread ownThread
	thread.take()
	defer thread.leave()
	g := &thread.gaps
	for _, c := range []struct {
		sleeps, samples bool
		after, gap      int64
	}{
		{true, true, 1, minStallNs},
		{true, false, sharedSampleNs - 1, minStallNs},
		{true, true, sharedSampleNs, minStallNs},
		{true, true, 1, shortGapNs},
		{false, true, 1, minStallNs},
	} {
		now := g.last.at + c.after
		g.sleeps = c.sleeps
		if g.cause(&Away{}, now, c.gap); (g.last.at == now) != c.samples {
			t.Errorf("%+v: it took a sample: %v", c, !c.samples)
		}
	}
}
