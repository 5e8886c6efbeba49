package check

import (
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// clockScript tells a clock checker of values 1, 2 and so on.
type clockScript struct {
	*clock
	now int64
}

const ms = int64(wire.Tick)

func (s *clockScript) submits(at int64, value uint64) {
	s.now = at * ms
	s.onSubmitted(&Submitted{Client: 9, Sequence: value})
}

// delivers makes learner 6 deliver a value when the log's clock shows time.
func (s *clockScript) delivers(at int64, value uint64, time int64) {
	s.now = at * ms
	s.onDelivered(&Actor{Node: 6}, &paxos.Delivery{Position: value - 1, Client: 9, Sequence: value,
		Time: time * ms})
}

func TestClockRules(t *testing.T) {
	leads := &paxos.Event{Kind: paxos.EventLeading}
	for _, a := range []struct {
		what, rule string
		play       func(s *clockScript)
	}{
		{"a leader's clock is late", "", func(s *clockScript) {
			s.submits(10, 1)
			s.delivers(11, 1, 3)
			s.submits(500, 2)
			s.delivers(501, 2, 493)
			s.submits(600, 3)
			s.onEvent(nil, leads)
			s.delivers(601, 3, 493)
			s.onEnd(nil)
		}},
		{"two times", "same time", func(s *clockScript) {
			s.delivers(11, 1, 3)
			s.delivers(12, 1, 4)
		}},
		{"an earlier time", "time back", func(s *clockScript) {
			s.delivers(11, 1, 3)
			s.delivers(12, 2, 2)
		}},
		{"a time too late", "time ahead", func(s *clockScript) {
			s.submits(10, 1)
			s.delivers(11, 1, 3)
			s.delivers(20, 2, 15)
		}},
		{"a leader's clock catches up", "", func(s *clockScript) {
			s.onEvent(nil, leads)
			s.delivers(10, 1, 90)
			s.delivers(100, 2, 90)
			s.delivers(200, 3, 190)
			s.onEnd(nil)
		}},
		{"a value is delivered late", "", func(s *clockScript) {
			s.onEvent(nil, leads)
			s.submits(9, 1)
			s.delivers(10, 1, 3)
			s.submits(12, 2)
			s.delivers(500, 2, 5)
			s.onEnd(nil)
		}},
		{"a clock that never runs", "time stands", func(s *clockScript) {
			s.onEvent(nil, leads)
			s.delivers(10, 1, 3)
			s.delivers(2000, 2, 3)
			s.onEnd(nil)
		}},
		{"a clock that stands", "time stands", func(s *clockScript) {
			s.onEvent(nil, leads)
			s.delivers(10, 1, 3)
			s.delivers(500, 2, 5)
			s.onEnd(nil)
		}},
	} {
		suite, s := &Suite{}, &clockScript{}
		s.clock = newClock(suite, Cluster{Now: func() int64 { return s.now }})
		a.play(s)
		got := ""
		if v := suite.Violation(); v != nil {
			got = v.Rule
		}
		if got != a.rule {
			t.Errorf("%s: violation %v, want rule %q", a.what, suite.Violation(), a.rule)
		}
	}
}
