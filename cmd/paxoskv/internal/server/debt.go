package server

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/wait"
	"wirepaxos/paxos/replica"
)

// debt says that the store's clock may have lost time, and that no catch-up is in the log yet. Any
// request of a client in the log would make that time count as a step of the wall clocks. So while
// a server has a debt, its requests wait before the log, and so do reads of keys with a TTL. All
// other reads are served, as on full disks they must be.
type debt struct {
	owed atomic.Pointer[owed] // nil: there is no debt
	wake chan struct{}        // of payDebts
}

// owed is one cause of a debt. A later cause replaces it, and takes over paid.
type owed struct{ paid chan struct{} }

func (d *debt) isOwed() bool { return d.owed.Load() != nil }

// incur begins a debt, or makes the catch-up that is under way insufficient.
func (d *debt) incur() {
	for done := false; !done; {
		before, next := d.owed.Load(), &owed{paid: make(chan struct{})}
		if before != nil {
			next.paid = before.paid
		}
		done = d.owed.CompareAndSwap(before, next)
	}
	wait.Wake(d.wake)
}

// settle ends the debt, unless it has had another cause since o.
func (d *debt) settle(o *owed) {
	if d.owed.CompareAndSwap(o, nil) {
		close(o.paid)
	}
}

// awaitCatchUp waits until there is no debt. It fails if ctx or the server ends first.
func (s *Server) awaitCatchUp(ctx context.Context) error {
	for o := s.clock.debt.owed.Load(); o != nil; o = s.clock.debt.owed.Load() {
		select {
		case <-o.paid:
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-s.ended.Done():
			return replica.ErrClosed
		}
	}
	return nil
}

// suspensions tells a suspension of the machine from a step of its wall clock. Both move the wall
// clock against the monotonic one, which the log's clock follows. Only a suspension is an outage.
type suspensions struct {
	lead atomic.Int64 // of the wall clock over the monotonic one, at the last look
	seen atomic.Int64 // suspendedFor at that look
}

// suspendedFor returns for how long the machine has been suspended since it booted.
func suspendedFor() time.Duration {
	var awake, all unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &awake) // every supported kernel has both
	_ = unix.ClockGettime(unix.CLOCK_BOOTTIME, &all)
	return time.Duration(all.Nano() - awake.Nano())
}

// check incurs a debt if the machine was suspended. It makes no system call unless lead has moved.
func (s *suspensions) check(lead time.Duration, d *debt) {
	if (lead - time.Duration(s.lead.Load())).Abs() <= clockTolerance {
		return
	}
	total := suspendedFor()
	if total-time.Duration(s.seen.Load()) > clockTolerance/2 {
		d.incur()
	}
	s.seen.Store(int64(total))
	s.lead.Store(int64(lead)) // last, so that no caller passes before the debt is there
}
