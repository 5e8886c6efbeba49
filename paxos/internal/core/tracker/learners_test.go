package tracker

import (
	"testing"

	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/window"
	"wirepaxos/paxos/internal/core/wire"
)

// All three durable learners ask not to be waited for, but trimming needs two disks.
func TestEvictionKeepsEnoughCopies(t *testing.T) {
	m := wire.Members{Acceptors: []wire.NodeID{5}, Learners: []wire.NodeID{1, 2, 3}, Durable: true}
	g, evicted := group.NewView(4, &m, nil, 1, group.Timers{Lease: 1e9}), 0
	l := NewLearners(&g, &window.Window{}, EvictionPolicy{OnEvict: func(wire.Time) { evicted++ }})
	l.Lead(0)
	for _, id := range m.Learners {
		l.Review(0, &wire.Message{From: id, Flags: wire.FlagAway}, outbox.NewOutboxOf(0, 0))
	}
	if evicted != 1 || l.Shortfall() != 0 {
		t.Errorf("%d learners evicted and %d missing, want 1 and 0", evicted, l.Shortfall())
	}
}

// Node 4 replaces node 3 from instance 100 on. Leader 1 is no copy, and node 2 does not answer it.
// Node 3 answers, but is no copy either, so the old voters have too few under any leader.
func TestCutOffFromTheNewVoters(t *testing.T) {
	for delivered, want := range map[wire.Instance]wire.Time{99: 0, 100: 9} {
		nodes := []wire.NodeID{1, 2, 3, 4}
		m := wire.Members{Acceptors: nodes, Learners: nodes, Durable: true}
		g := group.NewView(1, &m, nil, 1, group.Timers{Lease: 1e9})
		g.Membership.From = 100
		g.NodesBefore = wire.SetOfAll(nodes[:3])
		g.NodesNow = wire.SetOfAll([]wire.NodeID{1, 2, 4})
		l := NewLearners(&g, &window.Window{}, EvictionPolicy{})
		l.Lead(0)
		for _, id := range nodes[:3] {
			l.Note(&wire.Message{From: id, Flags: wire.FlagAway})
		}
		l.Leases.Of[4].Delivered = delivered
		l.Slow.since = 1
		answering := wire.SetOfAll([]wire.NodeID{1, 3, 4})
		if got := l.CutOffFor(10, answering); got != want {
			t.Errorf("node 4 has delivered %d: cut off for %d, want %d", delivered, got, want)
		}
	}
}
