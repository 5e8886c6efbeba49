package server

import (
	"cmp"
	"math"
	"slices"
	"time"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/paxos/cluster"
)

// The servers tell the store what the clocks of a majority show: see store.ClockReading. Each does
// so before it serves again, so that the store skips the time of an outage. While they serve, they
// keep the store's bound current, so that a clock that was set or has drifted looks like no outage.

const (
	// catchUpTimeout is how long a server waits for a majority's clocks if keys may have expired.
	// The other replicas may vote while they still load their data.
	catchUpTimeout = 30 * time.Second
	askAgainAfter  = 250 * time.Millisecond // at first, and then with backoff
	boundSlack     = 100 * time.Millisecond // a bound that is off by less is not renewed
)

// clockView is the store's clock, and a reading of the machines' clocks.
type clockView struct {
	store.ClockReading               // zero without a majority
	bound              time.Duration // the Unix time of Store.Clock
	own                time.Duration // this machine's clock
	level              uint32
	hasTTLs            bool
	agreed             bool // no further clock could change the reading much
}

// countStores notes whether a cluster file has acceptors without a store. They report no clocks.
func (c *wallClock) countStores(f *cluster.File) {
	stores := 0
	for _, n := range f.Learners() {
		if n.Roles.Has(cluster.Client) {
			stores++
		}
	}
	if stores < len(f.FirstAcceptors()) {
		c.storeMajority = stores/2 + 1
	}
}

// viewClocks uses the answers that have arrived since a time of Server.steadyTime.
func (s *Server) viewClocks(since time.Duration) (v clockView) {
	var logTime time.Duration
	s.replica.Peek(func() {
		logTime, v.bound = s.Store.Clock()
		v.level = s.Store.AppliedLevel()
		for database := range store.Databases {
			_, expiring := s.Store.Keys(database)
			v.hasTTLs = v.hasTTLs || expiring > 0
		}
	})
	s.others.mu.Lock()
	defer s.others.mu.Unlock()
	now := time.Now()
	steady := s.steadyTime(now)
	v.own = s.machineTime(now)
	leads := []clockLead{{min: v.own - steady, max: v.own - steady}}
	for _, l := range s.clock.peers {
		if l.measured >= since {
			leads = append(leads, l)
		}
	}
	quorum := cmp.Or(s.replica.Quorum(), s.Quorum)
	if lead, ok := majorityLead(leads, cmp.Or(s.clock.storeMajority, quorum)); ok {
		v.LogTime = logTime
		v.Earliest, v.Latest = steady+lead.min, steady+lead.max
		v.agreed = lead.max-lead.min <= clockTolerance
		hasMoved := v.bound-logTime != s.clock.leadBefore
		if hasMoved && v.Latest < v.bound-clockTolerance { // the clocks may have been set since
			v.Latest = v.bound
		}
	}
	return v
}

// noteBound runs under the store's lock when one of this server's queries is applied. The answers
// are newer than the bound of that moment, but may be older than a later one.
func (s *Server) noteBound(query uint64) {
	s.others.mu.Lock()
	defer s.others.mu.Unlock()
	if query == s.clock.asked {
		logTime, bound := s.Store.Clock()
		s.clock.leadBefore = bound - logTime
	}
}

// majorityLead returns the highest lead that a majority of the clocks has surely reached, and the
// lowest that a majority has surely not passed. A minority can move neither beyond a right clock.
func majorityLead(leads []clockLead, majority int) (lead clockLead, ok bool) {
	majority = max(majority, len(leads)/2+1)
	if len(leads) < majority {
		return clockLead{}, false
	}
	var mins, maxes []time.Duration
	for _, l := range leads {
		mins, maxes = append(mins, l.min), append(maxes, l.max)
	}
	slices.Sort(mins)
	slices.Sort(maxes)
	return clockLead{min: mins[len(mins)-majority], max: maxes[majority-1]}, true
}

// mayHaveMissedExpiry reports whether keys may have expired unnoticed, by this machine's clock.
func (v *clockView) mayHaveMissedExpiry() bool {
	return v.hasTTLs && v.own > v.bound+clockTolerance
}

// catchUp lets the store skip the time of an outage, and reports whether the server may serve. It
// runs once a probe has found the quorum again. since is when the first probe passed.
func (s *Server) catchUp(since time.Time) bool {
	v := s.viewClocks(math.MaxInt64)
	if v.bound == 0 {
		return true
	}
	s.clock.catchingUp.Store(true)
	defer s.clock.catchingUp.Store(false)
	isLate := func() bool { return time.Since(since) > s.quorum.atLeast(catchUpTimeout) }
	began := s.steadyTime(time.Now())
	for pause := askAgainAfter; ; pause = min(2*pause, 4*answerTimeout) {
		var asked bool
		v, asked = s.askClocks(began, s.quorum.atLeast(pause))
		if !asked { // a store that cannot write also ends no key, but it may serve reads
			return !v.hasTTLs || s.disks.stopped.Load() || isLate()
		}
		hasWaited := s.steadyTime(time.Now())-began > s.quorum.atLeast(answerTimeout)
		mayGoOn := v.Latest != 0 || !v.mayHaveMissedExpiry()
		if v.agreed || (hasWaited && mayGoOn) || isLate() {
			break
		}
	}
	if v.Latest == 0 && v.mayHaveMissedExpiry() && s.Warn != nil {
		s.Warn("most replicas have not reported their clocks, so keys expire later by as long as "+
			"the cluster was down: about %v", (v.own - v.bound).Round(time.Second))
	}
	return s.broadcast(v.Request().Commands...) || isLate()
}

// askClocks sends a livenessQuery, and waits until a majority agrees or the timeout has passed. It
// reports whether the query was applied.
func (s *Server) askClocks(since, timeout time.Duration) (v clockView, asked bool) {
	q, note := s.newQuery([]byte(livenessQuery))
	defer s.others.forget(q)
	asked = s.broadcast(note)
	over := time.After(timeout)
	for {
		v = s.viewClocks(since)
		if v.agreed || !asked {
			return v, asked
		}
		select {
		case <-q.changed:
		case <-over:
			return v, true
		case <-s.ended.Done():
			return v, false
		}
	}
}

// renewBound corrects the store's bound whenever peers report their clocks, until the server ends.
func (s *Server) renewBound() {
	for {
		select {
		case <-s.clock.heard:
		case <-s.ended.Done():
			return
		}
		s.others.mu.Lock()
		asked := time.Duration(s.clock.asked)
		s.others.mu.Unlock()
		quorum, v := s.quorum.state.Load(), s.viewClocks(asked)
		if v.level < feature.CatchUp || v.Latest == 0 {
			continue
		}
		delay := s.steadyTime(time.Now()) - asked // Latest may be too high by that much
		isWrong := v.Latest < v.bound-boundSlack || v.Latest-delay > v.bound+boundSlack
		if isWrong && quorum.Err() == nil {
			v.Earliest = 0
			_, _ = s.replica.Submit(quorum, v.Request().Append(nil)) // else catchUp follows
		}
	}
}
