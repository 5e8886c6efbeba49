package dataplane

import (
	"fmt"
	"sync/atomic"
	"time"
)

// inspectBound is the timeout of Inspect. Only tests change it.
var inspectBound = 2 * time.Second

// inspection is a pending Inspect callback. The loop sets taken to run it, and the caller sets
// taken to cancel it. The first to do so wins.
type inspection struct {
	fn    func()
	taken atomic.Bool
	done  chan struct{}
}

func (r *inspection) run() {
	if r.taken.CompareAndSwap(false, true) {
		r.fn()
		close(r.done)
	}
}

// Inspect runs fn on the loop's goroutine, between two cycles, and returns after fn has. Use it to
// read counters or change settings that the loop owns. fn may wait, but the loop polls nothing
// meanwhile.
//
// An error means that fn did not run and never will: the loop has ended, or did not answer within
// two seconds. Do not call Inspect from the loop itself.
func (l *Loop) Inspect(fn func()) error {
	request := &inspection{fn: fn, done: make(chan struct{})}
	if l.cfg.dedicated {
		return l.poll(request)
	}
	bound := time.NewTimer(inspectBound)
	defer bound.Stop()
	queue := l.requests
	for {
		select {
		case queue <- request:
			queue = nil
			l.interrupt()
		case <-request.done:
			return nil
		case <-l.ended:
			return l.withdraw(request, errEnded)
		case <-bound.C:
			return l.withdraw(request, errHangs)
		}
	}
}

// poll is Inspect for a dedicated loop. The caller never blocks on a channel, because the loop
// would need a system call to wake it.
func (l *Loop) poll(request *inspection) error {
	queue := l.requests
	for began := time.Now(); time.Since(began) < inspectBound; {
		select {
		case queue <- request:
			queue = nil
			l.interrupt()
		default:
		}
		time.Sleep(100 * time.Microsecond)
		switch {
		case isClosed(request.done):
			return nil
		case isClosed(l.ended):
			return l.withdraw(request, errEnded)
		}
	}
	return l.withdraw(request, errHangs)
}

// isClosed does not take the channel's lock, as a select with several cases would.
func isClosed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// withdraw cancels a request and returns the cause, unless the loop has begun to run it.
func (l *Loop) withdraw(request *inspection, cause error) error {
	if !request.taken.CompareAndSwap(false, true) {
		<-request.done
		return nil
	}
	return fmt.Errorf("loop %s: %w", l.cfg.Name, cause)
}
