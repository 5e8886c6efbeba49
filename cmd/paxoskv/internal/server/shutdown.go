package server

import (
	"context"
	"time"

	"golang.org/x/sys/unix"
)

// shutdownPoll is the polling interval while connections drain.
const shutdownPoll = time.Millisecond

// shutDown stops Serve gracefully. The replica hands over its roles while it still serves, then
// finishes the commands in flight. Each step is bounded by the probe timeout.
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
	for _, c := range s.allClients() {
		c.shutdown(unix.SHUT_RD) // wakes its reader; replies can still be written
	}
	for len(s.allClients()) > 0 && ctx.Err() == nil && s.mayAnswer() {
		time.Sleep(shutdownPoll)
	}
}

// mayAnswer reports whether a command in flight can still get its reply.
func (s *Server) mayAnswer() bool { return s.stalled() == nil && s.quorum.lost() == nil }

// setStalled is replica.Config.Stalled.
func (s *Server) setStalled(why error) { s.stall.Store(&why) }

// stalled returns an error while a command has been applying for over a second.
func (s *Server) stalled() error {
	if why := s.stall.Load(); why != nil {
		return *why
	}
	return nil
}

// supervise returns the result of serve. After ctx ends, it abandons serve if the replica is still
// opening or the store is stalled, since goroutines that wait for the store might never exit.
func (s *Server) supervise(ctx context.Context, serve func() error) error {
	ended := make(chan error, 1)
	go func() { ended <- serve() }()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
	}
	for {
		select {
		case err := <-ended:
			return err
		case <-time.After(peekTimeout):
		}
		if why := s.stalled(); why != nil {
			return why
		}
		select {
		case <-s.serving:
		default:
			return nil
		}
	}
}
