package replica

import (
	"context"
	"time"
)

// A polled Client has one driver for good: a thread of the user, which takes no lock. The client's
// own goroutines post their changes of members and keys to that thread.

// postPause is how often a goroutine looks whether the driver has run its function. To wake it
// would cost the driver a lock and a system call.
const postPause = 10 * time.Millisecond

// poll is receive for the driver of a polled client.
func (c *Client) poll(now int64) int {
	if fn := c.posted.Load(); fn != nil {
		(*fn)()
		c.posted.Store(nil)
	}
	return c.receive(now)
}

// do runs fn with access to the caller, the members and the port. It does nothing once the client
// closes, which ends ctx.
func (c *Client) do(ctx context.Context, fn func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case ctx.Err() != nil:
	case !c.polled:
		fn()
		c.alert()
	default:
		c.posted.Store(&fn)
		for c.posted.Load() != nil && ctx.Err() == nil {
			select {
			case <-ctx.Done():
			case <-time.After(postPause):
			}
		}
	}
}
