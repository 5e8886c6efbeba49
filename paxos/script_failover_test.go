package paxos

import (
	"fmt"
	"slices"
	"testing"

	"github.com/cockroachdb/datadriven"

	"wirepaxos/paxos/internal/core/wire"
)

// Most scripts are not about who leads. Unless they say "group failover", the functions here play
// the acceptors' part in that, and leave it out of the output.

// stepRole steps a role and writes its output.
func (s *script) stepRole(r stepper, out *Outbox, in []Message) {
	out.Reset()
	p, ok := r.(*Proposer)
	if ok && !s.group.failover {
		s.alone(p)
	}
	if ok && !s.group.clock {
		p.clock.Ahead, p.clock.Until = -s.now, wire.Never
	}
	r.Step(s.now, in, out)
	s.tell(out)
	if ok && !s.group.clock && p.phase == leading && !p.clock.Confirmed {
		p.clock.Confirmed, p.clock.Reconfirming = true, true // as if a quorum had answered
		s.stepRole(p, out, nil)
		return
	}
	if !ok || s.group.failover {
		return
	}
	var answers []Message
	for i := range out.Now {
		if m := &out.Now[i]; m.Kind == wire.KindProbe {
			answers = append(answers, Message{Kind: wire.KindProbed, From: m.To, FromIncarnation: 1,
				FromSeat: 1, Sent: m.Sent, Age: wire.Never})
		}
	}
	if len(answers) > 0 {
		s.stepRole(p, out, answers)
	}
}

// alone makes a proposer believe that all acceptors heard it and that its loop was not stalled.
func (s *script) alone(p *Proposer) {
	p.stepped = s.now
	for k := range p.heartbeats.Acked {
		p.heartbeats.Acked[k] = s.now
	}
	p.heartbeats.ProgressAt = s.now
}

// aside reports whether a message is only about who leads. It clears such fields in other messages.
func (s *script) aside(m *Message) bool {
	switch m.Kind {
	case wire.KindProbe:
		return true
	case wire.KindHeartbeat:
		m.Sent = 0
		return slices.Contains(s.group.members.Acceptors, m.To)
	case wire.KindReply:
		m.Leader = 0
	}
	return false
}

// handover runs "handover proposer 4 to=5".
func (s *script) handover(t *testing.T, d *datadriven.TestData) {
	var to int
	d.ScanArgs(t, "to", &to)
	p := s.roles[d.CmdArgs[0].Key+" "+d.CmdArgs[1].Key].(*Proposer)
	if err := p.Handover(s.now, NodeID(to)); err != nil {
		fmt.Fprintf(&s.said, "refused: %v\n", err)
	}
}

// leadership runs "leadership proposer 4 [changes]".
func (s *script) leadership(d *datadriven.TestData) {
	p := s.roles[d.CmdArgs[0].Key+" "+d.CmdArgs[1].Key].(*Proposer)
	list := []Leadership{p.Leadership()}
	if d.HasArg("changes") {
		list = p.LeadershipChanges()
	}
	for _, l := range list {
		who := fmt.Sprintf("node %d leads by ballot %v", l.Leader, l.Ballot)
		if l.Leader == 0 {
			who = "nobody leads"
		}
		fmt.Fprintf(&s.said, "%s since %d ms: %s\n", who, l.Since/1e6, l.Why())
	}
	if n := p.Counters.HandoversIgnored; n > 0 {
		fmt.Fprintf(&s.said, "%d requests to take over were ignored\n", n)
	}
	if trouble := p.Trouble(s.now); trouble != "" {
		fmt.Fprintf(&s.said, "trouble: %s\n", trouble)
	}
}
