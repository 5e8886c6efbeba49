package tracker

import (
	"testing"

	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/ring"
	"wirepaxos/paxos/internal/core/window"
	"wirepaxos/paxos/internal/core/wire"
)

// No node may come upon an instance that it cannot hold. Nodes 1 and 2 are replicas, 3 is only an
// acceptor and 4 only a proposer.
func TestBatchLimit(t *testing.T) {
	const long, mtu = 16000, 1472
	packet := wire.Capacity(wire.KindAccept, mtu)
	for name, c := range map[string]struct {
		id        wire.NodeID
		link      link.State
		mayBeLong bool
		want      int
	}{
		"all is well":        {2, link.State{Batch: long, Takes: long}, true, long},
		"below the level":    {2, link.State{Batch: long, Takes: long}, false, packet},
		"some loss":          {2, link.State{Batch: 5000, Takes: long}, true, 5000},
		"much loss":          {2, link.State{Takes: long}, true, packet},
		"replica is away":    {2, link.State{Silent: true}, true, long},
		"small one is away":  {2, link.State{Silent: true, Takes: 5000}, true, 5000},
		"acceptor has died":  {3, link.State{Silent: true, Takes: long}, true, long},
		"unknown acceptor":   {3, link.State{Silent: true}, true, packet},
		"older proposer":     {4, link.State{}, true, packet},
		"proposer gets none": {4, link.State{Takes: long}, true, long},
	} {
		var links link.Table
		for id := range links {
			links[id] = &link.State{Batch: long, Takes: long}
		}
		links[c.id] = &c.link
		m := wire.Members{Acceptors: []wire.NodeID{1, 2, 3}, Learners: []wire.NodeID{1, 2},
			Proposers: []wire.NodeID{1, 2, 4}}
		g := group.NewView(1, &m, &links, 1, group.Timers{})
		w := window.New(0, 8, mtu, 8, ring.New(64))
		a, l := NewAcceptors(&g, &w), NewLearners(&g, &w, EvictionPolicy{})
		f := NewFollowers(&a, &l, new(uint64))
		f.MayBeLong = c.mayBeLong
		if got := f.BatchLimit(); got != c.want {
			t.Errorf("%s: batches of %d bytes, want %d", name, got, c.want)
		}
	}
}
