package server

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// admission lets long commands or replies take memory in turn. It admits the claims in the order of
// their arrival, while those before them hold less than the capacity. The oldest claim may always
// grow, so claims never wait for each other in a circle. Short claims may pass the long ones. All
// of them together exceed the capacity by at most two claims and the short ones' lane.
type admission struct {
	capacity func() int64
	isFull   atomic.Bool // a new claim would wait

	mu      sync.Mutex
	claims  []*claim
	held    int64
	sweptAt time.Time
}

// claim is the place of one connection or request. Only one goroutine may use it.
type claim struct {
	// These are guarded by admission.mu.
	bytes, wanted int64
	granted       chan struct{} // not nil while it waits
	hasLapsed     bool
	seen          int64 // received at the last sweep; negative: it was not reading then

	stop     <-chan struct{} // ends its wait once it is closed; may be nil
	isListed bool
	// The owner sets these while it reads a command into the claimed memory: see sweep.
	isReading atomic.Bool
	received  atomic.Int64
}

func (c *claim) isStopped() bool {
	select {
	case <-c.stop:
		return true
	default:
		return false
	}
}

// A claim lapses if others wait, and its client sends less than minProgress in a sweepInterval.
const (
	sweepInterval = 500 * time.Millisecond
	minProgress   = 128 << 10
)

// force raises a claim to memory that is taken already.
func (a *admission) force(c *claim, bytes int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.list(c)
	a.held += int64(bytes) - c.bytes
	c.bytes, c.wanted = int64(bytes), int64(bytes)
	a.advance()
}

func (a *admission) list(c *claim) {
	if !c.isListed {
		c.isListed = true
		c.seen = -1
		a.claims = append(a.claims, c)
	}
}

// ask raises a claim if that needs no wait, and reports whether it has. The caller holds mu.
func (a *admission) ask(c *claim, bytes int) bool {
	if c.hasLapsed || int64(bytes) <= c.bytes {
		return true
	}
	a.list(c)
	c.wanted = int64(bytes)
	a.advance()
	return c.bytes == c.wanted
}

// take raises a claim to a size. It waits for its turn, and reports false if ctx ends or the
// claim is stopped first.
func (a *admission) take(ctx context.Context, c *claim, bytes int) bool {
	a.mu.Lock()
	if a.ask(c, bytes) {
		a.mu.Unlock()
		return true
	}
	granted := make(chan struct{})
	c.granted = granted
	a.mu.Unlock()
	for sweeps := time.Tick(sweepInterval); ; {
		select {
		case <-granted:
			return true
		case <-ctx.Done():
			return false
		case <-c.stop:
			return false
		case now := <-sweeps:
			a.sweep(now)
		}
	}
}

// release ends a claim, granted or not. It costs nothing for one that was never raised.
func (a *admission) release(c *claim) {
	if !c.isListed {
		return
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.remove(c)
	c.isListed = false
	c.hasLapsed = false
	c.granted = nil
	a.advance()
}

func (a *admission) remove(c *claim) {
	if i := slices.Index(a.claims, c); i >= 0 {
		a.claims = slices.Delete(a.claims, i, i+1)
	}
	a.held -= c.bytes
	c.bytes, c.wanted = 0, 0
}

// A claim of up to 1/shortClaim of the capacity is short. Short ones have 1/shortLane more.
const shortClaim, shortLane = 16, 4

// advance grants the claims whose turn has come.
func (a *admission) advance() {
	capacity := a.capacity()
	short := int64(0) // bytes of the short claims
	for _, c := range a.claims {
		if c.bytes <= capacity/shortClaim {
			short += c.bytes
		}
	}
	for i, c := range a.claims {
		if c.wanted <= c.bytes {
			continue
		}
		mayPass := c.wanted <= capacity/shortClaim && short < capacity/shortLane
		if mayPass {
			short += c.wanted - c.bytes
		} else if i > 0 && a.held >= capacity {
			continue
		}
		a.held += c.wanted - c.bytes
		c.bytes = c.wanted
		if c.granted != nil {
			close(c.granted)
			c.granted = nil
		}
	}
	a.isFull.Store(a.held > 0 && a.held >= capacity)
}

// sweep ends the claims of clients that send slowly or not at all, so that nobody waits for them.
// Such a client goes on outside the order, and is closed if it is the largest of a full account.
func (a *admission) sweep(now time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if now.Sub(a.sweptAt) < sweepInterval/2 {
		return
	}
	periods := float64(now.Sub(a.sweptAt)) / float64(sweepInterval)
	a.sweptAt = now
	for _, c := range slices.Clone(a.claims) {
		before := c.seen
		c.seen = -1
		if c.wanted > c.bytes || !c.isReading.Load() {
			continue
		}
		c.seen = c.received.Load()
		if before >= 0 && float64(c.seen-before) < minProgress*min(periods, 1) {
			a.remove(c)
			c.hasLapsed = true
		}
	}
	a.advance()
}

// fill reads more input, and shows the progress of a long command to those that wait behind it.
func (c *conn) fill() error {
	if c.in.isSmall() {
		return c.in.fill()
	}
	before := c.in.unread()
	c.longCommand.isReading.Store(true)
	err := c.in.fill()
	c.longCommand.isReading.Store(false)
	c.longCommand.received.Add(int64(c.in.unread() - before))
	return err
}

// admitLong waits until the input may take so many bytes. Meanwhile the rest of the command stays
// in the socket.
func (c *conn) admitLong(bytes int) bool {
	if !c.in.authenticated { // its commands are short, and nobody may have to wait for it
		return true
	}
	c.busy.Store(true)
	defer c.busy.Store(false)
	return c.server.buffers.commands.take(c.server.ended, &c.longCommand, bytes)
}

func (c *conn) releaseClaims() {
	c.server.buffers.commands.release(&c.longCommand)
	c.server.buffers.replies.release(&c.longReply)
}
