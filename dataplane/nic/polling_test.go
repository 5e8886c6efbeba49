//go:build system || long

package nic

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"wirepaxos/dataplane/netdev"
)

func TestNothingIsDeferredInVain(t *testing.T) {
	w := napiTrial(t)
	w.facts = netdev.Polling{Kernel: "7.3", Reported: true}
	must(t, w.tune(pollOn(0)))
	w.expectLine(t, "defers nothing", "no NAPI instance")
	w.expectChanges(t)
	must(t, w.tune(&Tuning{DeferHardIRQs: new(uint32(2))})) // explicit values need no loop
	w.expectPolls(t, "2", 2, 2)
}

func TestQueuesArePairedForPolling(t *testing.T) {
	w := napiTrial(t)
	w.fake.driver = "igc"
	w.facts = netdev.Polling{Kernel: "6.12", ZeroCopy: true}
	w.DryRun = true
	must(t, w.tune(pollOn(0)))
	w.expectLine(t, "napi_defer_hard_irqs: 0 -> 0, 2 on queue 0")
	w.DryRun = false
	must(t, w.tune(pollOn(0)))
	w.expectPolls(t, "0", 2, 0)
	if w.channels.CombinedCount != 5 {
		t.Errorf("%d of 8 queues", w.channels.CombinedCount)
	}
	one := pollOn(0)
	one.Queues = new(uint32(1))
	must(t, w.tune(one))
	w.expectLine(t, "defers nothing", "fewer than 5 queues")
	w.expectPolls(t, "0", 0)
}

func TestLoopQueue(t *testing.T) {
	for name, c := range map[string]struct {
		driver      string
		queue       uint32
		table, want []uint32
	}{
		"queue 0":       {"ice", 0, []uint32{0, 1, 2, 0, 1, 2, 0}, []uint32{0, 1, 2, 2, 1, 2, 1}},
		"another queue": {"ice", 1, []uint32{0, 1, 2, 0, 1}, []uint32{0, 2, 2, 0, 0}},
		"a second loop": {"ice", 1, []uint32{0, 1, 2, 2, 1}, []uint32{0, 2, 2, 2, 2}},
		"no other":      {"ice", 0, []uint32{0, 0}, []uint32{0, 0}},
		"raw is hashed": {"i40e", 1, []uint32{0, 1, 2, 3}, []uint32{1, 1, 1, 1}},
		"no table":      {"veth", 0, nil, nil},
	} {
		w := napiTrial(t)
		w.fake.driver, w.table = c.driver, c.table
		tuning := &Tuning{LoopQueue: &c.queue}
		tuning.BusyPolling()
		must(t, w.tune(tuning))
		if !slices.Equal(w.table, c.want) {
			t.Errorf("%s: %v, want %v", name, w.table, c.want)
		}
		polls := []int{0, 0, 0}
		polls[c.queue] = 2
		w.expectPolls(t, "0", polls...)
	}
}

// The driver's own table comes back as such, also if somebody has added queues meanwhile. With any
// other table the kernel refuses fewer queues.
func TestDefaultTableIsRestored(t *testing.T) {
	w := napiTrial(t)
	w.table = []uint32{0, 1, 2, 3, 0, 1, 2, 3}
	must(t, w.tune(&Tuning{LoopQueue: new(uint32(0))}))
	w.channels.CombinedCount = 8
	w.did = nil
	must(t, w.restore())
	w.expectChanges(t, "indirection []")
}

// The deferral of one queue follows its loop, and leaves the other queues alone.
func TestDeferralFollowsTheLoop(t *testing.T) {
	w := napiTrial(t)
	must(t, w.tune(pollOn(0)))
	must(t, w.tune(pollOn(1)))
	must(t, w.retune(0, false))
	w.expectLine(t, "has ended", "queue 0")
	w.expectPolls(t, "0", 0, 2, 0)
	if ns := w.napis[flushTimeout.name()]; ns[0] != 0 || ns[1] != 200000 {
		t.Errorf("gro_flush_timeout is %v", ns)
	}
	must(t, w.retune(0, true))
	must(t, w.retune(2, true)) // nobody asked to defer this one
	w.expectPolls(t, "0", 2, 2, 0)
	must(t, w.restore())
	must(t, w.retune(0, true))
	w.expectPolls(t, "0", 0, 0, 0)
	if _, err := os.Stat(w.undoPath("eth7")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the undo log stays: %v", err)
	}
}

func TestDeferralByHandStays(t *testing.T) {
	explicit := func(polls uint32) *Tuning {
		return &Tuning{Queue: new(uint32(0)), DeferHardIRQs: &polls,
			GroFlushTimeout: new(200 * time.Microsecond)}
	}
	for name, c := range map[string]struct {
		do    func(w *trial) error
		polls bool
		want  int
	}{
		"the same values before": {func(w *trial) error {
			w.napis[deferIRQs.name()][0] = 2
			return w.tune(pollOn(0))
		}, false, 2},
		"other values afterwards": {func(w *trial) error {
			return errors.Join(w.tune(pollOn(0)), w.write(deferIRQs.name(), "9"))
		}, false, 9},
		"the same values for all queues afterwards": {func(w *trial) error {
			return errors.Join(w.tune(pollOn(0)), w.write(deferIRQs.name(), "2"))
		}, false, 2},
		"another timeout afterwards": {func(w *trial) error {
			return errors.Join(w.tune(pollOn(0)), w.setNAPISetting(0, flushTimeout.name(), 9))
		}, false, 2},
		"explicit values": {func(w *trial) error {
			return errors.Join(w.tune(pollOn(0)), w.tune(explicit(2)))
		}, false, 2},
		"explicit values for one of all queues": {func(w *trial) error {
			all := pollOn(0)
			all.Queue = nil
			return errors.Join(w.tune(all), w.tune(explicit(2)))
		}, false, 2},
		"ended explicitly": {func(w *trial) error {
			return errors.Join(w.tune(pollOn(0)), w.tune(explicit(0)))
		}, true, 0},
	} {
		w := napiTrial(t)
		must(t, c.do(w))
		must(t, w.retune(0, c.polls))
		if got := w.napis[deferIRQs.name()][0]; got != c.want {
			t.Errorf("%s: napi_defer_hard_irqs is %d, want %d", name, got, c.want)
		}
	}
}

// Where all queues share the deferral, it ends only if no other queue can have a loop.
func TestSharedDeferralStaysForOthers(t *testing.T) {
	w := newTrial(t, fullNIC())
	must(t, w.tune(pollOn(0)))
	expectFile := func(want string) {
		t.Helper()
		must(t, w.retune(0, false))
		if got := w.files[deferIRQs.name()]; got != want {
			t.Errorf("napi_defer_hard_irqs is %s with the holders %v", got, w.bound)
		}
	}
	w.bound = []Holder{{Queue: 0}, {Queue: 1}}
	expectFile("2")
	w.bound = w.bound[:1]
	w.refuses = map[string]error{"holders": errors.New("the kernel does not say")}
	w.otherSockets = true
	expectFile("2")
	w.otherSockets = false
	expectFile("0")
	must(t, w.retune(0, true))
	w.refuses = nil
	expectFile("0")
}

// A driver gives its interrupts their default cores again, and may have new ones.
func TestInterruptsAreMovedOffAgain(t *testing.T) {
	w := newTrial(t, fullNIC())
	w.irqs = map[int]string{40: "0-1"}
	must(t, w.tune(&Tuning{LoopCores: []int{2}})) // it has nothing to change yet
	w.irqs = map[int]string{40: "0-3", 41: "2-3"}
	must(t, w.retune(0, false))
	w.expectLine(t, "moved off again")
	if w.irqs[40] != "0-1,3" || w.irqs[41] != "3" {
		t.Errorf("the interrupts have the cores %v", w.irqs)
	}
	must(t, w.restore())
	must(t, w.retune(0, false))
	if w.irqs[40] != "0-3" || w.irqs[41] != "2-3" {
		t.Errorf("after the restore the interrupts have the cores %v", w.irqs)
	}
}

// `nic tune --busy-poll` and the doctor expect zero-copy only where a port may take it.
func TestAllowsZeroCopy(t *testing.T) {
	const bug = "a bug"
	for _, c := range []struct {
		xdp          XDP
		auto, forced bool
		text         string
	}{
		{XDP{Known: true, Native: true, ZeroCopy: true}, true, true, "native, zero-copy"},
		{XDP{Known: true, Native: true, ZeroCopy: true, Bug: bug}, false, true, "default: " + bug},
		{XDP{Known: true, Native: true, Bug: bug}, false, false, "copy only"},
		{XDP{}, true, true, "unknown"},
		{XDP{Bug: bug}, false, true, "unknown"},
	} {
		for mode, want := range map[string]bool{"": c.auto, "auto": c.auto, "zerocopy": c.forced,
			"copy": false} {
			if got := c.xdp.AllowsZeroCopy(mode); got != want {
				t.Errorf("%+v in mode %q: %t", c.xdp, mode, got)
			}
		}
		if got := c.xdp.String(); !strings.Contains(got, c.text) {
			t.Errorf("%+v is %q, want %q", c.xdp, got, c.text)
		}
	}
}
