package server

import (
	"cmp"
	"context"
	"math"
	"slices"
	"time"

	"wirepaxos/cmd/paxoskv/internal/feature"
	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/paxos/replica"
)

// The servers tell the store what the clocks of a majority show: see store.ClockReading. Each does
// so to pay a debt, so that the store skips the time of an outage. Otherwise they keep the store's
// bound current, so that a clock that was set or has drifted looks like no outage.
//
// The answers to a livenessQuery bound a clock on both sides, but only a store that has caught up
// gives one. The health reports of all voters have their clocks too, and stand in for the others.

const (
	askAgainAfter = 250 * time.Millisecond // at first, and then with backoff
	boundSlack    = 100 * time.Millisecond // a bound that is off by less is not renewed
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

// viewClocks uses the answers that have arrived since a time of Server.steadyTime.
func (s *Server) viewClocks(since time.Duration) clockView { return s.view(since, nil) }

// viewVoters also uses the health reports since that time, of the voters that have not answered.
func (s *Server) viewVoters(since time.Duration) clockView {
	return s.view(since, s.clock.voters())
}

func (s *Server) view(since time.Duration, voters []replica.VoterClock) (v clockView) {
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
	answered := len(leads)
	for _, c := range voters {
		if arrived := steady - c.Age; arrived >= since && s.clock.peers[c.Node].measured < since {
			leads = append(leads, clockLead{min: c.Showed - arrived, max: c.Showed - arrived})
		}
	}
	if lead, ok := majorityLead(leads, cmp.Or(s.replica.Quorum(), s.Quorum)); ok {
		v.LogTime = logTime
		v.Earliest, v.Latest = steady+lead.min, steady+lead.max
		v.agreed = lead.max-lead.min <= clockTolerance
		hasMoved := v.bound-logTime != s.clock.leadBefore
		if hasMoved && v.Latest < v.bound-clockTolerance { // the clocks may have been set since
			v.Latest = v.bound
		}
		if len(leads) > answered { // a report may have been delayed, so it lowers no bound
			v.Latest = max(v.Latest, v.bound)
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

// payDebts catches up whenever there is a debt and a quorum, until the server ends.
func (s *Server) payDebts() {
	d := &s.clock.debt
	for {
		select {
		case <-d.wake:
		case <-s.ended.Done():
			return
		}
		for o := d.owed.Load(); o != nil && s.ended.Err() == nil; o = d.owed.Load() {
			quorum := s.quorum.state.Load()
			if quorum.Err() != nil {
				break
			}
			ctx, cancel := context.WithCancel(quorum)
			stop := context.AfterFunc(s.ended, cancel)
			if s.catchUp(ctx) {
				s.clock.unpaid.Store(nil)
				d.settle(o)
			} else {
				s.sleep(askAgainAfter)
			}
			stop()
			cancel()
		}
	}
}

// catchUp lets the store skip the time of an outage, and reports whether that is in the log. If
// keys may have expired, it waits for the clocks of a majority for as long as it takes.
func (s *Server) catchUp(ctx context.Context) bool {
	v := s.viewClocks(math.MaxInt64)
	if v.bound == 0 {
		return true
	}
	began := s.steadyTime(time.Now())
	for pause := askAgainAfter; ; pause = min(2*pause, 4*answerTimeout) {
		if !s.askClocks(ctx, began, s.quorum.atLeast(pause)) {
			return false
		}
		v = s.viewClocks(began)
		hasWaited := s.steadyTime(time.Now())-began > s.quorum.atLeast(answerTimeout)
		if v.agreed {
			break
		}
		if !hasWaited {
			continue
		}
		v = s.viewVoters(began)
		if v.Latest != 0 || !v.mayHaveMissedExpiry() {
			break
		}
		s.warnOfDebt()
	}
	_, err := s.replica.Submit(ctx, v.Request().Append(nil))
	return err == nil
}

// warnOfDebt says once why clients wait.
func (s *Server) warnOfDebt() {
	why := "keys may have expired while the cluster was down, and most voters have not reported " +
		"their clocks: writes, and reads of keys with a TTL, wait until they do. Start the other " +
		"replicas, or upgrade the acceptors"
	if s.clock.unpaid.Swap(&why) == nil && s.Warn != nil {
		s.Warn("%s", why)
	}
}

// askClocks sends a livenessQuery, and waits until a majority agrees or the timeout has passed. It
// reports whether the query was applied.
func (s *Server) askClocks(ctx context.Context, since, timeout time.Duration) bool {
	q, note := s.newQuery([]byte(livenessQuery))
	defer s.others.forget(q)
	r := store.Request{Protocol: 2, Commands: [][][]byte{note}}
	if _, err := s.replica.Submit(ctx, r.Append(nil)); err != nil {
		return false
	}
	for over := time.After(timeout); !s.viewClocks(since).agreed; {
		select {
		case <-q.changed:
		case <-over:
			return true
		case <-ctx.Done():
			return false
		}
	}
	return true
}

// renewBound corrects the store's bound whenever peers report their clocks, until the server ends.
func (s *Server) renewBound() {
	var late <-chan time.Time // the answers of a majority are overdue
	for {
		view := s.viewClocks
		select {
		case <-s.clock.heard:
			late = time.After(s.quorum.atLeast(answerTimeout))
		case <-late:
			view = s.viewVoters
		case <-s.ended.Done():
			return
		}
		s.others.mu.Lock()
		asked := time.Duration(s.clock.asked)
		s.others.mu.Unlock()
		quorum, v := s.quorum.state.Load(), view(asked)
		if v.level < feature.CatchUp || v.Latest == 0 {
			continue
		}
		late = nil
		delay := s.steadyTime(time.Now()) - asked // Latest may be too high by that much
		isWrong := v.Latest < v.bound-boundSlack || v.Latest-delay > v.bound+boundSlack
		s.checkSuspension(time.Now())
		if isWrong && quorum.Err() == nil && !s.clock.debt.isOwed() {
			v.Earliest = 0
			_, _ = s.replica.Submit(quorum, v.Request().Append(nil)) // else catchUp follows
		}
	}
}
