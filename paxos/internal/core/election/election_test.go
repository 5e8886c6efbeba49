package election

import (
	"testing"

	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/tracker"
	"wirepaxos/paxos/internal/core/wire"
)

const timeout = 50e6

// follower returns proposer 4 of a group with acceptors 1 to 3 and the rival 5.
func follower() (*Election, *outbox.Outbox) {
	m := wire.Members{Acceptors: []wire.NodeID{1, 2, 3}, Proposers: []wire.NodeID{4, 5}}
	g := group.NewView(4, &m, nil, 1, group.Timers{Heartbeat: 1e6, LeaderTimeout: timeout})
	el := New(0, &g, &tracker.Lease{})
	el.GrantRounds(1, 9)
	return &el, outbox.NewOutboxOf(16, 0)
}

func TestPreVoteNeedsASilentQuorum(t *testing.T) {
	for want, ages := range [][]wire.Time{
		PreVotePending: {timeout, 0}, PreVoteWon: {timeout, 0, timeout}, PreVoteLost: {0, 0},
	} {
		el, out := follower()
		if el.Tick(1, false, out) || !el.Tick(timeout, false, out) {
			t.Fatal("the pre-vote did not start with the election timer")
		}
		for k, age := range ages {
			el.TakeAnswer(timeout, k,
				&wire.Message{FromSeat: 1, Sent: timeout, Ballot: wire.MakeBallot(1, 5), Age: age})
		}
		if got, _ := el.Decide(timeout, out); got != PreVoteResult(want) {
			t.Errorf("ages %v: result %d, want %d", ages, got, want)
		}
	}
}

func TestCampaignUsesOnlyReservedRounds(t *testing.T) {
	el, out := follower()
	el.Observe(wire.MakeBallot(7, 5))
	if b, _ := el.Campaign(0, Reason{}, out); b != wire.MakeBallot(8, 4) {
		t.Errorf("ballot %v, want 8.4", b)
	}
	if b, ok := el.Campaign(0, Reason{}, out); ok || !el.NeedsRounds() {
		t.Errorf("ballot %v, although round 9 is not reserved", b)
	}
}

func TestCheckQuorum(t *testing.T) {
	el, _ := follower()
	hb, now := NewHeartbeats(el, nil), wire.Time(2*ContactTimeouts*timeout)
	hb.Lead(1)
	for k, want := range []bool{false, true} {
		hb.Ack(now, k, &wire.Message{FromSeat: 1, Sent: now}, false)
		if hb.CheckQuorum(now) != want {
			t.Errorf("%d of 3 acceptors answer: want %v", k+1, want)
		}
	}
}
