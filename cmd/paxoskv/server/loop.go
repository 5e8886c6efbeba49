package server

import (
	"context"
	"time"

	"wirepaxos/cmd/paxoskv/internal/eventloop"
	"wirepaxos/cmd/paxoskv/store"
)

// openLoop lets the server serve on the event loop. The result is the replica's Guest.
func (s *Server) openLoop() (_ *eventloop.Loop, err error) {
	s.loop, err = eventloop.Open()
	if err == nil {
		s.loop.Store, s.loop.Serves = s.Store, s.takesCommon
		s.loop.Quorum = func() context.Context { return s.quorum.state.Load() }
	}
	return s.loop, err
}

// offerToLoop is called between two bursts. It reports whether the loop has had the connection.
func (c *conn) offerToLoop() bool {
	movable, ok := c.Conn.(*eventloop.Conn)
	eligible := !c.uncommon && c.isOrdinary()
	c.uncommon = false
	return ok && movable.Offer(c.loop, eligible)
}

// isOrdinary reports whether the connection's commands go to the store as they are.
func (c *conn) isOrdinary() bool {
	return c.trusted && !c.closing && !c.stale && c.mute == talks && c.transaction == nil &&
		len(c.watches) == 0 && !c.outbox.open && c.in.isSmall()
}

// takesCommon reports whether nothing keeps requests from running.
func (s *Server) takesCommon() bool {
	p := s.pause.Load()
	return s.quorum.state.Load().Err() == nil && !s.disks.stopped.Load() && !s.draining.Load() &&
		(p == nil || time.Now().After(p.until))
}

// Receive implements eventloop.Client, with the next three methods.
func (c *conn) Receive(b *eventloop.Burst, now time.Time) bool {
	b.Terse = true
	common := c.in.fill() == nil && c.parse(b)
	c.commands.Add(int64(len(c.waiting)))
	b.Commands, b.ReadOnly = c.waiting, c.reading
	if common && len(c.waiting) > 0 {
		c.complete(&b.Request, now)
		c.showAt(now)
		c.turn = c.disks.begin()
	}
	return common
}

func (c *conn) Answered(n, sent int, rest []byte) {
	c.quorum.answered.Add(1)
	c.onLoop.Add(int64(n))
	c.sent.Add(int64(sent))
	c.out.Buffer = rest
	c.dropWaiting(n)
}

func (c *conn) Abort() { c.waiting, c.closing = nil, true }
func (c *conn) End()   { c.disks.end(c.turn) }

// parse takes all whole commands out of the input. At one that is not common it returns false, and
// leaves it there.
func (c *conn) parse(b *eventloop.Burst) bool {
	for {
		start := c.in.start
		args, err := c.in.next()
		if args == nil && err == nil && c.in.isSmall() {
			return true
		}
		var command *store.Command
		terse := false
		if args != nil {
			command, terse = store.Common(args)
		}
		if command == nil {
			c.in.rewind(start)
			return false
		}
		c.wait(command, args)
		c.last, b.Terse = args, b.Terse && terse
	}
}
