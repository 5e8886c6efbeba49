package server

import (
	"context"
	"time"

	"golang.org/x/sys/unix"
)

// shutdownPoll is the time between two looks at a step of a shutdown.
const shutdownPoll = time.Millisecond

// shutDown ends Serve without an outage. The replica hands over its roles while it still serves,
// and then answers the commands that it has begun. Each step gives up after the timeout of a probe.
func (s *Server) shutDown() {
	defer s.Close()
	s.sentinel.Stopping.Store(true)
	select {
	case <-s.serving:
	case <-s.ended.Done():
		return
	}
	bound := s.quorum.atLeast(time.Duration(s.quorum.timeout.Load()))
	for _, step := range []func(context.Context){s.replica.StepDown, s.sentinel.HandOver, s.drain} {
		ctx, cancel := context.WithTimeout(s.ended, bound)
		step(ctx)
		cancel()
	}
}

// drain ends each connection once it has the replies to the commands that were read.
func (s *Server) drain(ctx context.Context) {
	s.draining.Store(true)
	all := func() []*conn { return append(s.clients.list(), s.sentinelPort.clients.list()...) }
	for _, c := range all() {
		c.shutdown(unix.SHUT_RD) // wakes its reader; replies can still be written
	}
	for len(all()) > 0 && ctx.Err() == nil && s.mayAnswer() {
		time.Sleep(shutdownPoll)
	}
}

// mayAnswer reports whether a command in flight can still get its reply.
func (s *Server) mayAnswer() bool { return s.stalled() == nil && s.quorum.lost() == nil }
