package server

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"wirepaxos/cmd/paxoskv/internal/store"
)

// disks detects full disks. These stop writes but not reads, and the protocol sees only
// backpressure. So a replica with stalled requests checks its own disk and those of its peers, and
// reports the cause to clients.
type disks struct {
	turn    atomic.Uint32
	waiting [2]atomic.Int64 // requests in flight, by the parity of their starting interval

	full    atomic.Pointer[string] // describes the full disk; nil if none, or no request is stalled
	stopped atomic.Bool            // a disk is full and the log accepts no entries
}

// begin counts a request as in flight. Pass the result to end.
func (d *disks) begin() (turn uint32) {
	turn = d.turn.Load() % 2
	d.waiting[turn].Add(1)
	return turn
}

func (d *disks) end(turn uint32) { d.waiting[turn].Add(-1) }

// diskInterval is the time between checks, and the timeout for committing an empty request.
const diskInterval = time.Second

// diskCommands answers the peers' full-disk query. It is unauthenticated, so it reveals no path.
var diskCommands = []command{
	row("sentinel|disk", 2, beforeAuth, func(c *conn, _ [][]byte) error {
		c.out.Bool(c.server.replica.FullDisk() != "")
		return nil
	}),
}

// freeSpace is the advice in every full-disk message.
const freeSpace = "free some space on that disk"

// fullDisk is an error that names the full disk.
type fullDisk string

func (d fullDisk) Error() string { return string(d) }

// errFullDisk uses the error code with which Redis rejects writes when it cannot write its log.
type errFullDisk struct{ disk string }

func (e errFullDisk) Error() string { return "MISCONF no write is taken: " + e.disk }

// runWatched calls run for a client request. If a disk is full, the error says so.
func (s *Server) runWatched(how access, run func() (store.Result, error)) (store.Result, error) {
	d := &s.disks
	if full := d.full.Load(); how == writes && full != nil && d.stopped.Load() &&
		s.quorum.lost() == nil {
		return store.Result{}, errFullDisk{*full}
	}
	turn := d.begin()
	result, err := run()
	d.end(turn)
	if down, is := err.(errDown); is && down.why != errLoading {
		if full := d.full.Load(); full != nil && !errors.As(down.why, new(fullDisk)) {
			err = errDown{fmt.Errorf("%w; %s", down.why, *full)}
		}
	}
	return result, err
}

// watchDisks checks for a full disk whenever requests stall, until the server stops.
func (s *Server) watchDisks() {
	d := &s.disks
	var taken chan struct{} // closed once the empty request completes
	for ; s.ended.Err() == nil; s.sleep(diskInterval) {
		slow, full := d.waiting[d.turn.Add(1)%2].Load() > 0, ""
		if slow || d.stopped.Load() || s.quorum.lost() != nil {
			full = s.findFullDisk()
		}
		if full == "" {
			d.full.Store(nil)
			d.stopped.Store(false)
			continue
		}
		d.full.Store(&full)
		if taken == nil {
			taken = s.tryLog()
		}
		select {
		case <-taken:
			taken = nil
			d.stopped.Store(false)
		case <-time.After(diskInterval):
			if s.peek(func() {}) { // otherwise the store is just busy with a long request
				d.stopped.Store(true)
				if slow {
					s.endWaits(fullDisk(full))
				}
			}
		case <-s.ended.Done():
		}
	}
}

// tryLog submits an empty request, and closes the returned channel when it completes.
func (s *Server) tryLog() chan struct{} {
	taken := make(chan struct{})
	s.running.Go(func() {
		_, _ = s.replica.Submit(s.ended, (&store.Request{Protocol: 2}).Append(nil))
		close(taken)
	})
	return taken
}

// endWaits fails the requests in flight, as losing the quorum would.
func (s *Server) endWaits(why error) {
	ctx, end := context.WithCancelCause(context.Background())
	before := s.quorum.state.Load()
	if before.Err() == nil && s.quorum.state.CompareAndSwap(before, &quorumContext{ctx, end}) {
		before.end(why)
	} else {
		end(nil)
	}
}

// findFullDisk says which replica's disk is full, or returns "".
func (s *Server) findFullDisk() string {
	if own := s.replica.FullDisk(); own != "" {
		return fmt.Sprintf("the disk of replica %d is full: %s", s.Node, own)
	}
	if node := s.sentinel.FullDisk(); node != 0 {
		return fmt.Sprintf("the disk of replica %d is full: %s", node, freeSpace)
	}
	return ""
}
