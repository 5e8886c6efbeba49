package check

import (
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// A vote must wait for the disk; a refusal need not.
func TestVotesWaitForTheDisk(t *testing.T) {
	vote := []paxos.Message{accepted(ballot(1, 4), 0)}
	for _, c := range []struct {
		out  paxos.Outbox
		rule string
	}{
		{paxos.Outbox{Now: vote}, "persistence"},
		{paxos.Outbox{Now: []paxos.Message{{Kind: wire.KindHeard}}}, "persistence"},
		{paxos.Outbox{Now: []paxos.Message{{Kind: wire.KindRefused}}, After: vote}, ""},
	} {
		s := newScript()
		s.step(4, nil, accept(ballot(1, 4), 0, "value"))
		s.Stepped(s.actor(1), []paxos.Message{accept(ballot(1, 4), 0, "value")}, &c.out, false)
		rule := ""
		if v := s.Violation(); v != nil {
			rule = v.Rule
		}
		if rule != c.rule {
			t.Errorf("%+v: %v, want rule %q", c.out, s.Violation(), c.rule)
		}
	}
}
