package paxos

import (
	"bytes"
	"testing"

	"wirepaxos/paxos/internal/core/election"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/wire"
)

// A far acceptor reports a whole window in few round trips, also if pages are lost. With one
// Prepare in flight it takes 190.
func TestPhase1TakesFewRoundTrips(t *testing.T) {
	for _, c := range []struct{ loseEach, maxTrips int }{{1 << 30, 14}, {300, 64}} {
		trips, pages := longPhase1(t, c.loseEach)
		const needed = 1 << 16 * wire.PromiseEntrySize / 1400
		if trips > c.maxTrips || pages > 3*needed {
			t.Errorf("one page in %d is lost: %d round trips and %d pages, want at most %d and %d",
				c.loseEach, trips, pages, c.maxTrips, 3*needed)
		}
	}
}

// longPhase1 has a proposer ask an acceptor with 65,536 instances, over a round trip of 300 ms.
func longPhase1(t *testing.T, loseEach int) (trips, pages int) {
	const window, rtt = 1 << 16, Time(300e6)
	members := Members{Acceptors: []NodeID{1}, Proposers: []NodeID{4, 5}, Learners: []NodeID{6}}
	a, out := NewAcceptor(AcceptorConfig{ID: 1, Members: members, Window: window, MTU: 1472,
		ValueBytes: 1 << 22, Seat: FirstEpoch, Identity: 1}), NewOutbox()
	for i := range Instance(window) {
		out.Reset()
		accept := Message{Kind: wire.KindAccept, From: 5, Ballot: wire.MakeBallot(1, 5),
			Instance: i}
		a.Step(0, []Message{accept}, out)
	}
	p := NewProposer(ProposerConfig{ID: 4, Members: members, Window: window, MTU: 1472,
		ValueBytes: 1 << 16, QueueBytes: 1 << 16, InFlight: 16, Heartbeat: 1e6, Retry: 10e6,
		LeaderTimeout: 50e6, Lease: 2e9, Links: &link.Table{1: {RTT: rtt, PTO: rtt + 1e6}}}, 0)
	p.GrantRounds(2, 9)
	out.Reset()
	p.prepare(0, election.Reason{}, out)
	now := Time(0)
	answers := NewOutbox()
	arriving := map[Time][]Message{}
	for ; p.phase == preparing; p.Step(now, arriving[now], out) {
		for i := range out.Now {
			out.Now[i].From = 4
		}
		answers.Reset()
		a.Step(now, out.Now, answers)
		for _, m := range answers.After {
			m.From = 1
			m.FromIncarnation = 1
			m.FromSeat = FirstEpoch
			m.Data = bytes.Clone(m.Data)
			if pages++; pages%loseEach != 0 {
				arriving[now+rtt] = append(arriving[now+rtt], m)
			}
		}
		out.Reset()
		now += 10e6
	}
	if p.phase != leading || p.recovery.Reported != window {
		t.Fatalf("phase %d with %d instances reported", p.phase, p.recovery.Reported)
	}
	return int(now / rtt), pages
}
