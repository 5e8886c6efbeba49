package dataplane

import (
	"runtime"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/sys"
)

// ownThread is the OS thread that a loop is locked to, except while it idles in Go's netpoller.
type ownThread struct {
	held  bool
	gaps  gapTracker
	slack int // timer slack before take, in ns

	short bool      // it has the short time slice
	other sys.Slice // the slice that it does not have; 0 ns: it keeps its slice
}

// take locks the calling goroutine to its thread. It turns timer slack off, which would delay every
// deadline of a sleeping loop by up to 50 µs: paced frames, retries, open-loop load.
func (t *ownThread) take() {
	runtime.LockOSThread()
	t.held, t.slack = true, swapTimerSlack(1)
	t.gaps.open()
}

// leave undoes take.
func (t *ownThread) leave() {
	t.gaps.close()
	t.setShortSlice(false)
	t.held = false
	swapTimerSlack(t.slack)
	runtime.UnlockOSThread()
}

// setShortSlice chooses the thread's time slice. A loop takes the short one before it sleeps, so
// that its wake-up preempts a busy thread. It takes the usual one before it yields: loops that
// share a core hand it to each other more slowly with short slices.
func (t *ownThread) setShortSlice(short bool) {
	if short == t.short || t.other.Ns == 0 || !t.held {
		return
	}
	t.short = short
	if !t.other.Swap() {
		t.other.Ns = 0
	}
}

// procsHeld counts the goroutines that keep a P of the Go runtime: loops, and others that called
// HoldProc. procsMu serializes changes.
var (
	procsMu   sync.Mutex
	procsHeld atomic.Int32

	procsWanted int // GOMAXPROCS as the program has set it
	procsSet    int // GOMAXPROCS after the last change of procsHeld
)

// HoldProc raises GOMAXPROCS until there is a P for each goroutine that calls it and one more.
// Without the spare P, spinning loops would starve other goroutines and the garbage collector. More
// Ps than cores do no harm: the kernel divides the cores.
//
// Every loop calls it. So does a goroutine that often blocks on disk I/O: without a P of its own it
// would continue only once the runtime has retaken one, up to 10 ms later.
func HoldProc() { addProcs(1) }

// ReleaseProc undoes a HoldProc. GOMAXPROCS returns to what the program has set.
func ReleaseProc() { addProcs(-1) }

func addProcs(n int32) {
	procsMu.Lock()
	defer procsMu.Unlock()
	present := runtime.GOMAXPROCS(0)
	if present != procsSet {
		procsWanted = present
	}
	procsSet = max(procsWanted, int(procsHeld.Add(n))+1)
	if n < 0 {
		procsSet = min(procsSet, present)
	}
	if procsSet != present {
		runtime.GOMAXPROCS(procsSet)
	}
}

// spareProc reports whether a P is left for other goroutines.
func spareProc() bool { return runtime.GOMAXPROCS(0) > int(procsHeld.Load()) }

// swapTimerSlack sets the calling thread's timer slack in nanoseconds and returns the previous
// value. 0 means the default of 50 µs, which also applies if the call fails.
func swapTimerSlack(ns int) (former int) {
	former, _ = unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	_ = unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(ns), 0, 0, 0)
	return former
}
