// Package wait lets goroutines wait for a time and for each other.
package wait

import (
	"context"
	"time"
)

// Sleep waits for d, or until ctx ends. It returns the cause if ctx has ended.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return context.Cause(ctx)
}

// Wake sends on a channel of capacity one, unless that is full. It never blocks.
func Wake(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Poll reports whether it could receive from c without blocking, as it can once c is closed.
func Poll[T any](c <-chan T) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Every calls f on another goroutine after each pause. stop ends the context of f, and waits for a
// call that is under way.
func Every(pause time.Duration, f func(context.Context)) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		for Sleep(ctx, pause) == nil {
			f(ctx)
		}
	}()
	return func() {
		cancel()
		<-done
	}
}
