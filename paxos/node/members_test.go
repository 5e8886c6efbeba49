package node

import (
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// Node 4 replaces node 3. The list says so only once the low watermark has reached the change.
func TestVotesOnlyWhenTheChangeHolds(t *testing.T) {
	f := &cluster.File{Nodes: cluster.Replicas(4)[:4]}
	f.Nodes[3].Spare = true
	n, members := &Node{file: f}, f.Members()
	r := paxos.NewProposer(paxos.ProposerConfig{ID: 1, Members: members, Window: 64, MTU: 512,
		ValueBytes: 8192, QueueBytes: 8192, Heartbeat: 1e6, LeaderTimeout: 5e7}, 0)
	first := members.FirstMembership()
	next, _ := wire.ApplyChange(&first, &wire.Change{Epoch: 2, Out: 3, In: 4, Identity: 7}, 0, 64)
	in := paxos.NewOutbox()
	outbox.SendMembers(&next, 1, in)
	for _, v := range next.Voters() { // any answer shows that an acceptor is alive
		in.Now = append(in.Now, paxos.Message{Kind: wire.KindRefused, From: v.Node,
			Reason: wire.ReasonOutOfWindow, FromSeat: v.Seat, FromIncarnation: 7})
	}
	for i, want := range []string{"epoch 2: acceptors 1, 2 vote; joining: 4; leaving: 3",
		"epoch 2: acceptors 1, 2, 4 vote; spare: 3"} {
		low := paxos.Message{Kind: wire.KindTrimmed, From: 1, Low: 63 + paxos.Instance(i)}
		r.Step(1, append(in.Now, low), paxos.NewOutbox())
		if got := n.membersStatus(r, 1).String(); got != want {
			t.Errorf("below %d: %q, want %q", low.Low, got, want)
		}
	}
}
