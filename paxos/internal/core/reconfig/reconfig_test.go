package reconfig_test

import (
	"strings"
	"testing"

	"wirepaxos/paxos/internal/core/election"
	"wirepaxos/paxos/internal/core/group"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/reconfig"
	"wirepaxos/paxos/internal/core/ring"
	"wirepaxos/paxos/internal/core/tracker"
	"wirepaxos/paxos/internal/core/window"
	"wirepaxos/paxos/internal/core/wire"
)

const now wire.Time = 1e9

// leader is node 1. Acceptors 1 to 3 vote, and 4 is a spare.
type leader struct {
	reconfig.Planner
	window     window.Window
	acceptors  tracker.Acceptors
	heartbeats election.Heartbeats
}

// newLeader returns a leader that has just won. It hears the given acceptors.
func newLeader(heard ...wire.NodeID) *leader {
	l := &leader{window: window.New(0, 64, 1500, 64, ring.New(1<<16))}
	g := group.NewView(1, &wire.Members{Acceptors: []wire.NodeID{1, 2, 3, 4},
		Spares: wire.SetOf(4), Proposers: []wire.NodeID{1}, Learners: []wire.NodeID{5}},
		new(link.Table), 0,
		group.Timers{Heartbeat: 1e6, Retry: 1e6, LeaderTimeout: 1e7, Lease: 1e9})
	l.acceptors = tracker.NewAcceptors(&g, &l.window)
	learners := tracker.NewLearners(&g, &l.window, tracker.EvictionPolicy{})
	e := election.New(0, &g, &learners.Leases.Of[1])
	l.heartbeats = election.NewHeartbeats(&e, &l.acceptors)
	l.Planner = reconfig.New(&g, &l.window, &l.acceptors, &learners, &l.heartbeats)
	l.Lead()
	for _, id := range heard {
		l.acceptors.Of[id-1] = tracker.Acceptor{Incarnation: 1, JoinEpoch: g.Current[id-1],
			Identity: wire.Incarnation(100 + id), Heard: now}
	}
	return l
}

// settle lets a quorum acknowledge a heartbeat that was sent after the leader had won.
func (l *leader) settle() *leader {
	l.Next(now - 2)
	l.heartbeats.Acked[0], l.heartbeats.Acked[1] = now-1, now-1
	l.Next(now)
	return l
}

// A new leader changes nothing until a quorum knows that the last change is in force (M7).
func TestWaitsForAQuorum(t *testing.T) {
	l := newLeader(1, 2, 3, 4)
	l.Next(now)
	for acked, want := range []bool{false, true} {
		l.heartbeats.Acked[2] = now // of a heartbeat that may be older than the watermark
		l.heartbeats.Acked[acked] = now + 1
		if _, ok := l.Next(now + 2); ok != want || l.Busy() == want {
			t.Errorf("%d have acknowledged: may change: %v, busy: %v", acked+1, ok, l.Busy())
		}
	}
}

func TestRefusals(t *testing.T) {
	for _, c := range []struct {
		heard   []wire.NodeID
		out, in wire.NodeID
		want    string
	}{
		{[]wire.NodeID{1, 2, 3, 4}, 4, 0, "node 4 is no acceptor that votes"},
		{[]wire.NodeID{1, 2, 3, 4}, 0, 9, "node 9 is no acceptor of the cluster file"},
		{[]wire.NodeID{1, 2, 3, 4}, 0, 2, "acceptor 2 votes already"},
		{[]wire.NodeID{1, 2, 3, 4}, 2, 2, "acceptor 2 votes already"},
		{[]wire.NodeID{1, 2, 3}, 3, 4, "acceptor 4 does not answer"},
		{[]wire.NodeID{1, 2}, 2, 0, "only 1 would answer, and it takes 2"},
	} {
		l := newLeader(c.heard...).settle()
		err := l.Request(now, wire.Change{Out: c.out, In: c.in})
		if err == nil || !strings.Contains(err.Error(), c.want) || l.Busy() {
			t.Errorf("%+v: %v, busy: %v", c, err, l.Busy())
		}
	}
}

// A request admits the identity that was heard. No other change begins until it has ended.
func TestOneChangeAtATime(t *testing.T) {
	l, replace := newLeader(1, 2, 4).settle(), wire.Change{Out: 3, In: 4}
	if err := l.Request(now, replace); err != nil {
		t.Fatal(err)
	}
	if c, ok := l.Next(now); !ok || c != (wire.Change{Epoch: 2, Out: 3, In: 4, Identity: 104}) {
		t.Fatalf("it proposes %+v, %v", c, ok)
	}
	if l.Request(now, replace) == nil {
		t.Error("a second request is taken before the first is proposed")
	}
	l.window.Lead(0, 1)
	l.Proposed()
	if _, ok := l.Next(now); ok || l.Request(now, replace) == nil {
		t.Error("a second change may begin before the first is delivered")
	}
}

// An acceptor that has lost its promises is readmitted only while the others are a quorum.
func TestReadmission(t *testing.T) {
	for _, c := range []struct {
		heard []wire.NodeID
		want  wire.Change
	}{
		{[]wire.NodeID{1, 2, 3}, wire.Change{Epoch: 2, Out: 3, In: 3, Identity: 103}},
		{[]wire.NodeID{1, 3}, wire.Change{}},
	} {
		l := newLeader(c.heard...).settle()
		l.acceptors.Of[2].JoinEpoch = 0
		if got, ok := l.Next(now); !ok || got != c.want {
			t.Errorf("it hears %v, and proposes %+v, %v", c.heard, got, ok)
		}
	}
}
