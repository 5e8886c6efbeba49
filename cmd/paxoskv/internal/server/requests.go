package server

import (
	"cmp"
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/cmd/paxoskv/internal/eventloop"
	"wirepaxos/cmd/paxoskv/internal/garbage"
	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/paxos/replica"
)

// access is the consistency that a request needs.
type access int

const (
	writes     access = iota // through the log
	reads                    // linearizable
	staleReads               // from the local state
)

// errDown says that a request was not applied, and why.
type errDown struct{ why error }

func (e errDown) Error() string {
	if e.why == errLoading {
		return "LOADING Redis is loading the dataset in memory" // some clients compare all of it
	}
	// The node's advice names the other program, which does not find a store's control socket.
	return "CLUSTERDOWN " + strings.ReplaceAll(e.why.Error(), "wirepaxos admin", "paxoskv admin")
}

// errClosing ends the wait of a client that is evicted, or whose server ends.
var errClosing = errors.New("this replica closes the connection")

// encodings pools buffers for encoded requests.
var encodings = sync.Pool{New: func() any { return new([]byte) }}

// request runs a request and returns the replies. If the outcome is unknown, it closes the
// connection without a reply.
func (c *conn) request(r *store.Request, reading bool) (result store.Result, err error) {
	c.server.buffers.replies.release(&c.longReply) // its reply is sent or queued
	how := writes
	if reading {
		how = reads
		if c.stale {
			how = staleReads
		}
	}
	for isOutdated := true; isOutdated && err == nil; {
		result, err = c.attempt(r, how)
		isOutdated = result.Unfinished && len(result.Replies) == 0
	}
	if err != nil {
		if !errors.As(err, new(errDown)) && !errors.As(err, new(errFullDisk)) {
			c.closing = true
			c.Close()
		}
		return result, err
	}
	if c.cache != nil {
		c.server.tracker.finish(c.cache)
	}
	c.database = result.Database
	return result, nil
}

// attempt runs a request once no pause holds it up. As in Redis, a client that has left meanwhile
// gets nothing done: it may have sent the command again.
func (c *conn) attempt(r *store.Request, how access) (store.Result, error) {
	began := time.Now()
	c.complete(r, began)
	for c.server.waitForPause(how == writes && c.server.pausesWrites(r)) {
		if c.hasLeft() && !c.server.draining.Load() { // drain looks the same
			return store.Result{}, net.ErrClosed
		}
		began = time.Now()
		c.complete(r, began)
	}
	if c.cache != nil {
		c.server.tracker.prepare(c.cache, r)
	}
	defer c.timeRequest(began, r.Commands)
	return c.server.runWatched(how, func() (store.Result, error) {
		switch {
		case how != writes:
			return c.query(r, how)
		case c.muted():
			return c.server.writeIn(&c.longRequest, r)
		}
		return c.runCounting(*r)
	})
}

// hasLeft reports whether the client has closed its side of the connection, or was closed.
func (c *conn) hasLeft() bool {
	left := true
	eventloop.Control(c.socket(), func(fd int) {
		n, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0)
		left = n > 0
	})
	return left
}

// write runs a request through the log. The error is errDown if it was not applied, or
// replica.ErrUnknown.
func (s *Server) write(r *store.Request) (store.Result, error) { return s.writeIn(new(claim), r) }

// writeIn is write for a caller that has a claim, with which a long request waits for its turn.
func (s *Server) writeIn(long *claim, r *store.Request) (store.Result, error) {
	ctx := s.quorum.state.Load()
	if s.clock.debt.isOwed() {
		if err := s.awaitCatchUp(ctx); err != nil {
			return store.Result{}, errDown{err}
		}
		if r.Wall != 0 {
			r.Wall = s.wallTime(time.Now())
		}
	}
	size := requestSize(r)
	if size > defaultBuffer {
		defer s.buffers.log.release(long)
		if !s.buffers.log.take(ctx, long, size) {
			return store.Result{}, errDown{cmp.Or(context.Cause(ctx), errClosing)}
		}
	}
	if size > maxPooled {
		// The encoding and the joined parts take this much. A shortage may close this very client,
		// and then no replica has to hold its request.
		new(garbage.Pacer).Allocate(2 * size)
		if long.isStopped() {
			return store.Result{}, errDown{errClosing}
		}
	}
	if ctx.Err() != nil {
		return store.Result{}, errDown{context.Cause(ctx)}
	}
	encoded := encodings.Get().(*[]byte)
	*encoded = (*encoded)[:0]
	if size > maxPooled { // a buffer that grows would exist twice
		*encoded = make([]byte, 0, size+size/32)
	}
	*encoded = r.Append(*encoded)
	result, err := s.replica.Submit(ctx, *encoded)
	if cap(*encoded) <= maxPooled {
		encodings.Put(encoded)
	}
	if err := s.clientError(ctx, err); err != nil {
		return store.Result{}, err
	}
	return store.ResultOf(result), nil
}

// requestSize returns about how many bytes a request has in the log.
func requestSize(r *store.Request) (bytes int) {
	for _, args := range r.Commands {
		for _, arg := range args {
			bytes += len(arg) + 1
		}
	}
	return bytes
}

// query runs a read-only request, through the log only if it must. Its errors are those of write.
//
// Only a read itself shows how much memory it takes. So while the replies of others fill their
// share, it runs within its claim. If that is too small, it runs again in its turn.
func (c *conn) query(r *store.Request, how access) (store.Result, error) {
	s, long := c.server, &c.longReply
	var result []byte
	var isCurrent bool
	var needs int // bytes
	replies := &s.buffers.replies
	run := func() {
		if replies.isFull.Load() {
			result, isCurrent, needs = s.Store.ReadWithin(r, needs+maxBurst)
		} else {
			result, isCurrent = s.Store.Read(r)
			needs = 0
		}
		if len(result) > maxBurst {
			replies.force(long, cap(result))
		}
	}
	for {
		if how == staleReads && s.mayReadStale() {
			s.replica.Peek(run)
			isCurrent = true
		} else if err := c.read(run); err != nil {
			return store.Result{}, err
		}
		switch {
		case !isCurrent:
			replies.release(long)
			return s.writeIn(&c.longRequest, r)
		case needs == 0:
			return store.ResultOf(result), nil
		}
		needs += needs / 2 // it may have stopped at the first of many elements
		if !replies.take(s.ended, long, needs) {
			return store.Result{}, errDown{errClosing}
		}
	}
}

// read is Server.read for a client's burst. A large client that is evicted stops waiting, and lets
// go of its burst: the log entry that its read waits for may need that memory.
func (c *conn) read(fn func()) error {
	if c.in.size() <= smallClient {
		return c.server.read(fn)
	}
	ctx, cancel := context.WithCancel(c.server.quorum.state.Load())
	defer cancel()
	defer context.AfterFunc(c.unevicted, cancel)()
	defer func() { fn = nil }() // the replica keeps a canceled read until its turn
	return c.server.readUntil(ctx, func() { fn() })
}

// read runs fn as a linearizable read.
func (s *Server) read(fn func()) error { return s.readUntil(s.quorum.state.Load(), fn) }

// readUntil is read with a context that ends no later than the quorum's.
func (s *Server) readUntil(ctx context.Context, fn func()) error {
	if ctx.Err() != nil {
		return errDown{context.Cause(ctx)}
	}
	return s.clientError(ctx, s.replica.Read(ctx, fn))
}

// clientError translates the replica's error for the client, and counts successes.
func (s *Server) clientError(ctx context.Context, err error) error {
	switch {
	case err == nil:
		s.quorum.answered.Add(1)
	case errors.Is(err, replica.ErrNotApplied):
		if why := context.Cause(ctx); why != nil {
			err = why
		}
		return errDown{err}
	}
	return err
}
