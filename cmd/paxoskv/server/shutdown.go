package server

import (
	"context"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/cmd/paxoskv/store"
)

// shutdownPoll is the time between two looks at a step of a shutdown.
const shutdownPoll = time.Millisecond

// shutDown ends Serve without an outage. The replica hands over its roles while it still serves,
// and then answers the commands that it has begun. Each step gives up after the timeout of a probe.
func (s *Server) shutDown() {
	defer s.Close()
	s.stopping.Store(true)
	select {
	case <-s.serving:
	case <-s.ended.Done():
		return
	}
	bound := s.quorum.atLeast(time.Duration(s.quorum.timeout.Load()))
	for _, step := range []func(context.Context){s.replica.StepDown, s.handOverPrimary, s.drain} {
		ctx, cancel := context.WithTimeout(s.ended, bound)
		step(ctx)
		cancel()
	}
}

// handOverPrimary has all replicas name another one as the master, if they name this one.
func (s *Server) handOverPrimary(ctx context.Context) {
	successor := func() (peer, bool) {
		all := s.peers.known()
		isUp := func(p peer) bool { return p.health == up || p.health == isPrimary } // a moment ago
		i := slices.IndexFunc(all, isUp)
		if i < 0 {
			return peer{}, false
		}
		return all[i], true
	}
	agreed, _ := s.primary.get()
	to, found := successor()
	if agreed.Epoch == 0 || agreed.Node != s.Node || !found {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		// After an error the others replace this master as they do a dead one.
		_, _ = s.run(store.HandOver(agreed.Epoch, to.node, to.address), writes)
	}()
	for ; found && ctx.Err() == nil; time.Sleep(shutdownPoll) {
		_, found = successor() // the others may be stopping too
	}
}

// drain ends each connection once it has the replies to the commands that were read.
func (s *Server) drain(ctx context.Context) {
	for _, port := range []*Server{s, s.sentinel} {
		port.draining.Store(true)
		for _, c := range port.clients.list() {
			c.closeRead()
		}
	}
	for s.clients.count()+s.sentinel.clients.count() > 0 && ctx.Err() == nil && s.mayAnswer() {
		time.Sleep(shutdownPoll)
	}
}

// mayAnswer reports whether a command in flight can still get its reply.
func (s *Server) mayAnswer() bool { return s.stalled() == nil && s.quorum.lost() == nil }

// closeRead wakes whoever waits for the client's next command. Replies can still be written.
func (c *conn) closeRead() {
	shut := func(fd int) { _ = unix.Shutdown(fd, unix.SHUT_RD) } // it fails if the client has gone
	if c.plain != nil {
		c.plain.mu.Lock()
		defer c.plain.mu.Unlock()
		c.plain.control(shut)
	} else if socket, ok := c.socket().(syscall.Conn); ok {
		withDescriptor(socket, shut)
	}
}
