package replica

import (
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
)

// spinNs is how long a driver polls before it sleeps, if answers come that soon.
const spinNs = 250_000

// spinner yields the core between two polls of a Client's driver.
type spinner struct {
	resumeAt int64 // it does not spin before
}

// yield lets other threads run. A CPU-bound one keeps the core for its whole time slice, whereas a
// wake-up would preempt it. So a slow yield suspends spinning.
func (s *spinner) yield() {
	began := dataplane.Now()
	_, _, _ = unix.RawSyscall(unix.SYS_SCHED_YIELD, 0, 0, 0)
	took := dataplane.Now() - began
	if took > 4*spinNs {
		s.resumeAt = began + min(16*took, 1e9)
	}
}
