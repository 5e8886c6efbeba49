package server

import (
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/internal/wait"
	"wirepaxos/paxos/replica"
)

// A request carries its server's Unix time, which gets into expiry times, stream ids and exports.
// So a server whose clock a majority contradicts uses that majority's time. The peers send their
// clocks in their answers to a livenessQuery.

const (
	clockTolerance = store.ClockTolerance // a clock that is off by less is not corrected
	clockInterval  = time.Hour            // between two comparisons of a clock that was right
)

// wallClock compares this machine's clock with those of the peers. It describes a clock by its lead
// over Server.steadyTime, so a step of the local clock is corrected at once.
type wallClock struct {
	majority atomic.Pointer[clockLead] // nil: fewer than two peers have sent their clocks
	skew     atomic.Int64              // tests add it to this machine's clock

	debt        debt
	unpaid      atomic.Pointer[string] // why the debt has lasted, or nil
	suspensions suspensions
	heard       chan struct{}               // there is news for renewBound
	voters      func() []replica.VoterClock // Replica.VoterClocks, except in tests

	// These are guarded by others.mu.
	asked      uint64        // the number of the latest livenessQuery
	leadBefore time.Duration // of the store's bound over the log's clock, when that was applied
	peers      map[uint16]clockLead
}

// clockLead bounds the lead of a clock. The bounds are a round trip apart.
type clockLead struct {
	min, max time.Duration
	measured time.Duration // by Server.steadyTime
}

func (s *Server) initClock() {
	c := &s.clock
	c.peers = map[uint16]clockLead{}
	c.heard = make(chan struct{}, 1)
	c.debt.wake = make(chan struct{}, 1)
	c.voters = func() []replica.VoterClock { return s.replica.VoterClocks() }
	c.suspensions.seen.Store(int64(suspendedFor()))
}

// clockBound is Store.ClockBound. During a debt the store's clock may skip any time.
func (s *Server) clockBound() (bound, excess time.Duration, ok bool) {
	if s.clock.debt.isOwed() {
		return 0, 0, false
	}
	return s.replica.ClockBound()
}

// checkSuspension incurs a debt if the machine has been suspended. Call it before a time is used.
func (s *Server) checkSuspension(now time.Time) {
	s.clock.suspensions.check(s.machineTime(now)-s.steadyTime(now), &s.clock.debt)
}

// steadyTime returns the Unix time of the server's start plus the monotonic time since then.
func (s *Server) steadyTime(now time.Time) time.Duration {
	return time.Duration(s.started.UnixNano()) + now.Sub(s.started)
}

// machineTime returns the Unix time by this machine's clock.
func (s *Server) machineTime(now time.Time) time.Duration {
	return time.Duration(now.UnixNano() + s.clock.skew.Load())
}

// wallTime returns the Unix time that clients see.
func (s *Server) wallTime(now time.Time) time.Duration {
	own, steady, lead := s.machineTime(now), s.steadyTime(now), s.clock.majority.Load()
	s.clock.suspensions.check(own-steady, &s.clock.debt)
	switch {
	case lead == nil:
	case own < steady+lead.min-clockTolerance:
		return steady + lead.min
	case own > steady+lead.max+clockTolerance:
		return steady + lead.max
	}
	return own
}

// hear records that a peer's clock showed a time between the latest query and now.
func (c *wallClock) hear(node uint16, showed, now time.Duration) {
	c.peers[node] = clockLead{showed - now, showed - time.Duration(c.asked), now}
	maps.DeleteFunc(c.peers,
		func(_ uint16, l clockLead) bool { return now-l.measured > 2*clockInterval })
	// The local clock is the one in doubt, so it only counts towards the size of a majority.
	majority := (len(c.peers)+1)/2 + 1
	if lead, ok := majorityLead(slices.Collect(maps.Values(c.peers)), majority); ok {
		c.majority.Store(&lead)
	} else {
		c.majority.Store(nil)
	}
	wait.Wake(c.heard)
}

// watchClock reports a wrong clock, until the server ends. It has the clocks compared again after a
// step of the local one, since all may have been set, and with backoff while that one is in doubt.
func (s *Server) watchClock() {
	var lastLead time.Duration
	asked, pause, warned := time.Now(), time.Second, false
	for ; s.ended.Err() == nil; s.sleep(time.Second) {
		now := time.Now()
		own := s.machineTime(now)
		lead, off := own-s.steadyTime(now), own-s.wallTime(now)
		switch {
		case (lead - lastLead).Abs() > clockTolerance:
			pause = 0
		case off != 0:
			pause = min(pause, helloInterval)
			if !warned && s.Warn != nil {
				s.Warn("this machine's clock differs by %v from those of most replicas, so the "+
					"store uses theirs: set the clock", off.Round(time.Second))
			}
			warned = true
		case s.clock.majority.Load() != nil || s.quorumSize() == 1:
			pause, warned = clockInterval, false
		}
		if now.Sub(asked) >= pause && s.quorum.lost() == nil {
			asked, lastLead, pause = now, lead, min(2*pause+time.Second, clockInterval)
			wait.Wake(s.others.reannounce)
		}
	}
}
