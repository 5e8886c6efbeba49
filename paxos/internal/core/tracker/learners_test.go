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
