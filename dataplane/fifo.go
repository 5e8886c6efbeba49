package dataplane

import (
	"cmp"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"golang.org/x/sys/unix"
)

// fifo runs a loop's thread under SCHED_FIFO and keeps it from starving the rest of the machine.
//
// The kernel runs a SCHED_FIFO thread ahead of all non-real-time threads (sched(7)). A spinning
// loop starves them on its core, and a loop on every core locks up the machine. There are three
// safeguards:
//
//   - checkFIFO rejects an unpinned loop, a process with only one core, and a core on which the
//     kernel reserves no time for normal threads (Reserve).
//   - A SCHED_NORMAL watchdog thread on the same core records when it last ran. The loop checks
//     that timestamp every millisecond, and leaves SCHED_FIFO permanently once it is older than
//     boundNs. The loop does the check because no other thread is sure to run.
//   - A task that hangs inside a cycle never reaches that check. The kernel still gives normal
//     threads a share of the core, usually 5 % of each second. The watchdog then runs, sees that
//     the loop has not checked for boundNs, and demotes it.
//
// The watchdog of a dedicated loop would disturb its core, so it runs with the process's other
// threads. It demotes the loop if it hangs, or if the kernel's reserve on that core is removed.
type fifo struct {
	boundNs     int64
	napNs       int64        // the longest sleep of the loop, which is not a hang
	watchdogRan atomic.Int64 // on the loop's clock
	checked     atomic.Int64 // when the loop last called check; only the loop writes it
	thread      int          // the loop's thread ID
	setPolicy   func(thread int, realTime bool) error
	stop        chan struct{}
	watchdog    sync.WaitGroup

	held      atomic.Bool // whoever clears it must restore SCHED_NORMAL
	givenBack atomic.Uint64
}

const (
	fifoPriority = 1             // the lowest: every real-time thread of the kernel goes first
	fifoBoundNs  = 3_000_000_000 // default; the kernel runs normal threads once a second

	// The watchdog's period is min(fifoNoteNs, boundNs/fifoNotes), but at least 1 ms.
	fifoNoteNs = 20_000_000
	fifoNotes  = 20
)

// checkFIFO returns an error if cfg requests SCHED_FIFO and that is unsafe.
func checkFIFO(cfg *LoopConfig, allowed []int, root string) error {
	if !cfg.FIFO {
		return nil
	}
	switch {
	case cfg.FIFOBoundNs < 0:
		return fmt.Errorf("the bound of SCHED_FIFO is %d ns: it cannot be negative",
			cfg.FIFOBoundNs)
	case cfg.Core == NoCore:
		return errors.New("SCHED_FIFO is for a loop with a core of its own: name one")
	case !slices.ContainsFunc(allowed, func(core int) bool { return core != cfg.Core }):
		return fmt.Errorf("SCHED_FIFO is refused: core %d is the only one that this process may "+
			"use, and everything else needs one too", cfg.Core)
	}
	if r := ReserveOf(root, cfg.Core); r.Percent == 0 {
		return fmt.Errorf("SCHED_FIFO is refused: a loop that hangs would keep core %d for ever, "+
			"since %v: `%s`", cfg.Core, r, r.Mend)
	}
	return nil
}

// startFIFO starts the watchdog and puts the calling thread under SCHED_FIFO. The thread must be
// pinned, and locked to its goroutine.
func startFIFO(cfg *LoopConfig) (*fifo, error) {
	f := &fifo{boundNs: cfg.FIFOBoundNs, napNs: max(cfg.MaxNapNs, blockNapNs),
		thread: unix.Gettid(), setPolicy: cfg.setPolicy, stop: make(chan struct{})}
	f.boundNs = cmp.Or(f.boundNs, fifoBoundNs)
	if f.setPolicy == nil {
		f.setPolicy = setPolicy
	}
	f.watchdogRan.Store(Now())
	f.checked.Store(Now())
	pinned := make(chan error, 1)
	f.watchdog.Go(func() { f.watch(cfg, pinned) })
	err := <-pinned
	if err == nil {
		err = f.setPolicy(f.thread, true)
	}
	if err != nil {
		f.end()
		return nil, fmt.Errorf("SCHED_FIFO is refused: %w: %s", err, whyNoRealTime("/"))
	}
	f.held.Store(true)
	return f, nil
}

// reserveOf is a variable so that tests can replace it.
var reserveOf = ReserveOf

// watch is the watchdog.
func (f *fifo) watch(cfg *LoopConfig, pinned chan<- error) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	core, reserveRead := cfg.Core, Now()
	if cfg.dedicated {
		core = NoCore
	}
	pause := unix.NsecToTimespec(max(min(f.boundNs/fifoNotes, fifoNoteNs), 1_000_000))
	hangNs := f.boundNs + f.napNs
	restore, err := pinThread(core, false)
	pinned <- err
	if err != nil {
		return
	}
	defer restore()
	for {
		select {
		case <-f.stop:
			return
		default:
		}
		now := Now()
		f.watchdogRan.Store(now)
		if now-f.checked.Load() > hangNs {
			f.giveBack()
		}
		if cfg.dedicated && now-reserveRead > f.boundNs {
			reserveRead = now
			if reserveOf("/", cfg.Core).Percent == 0 {
				f.giveBack()
			}
		}
		_ = unix.Nanosleep(&pause, nil) // an early wake-up by a signal is harmless
	}
}

// check leaves SCHED_FIFO if the watchdog has not run for longer than the bound. The loop calls it
// between two cycles. If the loop itself did not run either, because it slept or the VM was paused,
// the timeout restarts.
func (f *fifo) check(now int64) {
	stalled := now-f.checked.Load() > f.boundNs/2
	f.checked.Store(now)
	switch {
	case stalled:
		f.watchdogRan.Store(now)
	case now-f.watchdogRan.Load() > f.boundNs:
		f.giveBack()
	}
}

// giveBack leaves SCHED_FIFO because other threads starved, and counts the event.
func (f *fifo) giveBack() {
	if f.release() {
		f.givenBack.Add(1)
	}
}

// release restores SCHED_NORMAL and reports whether SCHED_FIFO was still held.
func (f *fifo) release() bool {
	if !f.held.CompareAndSwap(true, false) {
		return false
	}
	_ = f.setPolicy(f.thread, false) // needs no privilege
	return true
}

// end restores SCHED_NORMAL and stops the watchdog.
func (f *fifo) end() {
	f.release()
	close(f.stop)
	f.watchdog.Wait()
}

// setPolicy switches a thread of this process to SCHED_FIFO or SCHED_NORMAL. Its child threads
// always get SCHED_NORMAL.
func setPolicy(thread int, realTime bool) error {
	nice, err := readNice(thread) // SchedSetAttr sets the nice value too: keep it
	if err != nil {
		return err
	}
	a := unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_NORMAL, Nice: int32(nice)}
	if realTime {
		a.Policy, a.Priority, a.Flags = unix.SCHED_FIFO, fifoPriority, unix.SCHED_FLAG_RESET_ON_FORK
	}
	err = unix.SchedSetAttr(thread, &a, 0)
	if err == unix.EPERM && !realTime { // clearing this flag needs CAP_SYS_NICE
		a.Flags = unix.SCHED_FLAG_RESET_ON_FORK
		err = unix.SchedSetAttr(thread, &a, 0)
	}
	return err
}
