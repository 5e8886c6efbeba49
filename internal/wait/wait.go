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
