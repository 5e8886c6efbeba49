package server

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"wirepaxos/cmd/paxoskv/store"
)

// When disks are full, the log takes nothing more, while reads may go on. To the protocol that is a
// full window. So a replica whose requests wait looks for a full disk, its own or another
// replica's, and tells clients.
type disks struct {
	turn    atomic.Uint32
	waiting [2]atomic.Int64 // requests of clients, by the turn in which they began

	full    atomic.Pointer[string] // which disk is; nil: none, or nothing waits
	stopped atomic.Bool            // the log takes nothing, and a disk is full
}

// begin counts a request that waits, until end is called with the result.
func (d *disks) begin() (turn uint32) {
	turn = d.turn.Load() % 2
	d.waiting[turn].Add(1)
	return turn
}

func (d *disks) end(turn uint32) { d.waiting[turn].Add(-1) }

// diskPause is the length of a turn, and how long the log may take for an empty request.
const diskPause = time.Second

// diskCommands has the question of other replicas. They have no password, so it tells no path.
var diskCommands = []command{
	row("sentinel|disk", 2, beforeAuth, func(c *conn, _ [][]byte) error {
		c.out.Bool(c.replica.FullDisk() != "")
		return nil
	}),
}

// freeSpace is what every text about a full disk advises.
const freeSpace = "free some space on that disk"

// fullDisk is a cause that says which disk is full.
type fullDisk string

func (d fullDisk) Error() string { return string(d) }

// errFullDisk has the code by which Redis refuses writes while it cannot write its log.
type errFullDisk struct{ disk string }

func (e errFullDisk) Error() string { return "MISCONF no write is taken: " + e.disk }

// runWatched calls run, which runs a request of a client. An error says so if a disk is full.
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

// watchDisks looks for a full disk whenever requests wait for long, until the server ends.
func (s *Server) watchDisks() {
	d := &s.disks
	var taken chan struct{} // closed once the log has taken an empty request
	for ; s.ended.Err() == nil; s.sleep(diskPause) {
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
		case <-time.After(diskPause):
			if s.peek(func() {}) { // else the store works on a long request
				d.stopped.Store(true)
				if slow {
					s.endWaits(fullDisk(full))
				}
			}
		case <-s.ended.Done():
		}
	}
}

// tryLog submits an empty request. The result is closed when that has ended.
func (s *Server) tryLog() chan struct{} {
	taken := make(chan struct{})
	s.running.Go(func() {
		_, _ = s.replica.Submit(s.ended, (&store.Request{Protocol: 2}).Append(nil))
		close(taken)
	})
	return taken
}

// endWaits ends the requests that are under way, as a lost quorum would.
func (s *Server) endWaits(why error) {
	ctx, end := context.WithCancelCause(context.Background())
	before := s.quorum.state.Load()
	if before.Err() == nil && s.quorum.state.CompareAndSwap(before, &reach{ctx, end}) {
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
