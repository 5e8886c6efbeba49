package dataplane

import (
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// No loop in this file really runs under SCHED_FIFO: it could lock up a small machine. fakePolicy
// only records the calls. realtime_test.go tests the kernel's part, with safeguards.
type fakePolicy struct{ calls []bool }

func (f *fakePolicy) set(_ int, realTime bool) error {
	f.calls = append(f.calls, realTime)
	return nil
}

// fifoLoop starts a loop that only believes it is under SCHED_FIFO.
func fifoLoop(t *testing.T, policy *fakePolicy) *Loop {
	t.Helper()
	return startLoop(t, LoopConfig{Core: firstOfTwoCores(t), Idle: IdleYield, FIFO: true,
		FIFOBoundNs: 60e9, setPolicy: policy.set}, &countingTask{})
}

// firstOfTwoCores skips the test on a machine with a single core.
func firstOfTwoCores(t *testing.T) int {
	t.Helper()
	cores, err := Cores()
	if err != nil {
		t.Fatal(err)
	}
	if len(cores.Allowed) < 2 {
		t.Skip("needs two cores")
	}
	return cores.Allowed[0]
}

func TestFIFOIsHeldWhileOthersGetTheCore(t *testing.T) {
	var policy fakePolicy
	loop := fifoLoop(t, &policy)
	time.Sleep(30 * time.Millisecond)
	stats, err := loop.Stats()
	if err != nil {
		t.Fatal(err)
	}
	if !stats.FIFO || stats.FIFOGivenBack != 0 {
		t.Errorf("held: %v, given back %d times", stats.FIFO, stats.FIFOGivenBack)
	}
	loop.Stop()
	within(t, loop.ended)
	if want := []bool{true, false}; !slices.Equal(policy.calls, want) {
		t.Errorf("set the policy %v, want %v", policy.calls, want)
	}
}

func TestLoopGivesFIFOBack(t *testing.T) {
	var policy fakePolicy
	loop := fifoLoop(t, &policy)
	var stats LoopStats
	for begun := time.Now(); stats.FIFOGivenBack == 0; time.Sleep(10 * time.Millisecond) {
		// As if others had waited for the core for two minutes.
		err := loop.Inspect(func() { loop.fifo.watchdogRan.Store(Now() - 2*loop.fifo.boundNs) })
		if err == nil {
			stats, err = loop.Stats()
		}
		if err != nil {
			t.Fatal(err)
		}
		if time.Since(begun) > soon {
			t.Fatalf("it still holds SCHED_FIFO after %v", soon)
		}
	}
	loop.Stop()
	within(t, loop.ended)
	if stats.FIFO || stats.FIFOGivenBack != 1 || !slices.Equal(policy.calls, []bool{true, false}) {
		t.Errorf("held %v, given back %d times, set the policy %v", stats.FIFO,
			stats.FIFOGivenBack, policy.calls)
	}
}

// The loop's check, with a clock of the test's own.
func TestFIFOCheck(t *testing.T) {
	var policy fakePolicy
	f := &fifo{boundNs: 1000, setPolicy: policy.set}
	f.held.Store(true)
	checkUntil := func(from, to int64) {
		for now := from; now <= to; now += 100 {
			f.check(now)
		}
	}
	f.check(10_000) // the loop begins
	checkUntil(10_000, 11_000)
	if !f.held.Load() {
		t.Fatal("given back within the bound")
	}
	f.watchdogRan.Store(11_000) // others had the core
	checkUntil(11_100, 12_000)
	f.check(14_000) // nothing ran, not even the loop: the timeout restarts
	f.check(14_100)
	if !f.held.Load() || f.givenBack.Load() != 0 {
		t.Fatal("given back although the core was free, or the machine stood still")
	}
	checkUntil(14_200, 15_100)
	if f.held.Load() || f.givenBack.Load() != 1 || !slices.Equal(policy.calls, []bool{false}) {
		t.Fatalf("others waited longer than the bound: held %v, given back %d times, policy %v",
			f.held.Load(), f.givenBack.Load(), policy.calls)
	}
	checkUntil(15_200, 20_000)
	if f.givenBack.Load() != 1 || len(policy.calls) != 1 {
		t.Errorf("given back %d times", f.givenBack.Load())
	}
}

func TestFIFORefused(t *testing.T) {
	throttles := kernelWith(t, "5.15.0", map[string]string{throttleShare: "950000"})
	never := kernelWith(t, "5.15.0", map[string]string{throttleShare: "-1"})
	for _, c := range []struct {
		name    string
		cfg     LoopConfig
		allowed []int
		root    string
		want    string // "" for allowed
	}{
		{"not asked for", LoopConfig{Core: NoCore}, []int{0}, never, ""},
		{"allowed", LoopConfig{FIFO: true, Core: 1}, []int{0, 1}, throttles, ""},
		{"no core", LoopConfig{FIFO: true, Core: NoCore}, []int{0, 1}, throttles,
			"core of its own"},
		{"no core for others", LoopConfig{FIFO: true, Core: 1}, []int{1}, throttles,
			"core 1 is the only one"},
		{"nothing kept for others", LoopConfig{FIFO: true, Core: 1}, []int{0, 1}, never,
			"sched_rt_runtime_us=950000"},
		{"negative bound", LoopConfig{FIFO: true, Core: 1, FIFOBoundNs: -1}, []int{0, 1},
			throttles, "negative"},
	} {
		err := checkFIFO(&c.cfg, c.allowed, c.root)
		if c.want == "" && err != nil || c.want != "" &&
			(err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", c.name, err, c.want)
		}
	}
}

// A loop that is refused SCHED_FIFO releases its P.
func TestFIFORefusedByTheKernel(t *testing.T) {
	before := procsHeld.Load()
	loop, err := NewLoop(LoopConfig{Core: firstOfTwoCores(t), FIFO: true,
		setPolicy: func(int, bool) error { return unix.EPERM }}, &countingTask{})
	if err != nil {
		t.Fatal(err)
	}
	if err := loop.Run(); err == nil || !strings.Contains(err.Error(), "CAP_SYS_NICE") {
		t.Errorf("%v", err)
	}
	if after := procsHeld.Load(); after != before {
		t.Errorf("%d Ps held, %d before", after, before)
	}
}

// The real system call, on a thread that only reads its policy and restores SCHED_NORMAL.
func TestSetPolicy(t *testing.T) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // never unlocked: the thread ends with the goroutine
		if err := setPolicy(0, true); err != nil {
			t.Logf("skipped: needs CAP_SYS_NICE: %v", err)
			return
		}
		got, err := unix.SchedGetAttr(0, 0)
		if back := setPolicy(0, false); back != nil {
			t.Error(back)
		}
		if err != nil || got.Policy != unix.SCHED_FIFO || got.Priority != fifoPriority ||
			got.Flags&unix.SCHED_FLAG_RESET_ON_FORK == 0 {
			t.Errorf("%+v, %v", got, err)
		}
		got, err = unix.SchedGetAttr(0, 0)
		if err != nil || got.Policy != unix.SCHED_NORMAL {
			t.Errorf("after restoring the usual policy: %+v, %v", got, err)
		}
	}()
	<-done
}
