package check

import (
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// Proposer 4 leads. The leader timeout is 100.

var led = ballot(2, 4)

func beat(sent int64) paxos.Message {
	return paxos.Message{Kind: wire.KindHeartbeat, From: 4, Ballot: led, Sent: sent}
}

func heard(by paxos.NodeID, sent int64) paxos.Message {
	return paxos.Message{Kind: wire.KindHeard, From: by, To: 4, Ballot: led,
		Sent: sent}
}

// hear makes acceptors answer a heartbeat of the leader every so often.
func hear(s *script, length, each int64, ids ...paxos.NodeID) {
	for end := s.now + length; s.now < end; s.now += each {
		for _, id := range ids {
			s.step(id, []paxos.Message{beat(s.now)}, heard(id, s.now))
		}
	}
	s.now -= each
}

// beats makes the leader send heartbeats; acceptors answer each after a delay.
func beats(s *script, length, delay int64, ids ...paxos.NodeID) {
	for end := s.now + length; s.now < end; s.now += 10 {
		var in []paxos.Message
		for _, id := range ids {
			in = append(in, heard(id, s.now-delay))
		}
		s.step(4, in, beat(s.now))
	}
}

// acknowledgedAt makes the leader's links retransmit. Their last acknowledged data left at a time.
func acknowledgedAt(s *script, at int64) {
	s.leadership.acknowledged = func(_, _ paxos.NodeID) (int64, bool) { return at, true }
}

// pausesUntil makes a quorum agree to a pause of 500, and acknowledge data just afterwards. The
// leader's next heartbeat leaves at a time.
func pausesUntil(s *script, next int64) {
	idle := beat(s.now)
	idle.Flags = wire.FlagIdle
	s.step(4, nil, idle)
	s.step(4, []paxos.Message{heard(1, s.now), heard(2, s.now)})
	acknowledgedAt(s, s.now+10)
	s.now += next
	s.step(4, nil, beat(s.now))
}

var begin = prepare(ballot(3, 5))

var leadershipTests = []struct {
	what string
	play func(s *script)
	rule string // that is broken
}{
	{"a quorum answers", func(s *script) { beats(s, 2000, 20, 1, 3) }, ""},
	{"nobody answers for a while", func(s *script) {
		beats(s, 400, 20)
		beats(s, 400, 20, 1, 2)
	}, ""},
	{"nobody answers", func(s *script) { beats(s, 600, 20) }, "contact"},
	{"a minority answers", func(s *script) { beats(s, 600, 20, 2) }, "contact"},
	{"only data is acknowledged", func(s *script) {
		acknowledgedAt(s, 300)
		beats(s, 700, 20)
	}, ""},
	{"data was acknowledged long ago", func(s *script) {
		acknowledgedAt(s, 300)
		beats(s, 900, 20)
	}, "contact"},
	{"data is acknowledged as a pause begins", func(s *script) { pausesUntil(s, 900) }, ""},
	{"nobody answers after a pause", func(s *script) { pausesUntil(s, 1100) }, "contact"},
	{"answers are late", func(s *script) {
		beats(s, 300, 20, 1, 2, 3)
		beats(s, 900, 600, 1, 2, 3)
	}, "contact"},
	{"answers to another ballot", func(s *script) {
		s.step(4, nil, beat(0))
		other := heard(1, 550)
		other.Ballot = ballot(1, 4)
		s.step(4, []paxos.Message{other, heard(2, 550)}, beat(600))
	}, "contact"},
	{"nobody leads", func(s *script) { s.step(5, nil, begin) }, ""},
	{"a leader that a quorum hears", func(s *script) {
		hear(s, 200, 10, 1, 2)
		s.step(5, nil, begin)
	}, "undisturbed"},
	{"a leader that a minority hears", func(s *script) {
		hear(s, 200, 10, 3)
		s.step(5, nil, begin)
	}, ""},
	{"a leader that a quorum has heard for a short time", func(s *script) {
		hear(s, 100, 10, 1, 2)
		s.step(5, nil, begin)
	}, ""},
	{"a leader that was silent", func(s *script) {
		hear(s, 200, 10, 1, 2)
		s.now += 50
		hear(s, 50, 10, 1, 2)
		s.step(5, nil, begin)
	}, ""},
	{"a leader that is silent", func(s *script) {
		hear(s, 200, 10, 1, 2)
		s.now += 50
		s.step(5, nil, begin)
	}, ""},
	{"an acceptor took another's messages", func(s *script) {
		hear(s, 200, 10, 1, 2)
		s.step(1, []paxos.Message{accept(ballot(1, 5), 0, "late")})
		s.step(5, nil, begin)
	}, ""},
	{"an acceptor restarted", func(s *script) {
		hear(s, 200, 10, 1, 2)
		s.restart(2)
		s.step(5, nil, begin)
	}, ""},
	{"the same Prepare again", func(s *script) {
		s.step(5, nil, begin)
		hear(s, 200, 10, 1, 2)
		s.step(5, nil, begin)
	}, ""},
	{"a handover", func(s *script) {
		hear(s, 200, 10, 1, 2)
		s.step(5, []paxos.Message{{Kind: wire.KindHandover, From: 4, Ballot: led}}, begin)
	}, ""},
	{"after a handover", func(s *script) {
		s.step(5, []paxos.Message{{Kind: wire.KindHandover, From: 4, Ballot: led}})
		hear(s, 200, 10, 1, 2)
		s.step(5, nil, begin)
	}, "undisturbed"},
	{"the leader itself", func(s *script) {
		hear(s, 200, 10, 1, 2)
		s.step(4, nil, prepare(ballot(3, 4)))
	}, ""},
	{"one that leads by its own account", func(s *script) {
		s.event(5, paxos.Event{Kind: paxos.EventLeading})
		hear(s, 200, 10, 1, 2)
		s.step(5, nil, begin)
	}, ""},
	{"one that does so no more", func(s *script) {
		s.event(5, paxos.Event{Kind: paxos.EventLeading})
		s.event(5, paxos.Event{Kind: paxos.EventResigned})
		hear(s, 200, 10, 1, 2)
		s.step(5, nil, begin)
	}, "undisturbed"},
}

func TestLeadership(t *testing.T) {
	for _, x := range leadershipTests {
		s := newScript()
		x.play(s)
		if v := s.Violation(); (v != nil) != (x.rule != "") || v != nil && v.Rule != x.rule {
			t.Errorf("%s: violation: %v, want of %q", x.what, v, x.rule)
		}
	}
}
