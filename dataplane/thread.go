package dataplane

import (
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// ownThread is the thread of a loop, while it has one.
type ownThread struct {
	held  bool
	gaps  gapTracker
	slack int // of its timers before take, in ns

	sliceNs uint64         // the time slice to ask for; while held, the former one; 0: none
	attr    unix.SchedAttr // here, so that take allocates nothing
}

// shortSliceNs is the shortest time slice that Linux grants. From 6.12 on, a thread that wakes up
// takes the core from one with a longer slice, and gets no larger share of it. That needs no
// privilege. Older kernels ignore it.
const shortSliceNs = 100_000

// take locks the calling goroutine to its thread. It turns timer slack off, which would delay
// every deadline of a sleeping loop by up to 50 µs: paced frames, retries, an open loop's values.
func (t *ownThread) take() {
	runtime.LockOSThread()
	t.held, t.slack = true, swapTimerSlack(1)
	t.swapSlice()
	t.gaps.open()
}

// leave undoes take.
func (t *ownThread) leave() {
	t.gaps.close()
	t.held = false
	swapTimerSlack(t.slack)
	t.swapSlice()
	runtime.UnlockOSThread()
}

// swapSlice swaps sliceNs with the calling thread's slice. If the kernel refuses, both stay.
func (t *ownThread) swapSlice() {
	if t.sliceNs == 0 || !readSchedAttr(&t.attr) || t.attr.Policy != unix.SCHED_NORMAL {
		return
	}
	former := t.attr.Runtime
	if t.attr.Runtime = t.sliceNs; unix.SchedSetAttr(0, &t.attr, 0) == nil {
		t.sliceNs = former
	}
}

// pinThread pins the calling thread, which must be locked to its goroutine, to one core. restore
// gives it its former cores back.
func pinThread(core int) (restore func(), err error) {
	if core == NoCore {
		return func() {}, nil
	}
	var former, wanted unix.CPUSet
	if err := unix.SchedGetaffinity(0, &former); err != nil {
		return nil, fmt.Errorf("cannot read the thread's cores (sched_getaffinity): %w", err)
	}
	wanted.Set(core)
	if err := unix.SchedSetaffinity(0, &wanted); err != nil {
		return nil, fmt.Errorf(
			"cannot pin the thread to core %d (sched_setaffinity; allowed at start: %s): %w",
			core, FormatCores(coresAtStart.Allowed), err)
	}
	// Restoring fails only if a cpuset changed meanwhile. Nothing can be done about that.
	return func() { _ = unix.SchedSetaffinity(0, &former) }, nil
}

// procsHeld counts the goroutines that keep a P of the Go runtime: loops, and others that called
// HoldProc. procsMu orders those that start.
var (
	procsMu   sync.Mutex
	procsHeld atomic.Int32
)

// HoldProc raises GOMAXPROCS until there is a P for each goroutine that calls it and one more.
// Without that one, other goroutines and the garbage collector would never run beside loops that
// spin. More Ps than cores do no harm: the kernel divides the cores.
//
// Every loop calls it. So does a goroutine that waits for a disk again and again: without a P of
// its own it would continue only once the runtime has taken one from somebody, up to 10 ms later.
func HoldProc() {
	procsMu.Lock()
	defer procsMu.Unlock()
	if held := int(procsHeld.Add(1)); runtime.GOMAXPROCS(0) <= held {
		runtime.GOMAXPROCS(held + 1)
	}
}

// ReleaseProc undoes a HoldProc.
func ReleaseProc() { procsHeld.Add(-1) }

// spareProc reports whether a P is left for other goroutines.
func spareProc() bool { return runtime.GOMAXPROCS(0) > int(procsHeld.Load()) }

// swapTimerSlack sets by how many nanoseconds the kernel may lengthen the calling thread's sleeps,
// and returns the former number. 0 stands for the default of 50 µs, which also stays if the kernel
// refuses.
func swapTimerSlack(ns int) (former int) {
	former, _ = unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(ns), 0, 0, 0)
	return former
}
