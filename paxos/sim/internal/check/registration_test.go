package check

import (
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

func TestRegistration(t *testing.T) {
	ok := paxos.Message{Kind: wire.KindOK, From: 1, FromIncarnation: 100}
	hi := paxos.Message{Kind: wire.KindHi, To: 1}
	for _, x := range []struct {
		what   string
		play   func(s *script)
		broken bool
	}{
		{"without an answer", func(s *script) {
			for range 100 {
				s.step(6, nil, hi)
			}
		}, false},
		{"in spite of the answer", func(s *script) {
			s.step(6, []paxos.Message{ok})
			for s.now = range int64(100) {
				s.step(6, nil, hi)
			}
		}, true},
		{"once an eighth of the lease", func(s *script) {
			s.step(6, []paxos.Message{ok})
			for range 100 {
				s.now += 125
				s.step(6, nil, hi)
			}
		}, false},
		{"after a restart", func(s *script) {
			s.step(6, []paxos.Message{ok})
			s.restart(6)
			for range 100 {
				s.step(6, nil, hi)
			}
		}, false},
		{"updates", func(s *script) {
			s.step(6, []paxos.Message{ok})
			update := hi
			update.Flags = wire.FlagUpdate
			for range 100 {
				s.step(6, nil, update)
			}
		}, false},
	} {
		s := newScript()
		x.play(s)
		if v := s.Violation(); (v != nil) != x.broken || v != nil && v.Rule != "registration" {
			t.Errorf("%s: violation: %v", x.what, v)
		}
	}
}
