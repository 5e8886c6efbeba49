package server

import (
	"context"
	"time"

	"wirepaxos/cmd/paxoskv/internal/eventloop"
	"wirepaxos/cmd/paxoskv/internal/store"
)

// openLoop creates the event-loop hook, to be passed as replica.Config.Guest.
func (s *Server) openLoop() (_ *eventloop.Loop, err error) {
	s.loop, err = eventloop.Open()
	if err == nil {
		s.loop.Store, s.loop.Serves = s.Store, s.takesCommon
		s.loop.Quorum = func() context.Context { return s.quorum.state.Load() }
	}
	return s.loop, err
}

// tryLoop may hand the connection to the event loop between two bursts. If it does, it returns true
// once the connection is back.
func (c *conn) tryLoop() bool {
	movable, ok := c.Conn.(*eventloop.Conn)
	eligible := !c.uncommon && c.isOrdinary()
	c.uncommon = false
	if !ok || !movable.Offer(c.server.loop, eligible) {
		return false
	}
	c.sender.raw = nil // the connection has another descriptor now
	return true
}

// isOrdinary reports whether the connection has no state that the event loop cannot handle.
func (c *conn) isOrdinary() bool {
	return c.authenticated && !c.closing && !c.stale && c.mute == replyOn && c.transaction == nil &&
		len(c.watches) == 0 && c.outbox.isBypassed() && c.in.isSmall()
}

// takesCommon reports whether the event loop may run requests now.
func (s *Server) takesCommon() bool {
	p := s.pause.Load()
	return s.quorum.state.Load().Err() == nil && !s.disks.stopped.Load() && !s.draining.Load() &&
		!s.clock.debt.isOwed() && (p == nil || time.Now().After(p.until))
}

// Receive implements eventloop.Client, with the next three methods.
func (c *conn) Receive(b *eventloop.Burst, now time.Time) bool {
	b.Terse = true
	common := c.in.fill() == nil && c.parse(b)
	c.stats.commands.Add(int64(len(c.waiting)))
	b.Commands, b.ReadOnly = c.waiting, c.reading
	if common && len(c.waiting) > 0 {
		c.complete(&b.Request, now)
		if !c.server.takesCommon() { // a pause or a debt has just begun
			return false
		}
		c.turn, c.began = c.server.disks.begin(), now
		c.busy.Store(true)
	}
	if common {
		c.updateInfoAt(now)
	}
	return common
}

func (c *conn) Answered(n, sent int, rest []byte, now time.Time) {
	if took := now.Sub(c.began); n > 0 && c.server.isSlow(took) {
		c.logSlow(c.began, took, c.waiting[0], n-1)
	}
	c.server.quorum.answered.Add(1)
	c.server.onLoop.Add(int64(n))
	c.stats.sent.Add(int64(sent))
	c.out.Buffer = rest
	c.dropWaiting(n)
}

func (c *conn) Abort() {
	c.waiting, c.acks = nil, nil
	c.closing = true
}

func (c *conn) End() {
	c.server.disks.end(c.turn)
	c.busy.Store(false)
}

// parse queues all complete commands in the input. At a command that the event loop cannot serve,
// it returns false and leaves that command unconsumed.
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
