package transport

import (
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
)

// heartbeat sends a heartbeat of the leader, and returns the times in the frames to each process
// and in the multicast copy.
func (m *process) heartbeat(at paxos.Time) (own, multicast paxos.Time) {
	m.t.Helper()
	m.SetNow(at)
	m.say(proposer4, nodes(1, 2, 3, 6, 9),
		paxos.Message{Kind: wire.KindHeartbeat, Ballot: wire.MakeBallot(1, 4),
			Sent: at})
	m.Flush()
	for i, b := range m.ports[0].Sent {
		_, rest, drop := m.parse(b)
		var got paxos.Message
		if _, drop2 := paxos.Decode(rest, &got); drop != paxos.DropNone ||
			drop2 != paxos.DropNone || got.Kind != wire.KindHeartbeat {
			m.t.Fatalf("%v, %v, %v", drop, drop2, got.Kind)
		}
		if m.ports[0].Peers[i] == multicastPeer {
			multicast = got.Sent
		} else {
			own = got.Sent
		}
	}
	return own, multicast
}

// answer receives the answer of an acceptor to a heartbeat.
func (m *process) answer(from paxos.NodeID, sent paxos.Time) {
	m.Observe(&paxos.Message{Kind: wire.KindHeard, From: from, Sent: sent})
}

// With "auto", only new accepts use multicast, and only to processes that answered a multicast
// heartbeat lately.
func TestMulticastIsUsedWhereItWorks(t *testing.T) {
	m := newProcess(t, "m", func(f *cluster.File, _ *Config) { f.Casting = cluster.CastingAuto })
	beat := paxos.Time(m.file.Timing.Heartbeat)
	instance := paxos.Instance(0)
	say := func(what string, want ...string) {
		t.Helper()
		m.say(proposer4, nodes(1, 2, 3, 6, 60), accept(instance))
		m.Flush()
		m.expect(what, 0, want...)
	}
	apart := []string{"peer 0 for 1+2: accept 0", "peer 1 for 3: accept 0",
		"peer 2 for 6: accept 0", "peer 8 for 60: accept 0"}
	say("before any heartbeat", apart...)

	own, multicast := m.heartbeat(1001)
	if own != 1000 || multicast != 1001 {
		t.Fatalf("heartbeats left with the times %d, and %d to the group", own, multicast)
	}
	if got := m.sent(0); len(got) != 5 { // to each of four processes, and to the three that listen
		t.Errorf("heartbeats left as %q", got)
	}
	m.answer(1, own)
	m.answer(3, own)
	instance++
	say("with answers to frames of their own", "peer 0 for 1+2: accept 1", "peer 1 for 3: accept 1",
		"peer 2 for 6: accept 1", "peer 8 for 60: accept 1")

	m.answer(2, multicast)
	m.answer(3, multicast)
	instance++
	say("with answers to the group's", "peer 2 for 6: accept 2", "peer 8 for 60: accept 2",
		"peer 9 for 1+2+3: accept 2")
	say("again", "peer 0 for 1+2: accept 2", "peer 1 for 3: accept 2", "peer 2 for 6: accept 2",
		"peer 8 for 60: accept 2")

	for i := range paxos.Time(validBeats + 1) {
		_, multicast = m.heartbeat(1001 + (i+1)*beat)
		m.answer(3, multicast)
		m.sent(0)
	}
	instance++
	say("once one does not answer any more", "peer 0 for 1+2: accept 3", "peer 1 for 3: accept 3",
		"peer 2 for 6: accept 3", "peer 8 for 60: accept 3")
	m.noLeaks()
}
