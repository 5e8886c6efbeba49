package paxos

import (
	"testing"

	"wirepaxos/paxos/internal/core/election"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// An instance may be chosen at two ballots. A learner that forgot the value of the first takes it
// at the second: acceptors repeat a value only with the last ballot at which they accepted it.
// (Found by the simulator: chaos, seed 1539.)
func TestForgottenValueIsTakenAtALaterBallot(t *testing.T) {
	members := Members{Acceptors: []NodeID{1, 2, 3}, Proposers: []NodeID{4, 5},
		Learners: []NodeID{6}}
	l := NewLearner(LearnerConfig{ID: 6, Members: members, Window: 16, ValueBytes: 1024, MTU: 280,
		Lease: 2e9, Retry: 10e6, Repair: 2e6}, 0)
	out := NewOutbox()
	step := func(in ...Message) {
		out.Reset()
		l.Step(1, in, out)
	}
	accept := func(b Ballot, i Instance) Message {
		return acceptOf(b, i, batchOf(uint64(i)+1, 140, 'x'))
	}
	b, later := wire.MakeBallot(1, 4), wire.MakeBallot(2, 5)
	step(accept(b, 1), accept(b, 2), accept(b, 3), accept(b, 4), accept(b, 5), votesOf(1, b, 0, 6),
		votesOf(2, b, 0, 6))
	// The quorum votes again at a later ballot while the learner holds the values. Then instance 0
	// comes and finds no room.
	step(votesOf(1, later, 0, 6), votesOf(2, later, 0, 6))
	step(accept(later, 0))
	if l.Counters.Forgotten != 1 {
		t.Fatalf("the learner forgot values %d times, want once", l.Counters.Forgotten)
	}
	for i := Instance(1); i < 6; i++ {
		m := accept(later, i)
		m.Kind, m.From = wire.KindStored, 1
		step(m)
		if at, _, _ := l.Delivered(); at != i+1 {
			t.Fatalf("delivered below %d, want %d: the value came at the later ballot", at, i+1)
		}
	}
}

// An acceptor always has room for the instance at the low watermark, though later ballots replace
// all other values by larger ones. Without that instance the low watermark would never rise.
func TestAcceptorKeepsRoomForTheLowWatermark(t *testing.T) {
	a := NewAcceptor(AcceptorConfig{ID: 1, Seat: FirstEpoch, Members: single, Window: 256,
		ValueBytes: 1 << 13, MTU: 280})
	out := NewOutbox()
	low := Instance(0)
	accept := func(round uint64, i Instance, size int) (voted bool) {
		b, data := wire.MakeBallot(round, 4), make([]byte, size)
		data[0] = byte(round) // another value at each ballot
		m := acceptOf(b, i, data)
		m.Low = low
		for range 2 { // an acceptor without room compacts when the next step begins
			out.Reset()
			a.Step(1, []Message{m}, out)
		}
		s := a.slot(i)
		return s != nil && s.ballot == b && int(s.length) == size
	}
	high := Instance(0)
	for accept(1, high, 16) {
		high++
	}
	if high < 40 {
		t.Fatalf("%d small values fill the ring", high)
	}
	largest := wire.Capacity(wire.KindAccept, 256)
	for round := uint64(2); low < high; low++ {
		for i := high - 1; i > low; i-- {
			accept(round, i, largest)
		}
		for range 8 {
			if round++; !accept(round, low, largest) {
				t.Fatalf("round %d: no room for instance %d at the low watermark; %d bytes are used",
					round, low, a.values.Used())
			}
		}
	}
}

// A leader reserves rounds ahead, so that it can restart phase 1 without waiting for the disk. If
// it has none when a learner reports a gap, it restarts at the next report.
func TestLeaderHasRoundsReady(t *testing.T) {
	p := pairProposer(0)
	p.GrantRounds(1, 2)
	out, now := NewOutbox(), Time(5e7)
	step := func(in ...Message) {
		now += 1e6
		out.Reset()
		p.Step(now, in, out)
	}
	begun := func() bool { return len(out.Now) > 0 && out.Now[0].Kind == wire.KindPrepare }
	if p.prepare(now, election.Reason{}, out); !begun() {
		t.Fatal("it has a round but does not begin phase 1")
	}
	b := wire.MakeBallot(1, 4)
	step(Message{Kind: wire.KindPromise, FromSeat: 1, From: 1, Ballot: b, Flags: wire.FlagLast},
		heard(b, now+1e6))
	if least, want := p.WantRounds(); !want || least != 2 {
		t.Errorf("it leads by its last round; wants more: %v, from %d on", want, least)
	}
	step(Message{Kind: wire.KindSubmit, From: 50, Data: batchOf(1, 1, 'a')})
	step(votesOf(1, b, 0, 1))
	gap := Message{Kind: wire.KindHi, From: 6, FromIncarnation: 1, FromSeat: 1,
		Flags: wire.FlagUpdate | wire.FlagGap, LeaseMs: 1000}
	if step(gap); p.phase != leading {
		t.Fatal("it began phase 1 without a round")
	}
	p.GrantRounds(2, 6)
	if step(gap); p.phase != preparing {
		t.Error("it has rounds and hears of the gap again, but does not begin phase 1")
	}
}

// A leader drops a duplicate of a large value in flight, but not after another phase 1: a value
// that no promise reports is lost. (Found by the simulator: partitions, seed 1629.)
func TestCopyIsTakenAfterAnotherPhaseOne(t *testing.T) {
	p := pairProposer(1000)
	out, now := NewOutbox(), Time(5e7)
	step := func(in ...Message) (accepts int) {
		now += 1e6
		out.Reset()
		p.Step(now, in, out)
		for i := range out.Now {
			if out.Now[i].Kind == wire.KindAccept {
				accepts++
			}
		}
		return accepts
	}
	batch := make([]byte, ValueOverhead+900)
	v := Value{Client: 9, Sequence: 1, Oldest: 1, Generation: 1, Node: 50, Data: make([]byte, 900)}
	PutValue(batch, 0, &v)
	parts := NewOutbox()
	parts.SendParts(4, 512, &v, batch, 0)
	for i := range parts.Now {
		parts.Now[i].From = 50
	}
	p.GrantRounds(1, 9)
	p.prepare(now, election.Reason{}, out)
	step(Message{Kind: wire.KindPromise, FromSeat: 1, From: 1, Ballot: p.window.Ballot(),
		Flags: wire.FlagLast},
		heard(p.window.Ballot(), now+1e6))
	if n := step(parts.Now...); n == 0 {
		t.Fatal("the value was not proposed")
	}
	if n := step(parts.Now...); n != 0 {
		t.Fatalf("%d fragments of a copy of what is in flight", n)
	}
	p.prepare(now, election.Reason{Cause: outbox.CauseGap}, out)
	step(Message{Kind: wire.KindPromise, FromSeat: 1, From: 1, Ballot: p.window.Ballot(),
		Flags: wire.FlagLast},
		heard(p.window.Ballot(), now+1e6))
	if n := step(parts.Now...); n == 0 {
		t.Error("nobody has the value, but the leader takes no copy")
	}
}
