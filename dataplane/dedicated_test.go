package dataplane

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"runtime/pprof"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/stalltest"
)

// startDedicated runs a dedicated loop on a core of the calling thread, and returns its thread.
func startDedicated(tb testing.TB, cfg LoopConfig, each func(int64)) (loop *Loop, thread int) {
	DedicateCores()
	defer dedicating.Store(false)
	for own := affinity(0); !own.IsSet(cfg.Core); {
		cfg.Core++
	}
	task := &countingTask{each: each}
	loop = startLoop(tb, cfg, task)
	task.awaitFirst(tb)
	return loop, loop.monitor.thread
}

func affinity(thread int) (set unix.CPUSet) {
	_ = unix.SchedGetaffinity(thread, &set) // empty if it has ended
	return set
}

// threadCount reads a number from a file of a thread in /proc.
func threadCount(tb testing.TB, thread int, file, label string) int64 {
	text, err := os.ReadFile(fmt.Sprintf("/proc/self/task/%d/%s", thread, file))
	if err != nil {
		tb.Skipf("needs the threads' statistics: %v", err)
	}
	_, rest, _ := bytes.Cut(text, []byte("\n"+label+":"))
	return leadingNumber(bytes.TrimSpace(rest))
}

func awaitStats(t *testing.T, loop *Loop, what string, holds func(s LoopStats) bool) {
	t.Helper()
	var s LoopStats
	stalltest.Await(t, what, func() bool {
		var err error
		s, err = loop.Stats()
		return err == nil && holds(s)
	}, func() string { return fmt.Sprintf("%+v", s) })
}

// keepOthersOff raises the priority of a loop's thread. On a shared core the loop may be away for
// 10 ms, which Go's scheduler takes for a time slice.
func keepOthersOff(t *testing.T, thread int) {
	former, _ := readNice(thread) // it cannot fail for a thread of our own
	if err := unix.Setpriority(unix.PRIO_PROCESS, thread, -20); err != nil {
		t.Skipf("needs CAP_SYS_NICE to keep other processes off the core: %v", err)
	}
	t.Cleanup(func() { _ = unix.Setpriority(unix.PRIO_PROCESS, thread, former) })
}

// A busy machine can cause a preemption. But only a dedicated loop ever gets through thirty time
// slices without one.
func TestDedicatedLoopNeverSleeps(t *testing.T) {
	if err := checkTimeSlice(); err != nil {
		t.Skip(err)
	}
	var ranNs atomic.Int64
	last := int64(0)
	loop, thread := startDedicated(t, LoopConfig{}, func(now int64) {
		ranNs.Add(min(now-last, minStallNs))
		last = now
	})
	if pprof.StartCPUProfile(io.Discard) == nil {
		runtime.GC()
		pprof.StopCPUProfile()
	}
	keepOthersOff(t, thread)
	stalltest.Await(t, "300 ms without a sleep", func() bool {
		sleeps := threadCount(t, thread, "status", "voluntary_ctxt_switches")
		for from := ranNs.Load(); ranNs.Load()-from < 300e6; time.Sleep(20 * time.Millisecond) {
			_, _ = loop.Stats()
		}
		return threadCount(t, thread, "status", "voluntary_ctxt_switches") == sleeps
	})
}

func TestOtherThreadsLeaveADedicatedCore(t *testing.T) {
	before := affinity(0)
	if before.Count() < 2 {
		t.Skip("needs two cores")
	}
	loop, own := startDedicated(t, LoopConfig{}, nil)
	var locked sync.WaitGroup
	for range 32 { // more threads than there were
		locked.Add(1)
		go func() {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			locked.Done()
			<-t.Context().Done()
		}()
	}
	locked.Wait()
	_ = changeThreads(func(thread int) (bool, error) {
		if set := affinity(thread); set.IsSet(loop.cfg.Core) != (thread == own) {
			t.Fatalf("thread %d has the cores %b, and the loop is thread %d", thread, set[0], own)
		}
		return false, nil
	})
	loop.Stop()
	within(t, loop.ended)
	if affinity(0) != before {
		t.Error("the threads have not got their cores back")
	}
}

// lockThread returns a thread that runs nothing else. It gets all cores when the test ends.
func lockThread(t *testing.T, all unix.CPUSet) int {
	thread := make(chan int)
	var locked sync.WaitGroup
	locked.Go(func() {
		runtime.LockOSThread()
		defer runtime.UnlockOSThread()
		thread <- unix.Gettid()
		<-t.Context().Done()
		_ = unix.SchedSetaffinity(0, &all) // it had them before
	})
	t.Cleanup(locked.Wait)
	return <-thread
}

func pin(t *testing.T, thread int, set unix.CPUSet) {
	if err := unix.SchedSetaffinity(thread, &set); err != nil {
		t.Fatal(err)
	}
}

// The program's own pinning outlasts a loop. A thread that only inherited the smaller set looks the
// same, and gets all cores.
func TestDedicatedLoopKeepsThePinningOfOtherThreads(t *testing.T) {
	all := affinity(0)
	if all.Count() < 2 {
		t.Skip("needs two cores")
	}
	var loops unix.CPUSet // the core that startDedicated takes
	rest := all
	for core := 0; loops.Count() == 0; core++ {
		if all.IsSet(core) {
			loops.Set(core)
			rest.Clear(core)
		}
	}
	apart := lockThread(t, all)
	beside := lockThread(t, all)
	late := lockThread(t, all)
	pin(t, apart, rest)
	pin(t, beside, loops)
	loop, _ := startDedicated(t, LoopConfig{}, nil)
	pin(t, late, loops)
	want := map[int]unix.CPUSet{apart: rest, beside: loops, late: loops}
	check := func(when string) {
		for thread, set := range want {
			if got := affinity(thread); got != set {
				t.Errorf("%s, thread %d has the cores %b, want %b", when, thread, got[0], set[0])
			}
		}
	}
	check("beside the loop")
	if !placement.crowded.Load() {
		t.Error("the thread that stays on the loop's core is not reported")
	}
	threads, _ := os.ReadDir("/proc/self/task")
	for range len(threads) + 1 { // at least one is new
		want[lockThread(t, all)] = all
	}
	loop.Stop()
	within(t, loop.ended)
	check("after the loop")
}

func TestDedicatedLoopFallsBack(t *testing.T) {
	defer func(check func() error) { checkTimeSlice = check }(checkTimeSlice)
	checkTimeSlice = func() error { return errors.New("unknown release") }
	loop, _ := startDedicated(t, LoopConfig{}, nil)
	awaitStats(t, loop, "preemptions, and their reason", func(s LoopStats) bool {
		return s.VoluntarySwitches >= 10 && strings.Contains(s.NotQuiet, "unknown release")
	})
}

// A goroutine that the loop starts runs although no other P is ever idle.
func TestDedicatedLoopStarvesNoGoroutine(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	loop, _ := startDedicated(t, LoopConfig{}, nil)
	var ran atomic.Bool
	defer ran.Store(true)
	var busy sync.WaitGroup
	for range 4 * runtime.GOMAXPROCS(0) { // no P is ever idle, so none steals from the loop's
		busy.Add(1)
		go func() {
			for busy.Done(); !ran.Load(); {
			}
		}()
	}
	busy.Wait()
	// A stall of the loop would also let the goroutine run, so look for the cause too.
	awaitStats(t, loop, "the end of the lease", func(LoopStats) bool {
		return Now() >= leaseEnds.Load()
	})
	for loop.Inspect(func() { go ran.Store(true) }) != nil {
	}
	stalltest.Await(t, "the goroutine", ran.Load)
}

// A goroutine that the loop wakes just as all other Ps get busy waits only for a short lease.
func TestWokenGoroutineWaitsForAShortLease(t *testing.T) {
	if err := checkTimeSlice(); err != nil {
		t.Skip(err)
	}
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	var wake atomic.Bool
	var renewals, waited atomic.Int64 // milliseconds in which the loop could renew its time slice
	last := int64(0)
	_, thread := startDedicated(t, LoopConfig{}, func(now int64) {
		if now-last >= cycledStepNs && now < leaseEnds.Load() {
			last = now
			renewals.Add(1)
		}
		if wake.Swap(false) {
			before := renewals.Load()
			go func() { waited.Store(renewals.Load() - before) }()
		}
	})
	keepOthersOff(t, thread)
	for range 5 {
		stalltest.Await(t, "a lease", func() bool { return Now() < leaseEnds.Load() })
		waited.Store(-1)
		for wake.Store(true); waited.Load() < 0; { // this keeps the other P busy
		}
		if n := waited.Load(); n > 100 {
			t.Fatalf("the loop renewed its time slice %d times while the goroutine waited", n)
		}
	}
}

func TestMonitorFindsTheCauseOfAStall(t *testing.T) {
	var sleeps atomic.Bool
	loop, _ := startDedicated(t, LoopConfig{}, func(int64) {
		if sleeps.Swap(false) {
			time.Sleep(250 * time.Millisecond)
		}
	})
	awaitStats(t, loop, "a long wait", func(s LoopStats) bool {
		sleeps.Store(true)
		time.Sleep(500 * time.Millisecond)
		return s.Away.Runtime[3] > 0
	})
}

func TestDedicatedLoopGivesFIFOBackWithoutAReserve(t *testing.T) {
	firstOfTwoCores(t)
	t.Cleanup(func() { reserveOf = ReserveOf })
	reserveOf = func(string, int) Reserve { return Reserve{} }
	loop, _ := startDedicated(t, LoopConfig{FIFO: true, FIFOBoundNs: 500e6,
		setPolicy: func(int, bool) error { return nil }}, nil)
	awaitStats(t, loop, "the end of SCHED_FIFO", func(s LoopStats) bool { return !s.FIFO })
}

// BenchmarkDedicatedLoop counts the reads that a loop makes for a stall and a request for its
// statistics. The kernel counts no other kind of system call without a tracer.
func BenchmarkDedicatedLoop(b *testing.B) {
	var asked atomic.Pointer[Loop]
	loop, thread := startDedicated(b, LoopConfig{}, func(now int64) {
		if l := asked.Load(); l != nil {
			for l.ReadStats(); Now() < now+minStallNs; {
			}
			l.interrupt()
			asked.Store(nil)
		}
	})
	reads := threadCount(b, thread, "io", "syscr")
	b.ReportAllocs()
	for b.Loop() {
		for asked.Store(loop); asked.Load() != nil; {
			time.Sleep(minStallNs)
		}
	}
	b.ReportMetric(float64(threadCount(b, thread, "io", "syscr")-reads)/float64(b.N), "syscalls/op")
}
