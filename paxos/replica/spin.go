package replica

import (
	"runtime"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/internal/sys"
)

const (
	// spinNs is how long a driver polls before it sleeps, if answers come that soon.
	spinNs = 250_000
	// sharedNs is the time after which a yield must have run another thread.
	sharedNs = 3_000
)

// spinner yields the core between two polls of a Client's driver.
type spinner struct {
	resumeAt int64     // it does not spin before
	shared   bool      // another thread ran during one of the last yields
	short    bool      // the thread is locked and has a short slice
	slice    sys.Slice // the one to restore then
}

// yield lets other threads run. A CPU-bound one keeps the core for its whole time slice, whereas a
// wake-up would preempt it. So a slow yield suspends spinning.
//
// A yield forfeits the rest of the own slice. On a core that it shares with a replica, the thread
// takes a slice as short as the replica's, or it would wait for a dozen of that one's yields.
func (s *spinner) yield() {
	if s.shared && !s.short {
		s.shorten()
	}
	began := dataplane.Now()
	_, _, _ = unix.RawSyscall(unix.SYS_SCHED_YIELD, 0, 0, 0)
	took := dataplane.Now() - began
	s.shared = s.shared || took > sharedNs
	if took > 4*spinNs {
		s.resumeAt = began + min(16*took, 1e9)
	}
}

func (s *spinner) shorten() {
	runtime.LockOSThread()
	s.shared, s.slice.Ns = false, sys.ShortSliceNs
	s.short = s.slice.Swap()
	if !s.short {
		runtime.UnlockOSThread()
	}
}

// end gives the thread its slice back. Call it before other code runs on the goroutine.
func (s *spinner) end() {
	if s.short {
		s.slice.Swap() // the kernel took this slice before
		s.short = false
		runtime.UnlockOSThread()
	}
}
