package group

import (
	"testing"

	"wirepaxos/paxos/internal/core/wire"
)

// The votes of an acceptor that has rejoined count under only one join epoch in each instance (M4).
func TestSpansOfARejoinedAcceptor(t *testing.T) {
	g := NewView(4, &wire.Members{Acceptors: []wire.NodeID{1, 2, 3}}, nil, 1, Timers{})
	next, _ := wire.ApplyChange(&g.Membership, &wire.Change{Epoch: 2, Out: 1, In: 1}, 2, 8)
	g.Set(next, &g.Acceptor)
	for epoch, want := range [][2]wire.Instance{{0, 0}, {0, 10}, {10, wire.MaxInstance + 1}} {
		if from, until := g.Span(0, wire.Epoch(epoch)); from != want[0] || until != want[1] {
			t.Errorf("join epoch %d: [%d, %d), want %v", epoch, from, until, want)
		}
	}
}
