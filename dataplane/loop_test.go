package dataplane

import (
	"fmt"
	"math"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/alloctest"
	"wirepaxos/internal/stalltest"
)

// soon bounds every wait. Only a hang takes that long, also on a loaded machine.
const soon = 5 * time.Minute

// countingTask counts its cycles. By default it finds no work and has no deadline.
type countingTask struct {
	cycles   atomic.Uint64
	work     int
	deadline func() int64
	each     func(now int64) // called in each cycle
}

func (t *countingTask) Cycle(now int64) int {
	t.cycles.Add(1)
	if t.each != nil {
		t.each(now)
	}
	return t.work
}

func (t *countingTask) Deadline() int64 {
	if t.deadline != nil {
		return t.deadline()
	}
	return math.MaxInt64
}

// awaitFirst waits for the first cycle. Unlike awaitCycles it works for a loop that then sleeps.
func (t *countingTask) awaitFirst(tb testing.TB) {
	tb.Helper()
	t.awaitTotal(tb, 1)
}

// awaitCycles waits for n more cycles.
func (t *countingTask) awaitCycles(tb testing.TB, n uint64) {
	tb.Helper()
	t.awaitTotal(tb, t.cycles.Load()+n)
}

func (t *countingTask) awaitTotal(tb testing.TB, goal uint64) {
	tb.Helper()
	stalltest.Poll{Pause: time.Millisecond}.Await(tb, fmt.Sprint("cycle ", goal),
		func() bool { return t.cycles.Load() >= goal })
}

// startLoop runs a loop on a goroutine of its own until the test ends.
func startLoop(tb testing.TB, cfg LoopConfig, task Task) *Loop {
	tb.Helper()
	cfg.Name = tb.Name()
	loop, err := NewLoop(cfg, task)
	if err != nil {
		tb.Fatal(err)
	}
	result := make(chan error, 1)
	go func() { result <- loop.Run() }()
	tb.Cleanup(func() {
		loop.Stop()
		if err := within(tb, result); err != nil {
			tb.Errorf("Run: %v", err)
		}
	})
	return loop
}

func within[T any](tb testing.TB, c <-chan T) T {
	tb.Helper()
	select {
	case v := <-c:
		return v
	case <-time.After(soon):
		tb.Fatalf("nothing happened within %v", soon)
		panic("not reached")
	}
}

func TestLoopCountsItsCycles(t *testing.T) {
	task := &countingTask{work: 3}
	loop := startLoop(t, LoopConfig{Core: NoCore}, task)
	task.awaitCycles(t, 1000)
	loop.Stop()
	within(t, loop.ended)
	stats, err := loop.Stats()
	if err != nil {
		t.Fatalf("no counts of a loop that has ended: %v", err)
	}
	if stats.Cycles != task.cycles.Load() || stats.BusyCycles != stats.Cycles ||
		stats.Work != 3*stats.Cycles {
		t.Errorf("task made %d cycles of 3, loop counted %+v", task.cycles.Load(), stats)
	}
	if stats.LongestGapNs <= 0 {
		t.Errorf("no longest gap in %+v", stats)
	}
}

// Wake gives a sleeping loop a cycle for each time that it is called.
func TestWakeEndsASleep(t *testing.T) {
	for _, kind := range []IdleKind{IdleBackoff, IdleBlock} {
		task := &countingTask{}
		loop := startLoop(t, LoopConfig{Core: NoCore, Idle: kind, MaxNapNs: int64(time.Hour)}, task)
		task.awaitFirst(t)
		for range 10 {
			before := task.cycles.Load()
			loop.Wake()
			task.awaitTotal(t, before+1)
		}
	}
}

func TestLoopRunsOnce(t *testing.T) {
	loop, err := NewLoop(LoopConfig{Core: NoCore}, &countingTask{})
	if err != nil {
		t.Fatal(err)
	}
	loop.Stop() // before Run: the loop ends after its first cycle
	if err := loop.Run(); err != nil {
		t.Fatal(err)
	}
	if err := loop.Run(); err == nil || !strings.Contains(err.Error(), "make a new one") {
		t.Errorf("second Run: %v", err)
	}
}

func TestLoopConfigIsChecked(t *testing.T) {
	for _, c := range []struct {
		cfg  LoopConfig
		task Task
		want string
	}{
		{LoopConfig{Core: NoCore}, nil, "no task"},
		{LoopConfig{Core: NoCore, Idle: 9}, &countingTask{}, "idle strategy"},
		{LoopConfig{Core: NoCore, MaxNapNs: -1}, &countingTask{}, "negative"},
		{LoopConfig{Core: maxCores - 1}, &countingTask{}, "choose one of those"},
		{LoopConfig{Core: -2}, &countingTask{}, "choose one of those"},
	} {
		c.cfg.Name = "acceptor 1"
		if _, err := NewLoop(c.cfg, c.task); err == nil ||
			!strings.Contains(err.Error(), c.want) || !strings.Contains(err.Error(), "acceptor 1") {
			t.Errorf("%+v: want an error with %q, got %v", c.cfg, c.want, err)
		}
	}
}

func TestLoopPinsItsThreadAndGivesItBack(t *testing.T) {
	cores, err := Cores()
	if err != nil {
		t.Fatal(err)
	}
	core := cores.Allowed[len(cores.Allowed)-1]
	var during, before, after unix.CPUSet
	task := &countingTask{each: func(int64) { _ = unix.SchedGetaffinity(0, &during) }}
	loop, err := NewLoop(LoopConfig{Core: core}, task)
	if err != nil {
		t.Fatal(err)
	}
	loop.Stop() // after one cycle
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	_ = unix.SchedGetaffinity(0, &before)
	if err := loop.Run(); err != nil {
		t.Fatal(err)
	}
	_ = unix.SchedGetaffinity(0, &after)
	if during.Count() != 1 || !during.IsSet(core) {
		t.Errorf("in a cycle the thread may use %d cores, want core %d alone", during.Count(), core)
	}
	if before != after {
		t.Errorf("the thread could use %d cores before Run and %d after", before.Count(),
			after.Count())
	}
}

// A cycle may wait for another goroutine, as any call of fmt may.
func TestCycleMayWait(t *testing.T) {
	answers := make(chan int)
	task := &countingTask{each: func(int64) {
		go func() { answers <- 7 }()
		<-answers
	}}
	startLoop(t, LoopConfig{Core: NoCore}, task)
	task.awaitCycles(t, 10)
}

// idleCycles returns a function that runs n cycles of a loop without work, and one stop. left is
// how many of them have not run.
func idleCycles(tb testing.TB, kind IdleKind) (cycles func(n int), left *int) {
	tb.Helper()
	left = new(int)
	task := &countingTask{deadline: func() int64 { return Now() + 2*minNapNs }}
	loop, err := NewLoop(LoopConfig{Core: NoCore, Idle: kind}, task)
	if err != nil {
		tb.Fatal(err)
	}
	task.each = func(int64) {
		*left--
		if *left == 0 {
			loop.Stop()
		}
	}
	runtime.LockOSThread()
	tb.Cleanup(runtime.UnlockOSThread)
	leave, err := loop.setUpThread()
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(leave)
	return func(n int) {
		*left = n
		loop.stopping.Store(false)
		loop.idle.reset(Now())
		loop.cycle()
	}, left
}

func TestCycleAllocatesNothing(t *testing.T) {
	for kind := range IdleKind(len(idleNames)) {
		t.Run(kind.String(), func(t *testing.T) {
			cycles, left := idleCycles(t, kind)
			if allocs := alloctest.PerRun(5, func() { cycles(1000) }); allocs != 0 {
				t.Errorf("%v allocations in 1,000 cycles", allocs)
			}
			if *left != 0 {
				t.Errorf("stopped %d cycles early", *left)
			}
		})
	}
}

func TestPanicInTaskReleasesTheLoop(t *testing.T) {
	task := &countingTask{each: func(int64) { panic("broken invariant") }}
	loop, err := NewLoop(LoopConfig{Core: NoCore}, task)
	if err != nil {
		t.Fatal(err)
	}
	held := procsHeld.Load()
	func() {
		defer func() {
			if recover() == nil {
				t.Error("the panic did not come through")
			}
		}()
		_ = loop.Run()
	}()
	within(t, loop.ended)
	if now := procsHeld.Load(); now != held {
		t.Errorf("%d Ps held before, %d after", held, now)
	}
}

func TestNowIsTheMonotonicClock(t *testing.T) {
	var stamp unix.Timespec
	before := Now()
	if err := unix.ClockGettime(unix.CLOCK_MONOTONIC, &stamp); err != nil {
		t.Fatal(err)
	}
	after := Now()
	if ns := stamp.Nano(); ns < before || ns > after {
		t.Errorf("CLOCK_MONOTONIC says %d between readings of %d and %d", ns, before, after)
	}
	if allocs := testing.AllocsPerRun(100, func() { Now() }); allocs != 0 {
		t.Errorf("%v allocations", allocs)
	}
}

func TestTurn(t *testing.T) {
	var clock int64
	task := &countingTask{each: func(now int64) { clock = now }}
	l, err := NewLoop(LoopConfig{Core: NoCore}, task)
	if err != nil {
		t.Fatal(err)
	}
	for i, work := range []int{3, 0, 2} {
		task.work = work
		if got := l.Turn(int64(100 * i)); got != work || clock != int64(100*i) {
			t.Errorf("turn %d: work %d at %d, want %d at %d", i, got, clock, work, 100*i)
		}
	}
	if l.stats.Cycles != 3 || l.stats.BusyCycles != 2 || l.stats.Work != 5 {
		t.Errorf("counted %+v", l.stats)
	}
}
