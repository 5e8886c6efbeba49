package paxos

import (
	"testing"

	"wirepaxos/paxos/internal/core/election"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// An operator asks a leader to readmit acceptor 3, which another leader turns out to have done. The
// request must be dropped: acceptor 3 is down and has sent no identity since, so the change would
// give the vote to nobody (M6).
func TestRequestOfAnEarlierMembership(t *testing.T) {
	members := single
	members.Acceptors = []NodeID{1, 2, 3}
	p := NewProposer(ProposerConfig{ID: 4, Members: members, Window: 16, ValueBytes: 8192,
		QueueBytes: 8192, InFlight: 8, MTU: 512, Heartbeat: 1e6, Retry: 1e7, LeaderTimeout: 5e7,
		Lease: 1e9}, 0)
	out := NewOutbox()
	now := Time(5e7)
	p.GrantRounds(1, 9)
	p.prepare(now, election.Reason{}, out)
	steps := func(n int) {
		for ; n > 0; n-- {
			kind, flags := wire.KindHeard, uint8(0)
			if p.phase == preparing {
				kind, flags = wire.KindPromise, wire.FlagLast
			}
			var in []Message
			for id := NodeID(1); id <= 2; id++ {
				in = append(in, Message{Kind: kind, Flags: flags, From: id, FromSeat: FirstEpoch,
					FromIncarnation: 1, Ballot: p.window.Ballot(), Sent: now})
			}
			now += 1e6
			out.Reset()
			p.Step(now, in, out)
			for i := range out.Now {
				if m := &out.Now[i]; m.Kind == wire.KindAccept {
					t.Fatalf("it proposes %+v", wire.ChangeOf(m.Data[wire.ValueHeaderSize:]))
				}
			}
		}
	}
	steps(9)
	lost := Message{Kind: wire.KindRefused, Reason: wire.ReasonAmnesia, From: 3, FromIncarnation: 2}
	wire.SetAcceptorIdentity(&lost, 7)
	p.onRefused(now, &lost, out)
	if err := p.Change(now, 3, 3); err != nil {
		t.Fatal(err)
	}
	next, _ := wire.ApplyChange(&p.group.Membership, &wire.Change{Epoch: 2, Out: 3, In: 3,
		Identity: 7}, 0, 0)
	told := NewOutbox()
	outbox.SendMembers(&next, 4, told)
	p.Step(now, told.Now, out)
	steps(9)
	if p.group.Membership.Epoch != 2 || !p.change.Ended() {
		t.Errorf("it leads by %v, and knows membership %d", p.window.Ballot(),
			p.group.Membership.Epoch)
	}
}
