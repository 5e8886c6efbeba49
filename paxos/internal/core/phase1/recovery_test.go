package phase1

import (
	"testing"

	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/ring"
	"wirepaxos/paxos/internal/core/tracker"
	"wirepaxos/paxos/internal/core/window"
	"wirepaxos/paxos/internal/core/wire"
)

// Two of three acceptors report a value for instance 0, and their last pages arrive first.
func TestRecoversTheValueOfTheHighestBallot(t *testing.T) {
	g := group.NewView(4, &wire.Members{Acceptors: []wire.NodeID{1, 2, 3}}, nil, 1, group.Timers{})
	w, out := window.New(0, 8, 512, 8, ring.New(4096)), outbox.NewOutboxOf(16, 0)
	a := tracker.NewAcceptors(&g, &w)
	rc := New(&g, &w, &a, 512, ring.Reassembler{})
	w.Restart(wire.MakeBallot(9, 4))
	rc.Start(0, out)
	stored := []wire.Message{
		{Ballot: wire.MakeBallot(2, 5), Total: 3, Data: []byte("new")},
		{Ballot: wire.MakeBallot(1, 5), Total: 3, Data: []byte("old")},
		{Ballot: wire.MakeBallot(2, 5), Total: 3, Data: []byte("bad")},
	}
	for k, m := range stored[:2] {
		a.Note(0, k, &wire.Message{FromSeat: 1, FromIncarnation: 1}, out)
		rc.TakePage(0, k, &wire.Message{Instance: 1, Until: 1, Flags: wire.FlagLast}, out)
		if rc.HasQuorum() {
			t.Fatal("a quorum, although a page is missing")
		}
		page := make([]byte, wire.PromiseEntrySize)
		wire.PutPromiseEntry(page,
			wire.PromiseEntry{Ballot: m.Ballot, Digest: wire.Digest(m.Data), Length: m.Total})
		rc.TakePage(0, k, &wire.Message{Until: 1, Data: page}, out)
	}
	if !rc.HasQuorum() {
		t.Fatal("no quorum")
	}
	rc.Lead(0)
	rc.BeginFetch(0, w.Slot(0), out)
	rc.Advance()
	for k, m := range stored {
		if _, ok := rc.TakeValue(0, &m); ok != (k == 0) {
			t.Errorf("%s: taken is %v", m.Data, ok)
		}
	}
}
