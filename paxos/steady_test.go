package paxos

import (
	"testing"

	"wirepaxos/paxos/internal/core/election"
	"wirepaxos/paxos/internal/core/session"
	"wirepaxos/paxos/internal/core/wire"
)

// steady is a group in steady state without a network: a client's values flow through one leader,
// three acceptors and a learner. Benchmarks and tests of allocations run it.
type steady struct {
	now       Time
	members   Members
	acceptors []*Acceptor
	proposer  *Proposer
	learner   *Learner
	outs      map[NodeID]*Outbox
	inbox     [8][]Message
	sequence  uint64
	submit    []byte
	perSubmit int
	frame     []byte
	parts     *Outbox // of a client with large values
}

// newSteady starts a group whose client sends perSubmit values of size bytes in each cycle.
func newSteady(tb testing.TB, perSubmit, size int, batch BatchMode) *steady {
	s := &steady{
		members: Members{Acceptors: []NodeID{1, 2, 3}, Proposers: []NodeID{4},
			Learners: []NodeID{5}}, outs: map[NodeID]*Outbox{}, perSubmit: perSubmit,
		frame: make([]byte, max(size, 1500)), parts: NewOutbox(),
	}
	for _, id := range s.members.Acceptors {
		s.acceptors = append(s.acceptors, NewAcceptor(AcceptorConfig{
			ID: id, Seat: FirstEpoch, Members: s.members, Window: 1 << 12, ValueBytes: 1 << 24,
			MTU: 1500, MaxValue: max(size, MaxValue(1500)), Aggregate: batch != BatchOff,
		}))
	}
	s.proposer = NewProposer(ProposerConfig{
		ID: 4, Members: s.members, Window: 1 << 12, ValueBytes: 1 << 21, QueueBytes: 1 << 18,
		InFlight: 512, MTU: 1500, MaxValue: max(size, MaxValue(1500)), Batch: batch, Heartbeat: 1e6,
		Retry: 1e7, LeaderTimeout: 1e9, Lease: 1e9, SlowAfter: 1e9, Seed: 1,
	}, 0)
	s.proposer.GrantRounds(1, 100)
	s.learner = NewLearner(LearnerConfig{
		ID: 5, Members: s.members, Window: 1 << 12, ValueBytes: 1 << 24, MTU: 1500,
		MaxValue: max(size, MaxValue(1500)), Lease: 1e9, Retry: 1e7, Repair: 1e7,
		Deliver: func(*Delivery) {},
	}, 0)
	openSession(s.learner, 9)
	for id := NodeID(1); id <= 5; id++ {
		s.outs[id] = NewOutbox()
	}
	for i := range s.inbox {
		s.inbox[i] = make([]Message, 0, 1<<12)
	}
	s.submit = make([]byte, perSubmit*(ValueOverhead+size))
	s.tell(5, Message{Kind: wire.KindHi, From: 6, To: 5, Flags: wire.FlagClient, FromIncarnation: 1,
		FromSeat: 1, LeaseMs: 600_000})
	s.now = 5e7
	for range 20 {
		s.cycle(tb, false)
	}
	if _, leads := s.proposer.Leading(); !leads {
		tb.Fatal("nobody leads")
	}
	for range 200 {
		s.cycle(tb, true)
	}
	return s
}

func (s *steady) tell(to NodeID, m Message) { s.inbox[to] = append(s.inbox[to], m) }

// route delivers a role's messages. Their views stay valid: no role steps again before all others.
func (s *steady) route(from NodeID) {
	out := s.outs[from]
	for _, list := range [2][]Message{out.Now, out.After} {
		for i := range list {
			if m := &list[i]; m.To <= 5 {
				m.From = from
				m.FromIncarnation = 1
				m.FromSeat = 1
				s.inbox[m.To] = append(s.inbox[m.To], *m)
			}
		}
	}
}

// fill sends the client's next values to the proposer.
func (s *steady) fill() {
	n := 0
	for range s.perSubmit {
		s.sequence++
		size := len(s.submit)/s.perSubmit - ValueOverhead
		v := Value{Client: 9, Sequence: s.sequence, Oldest: s.sequence - min(s.sequence-1, 500),
			Generation: 1, Node: 6, Data: s.frame[:size]}
		n = PutValue(s.submit, n, &v)
		if size > MaxValue(1500) {
			s.parts.Reset()
			s.parts.SendParts(4, 1500, &v, s.submit, 0)
			for i := range s.parts.Now {
				m := s.parts.Now[i]
				m.From = 6
				m.FromIncarnation = 1
				m.FromSeat = 1
				s.tell(4, m)
			}
			return
		}
	}
	s.tell(4, Message{Kind: wire.KindSubmit, From: 6, To: 4, Data: s.submit})
}

// cycle steps the proposer, the acceptors and the learner, which then delivers what the proposer
// proposed.
func (s *steady) cycle(tb testing.TB, load bool) {
	if load {
		s.fill()
	}
	s.now += 20_000
	step := func(id NodeID, r stepper) {
		s.outs[id].Reset()
		r.Step(s.now, s.inbox[id], s.outs[id])
		s.inbox[id] = s.inbox[id][:0]
		s.route(id)
	}
	step(4, s.proposer)
	for i, id := range s.members.Acceptors {
		step(id, s.acceptors[i])
	}
	step(5, s.learner)
}

// noAllocs checks that f allocates nothing.
func noAllocs(t *testing.T, name string, f func()) {
	t.Helper()
	if n := testing.AllocsPerRun(1000, f); n != 0 {
		t.Errorf("%s: %v allocations", name, n)
	}
}

// No role allocates in steady state: values, votes, heartbeats, registrations and trimming.
func TestSteadyStateAllocatesNothing(t *testing.T) {
	for _, batch := range []BatchMode{BatchInstance, BatchFrame, BatchOff} {
		s := newSteady(t, 20, 40, batch)
		before := s.learner.history.Values()
		noAllocs(t, batch.String(), func() { s.cycle(t, true) })
		if s.learner.history.Values()-before < 1000*20*9/10 || s.acceptors[0].low == 0 ||
			s.learner.Counters.Repeats != 0 {
			t.Errorf("%v: no steady state: %d values delivered, low watermark %d, %d repeats",
				batch, s.learner.history.Values()-before, s.acceptors[0].low,
				s.learner.Counters.Repeats)
		}
		noAllocs(t, batch.String()+", idle", func() { s.cycle(t, false) })
	}
}

// Writing and reading a frame with every kind of message allocates nothing.
func TestCodecAllocatesNothing(t *testing.T) {
	buf := make([]byte, 1500)
	all := samples()
	var w FrameWriter
	noAllocs(t, "a frame", func() {
		w.Start(buf, FrameHeader{Cluster: 7, Group: 1, Sender: 1, Destination: 4,
			Seat: FirstEpoch})
		for i := range all {
			w.Append(&all[i])
		}
		_, rest, drop := ParseFrame(buf[:w.Finish()], 7, 1)
		var m Message
		for len(rest) > 0 && drop == DropNone {
			rest, drop = Decode(rest, &m)
		}
		if drop != DropNone {
			t.Fatal(drop)
		}
	})
}

// Phase 1, refusals and repair allocate nothing either.
func TestRareWorkAllocatesNothing(t *testing.T) {
	s := newSteady(t, 20, 40, BatchFrame)
	out := NewOutbox()
	low := s.acceptors[0].low
	ask := []Message{
		{Kind: wire.KindPrepare, From: 4, Ballot: wire.MakeBallot(90, 4), Instance: low},
		{Kind: wire.KindRepeat, From: 5, Instance: low, Until: low + 64, Flags: wire.FlagValues},
		{Kind: wire.KindRepeat, From: 5, Instance: low, Until: low + 64},
		{Kind: wire.KindAccept, From: 4, Ballot: wire.MakeBallot(1, 4)},
	}
	noAllocs(t, "acceptor", func() {
		out.Reset()
		s.acceptors[0].Step(s.now, ask, out)
	})
	s.proposer.GrantRounds(1<<20, 1<<21)
	before := s.proposer.Counters.Prepares
	noAllocs(t, "phase 1", func() {
		out.Reset()
		s.now += 1e9
		s.proposer.prepare(s.now, election.Reason{}, out)
		s.proposer.Step(s.now, []Message{{Kind: wire.KindPreempted, FromSeat: 1, From: 1,
			Ballot: s.proposer.window.Ballot(), Promised: s.proposer.window.Ballot() + 1<<16}}, out)
	})
	if n := s.proposer.Counters.Prepares - before; n < 1000 {
		t.Errorf("%d phases 1 begun", n)
	}
}

// A full table opens, resumes and replaces sessions without allocating.
func TestSessionsAllocateNothing(t *testing.T) {
	table := session.NewTable(100, 50)
	token := make([]byte, wire.TokenSize)
	i := Instance(0)
	noAllocs(t, "open and apply", func() {
		i++
		le.PutUint64(token, uint64(i))
		v := Value{Client: ClientID(i % 150), Kind: ValueOpen, Data: token}
		a := table.Change(&v, i)
		v = Value{Client: v.Client, Sequence: 1, Oldest: 1, Generation: max(1, a.Generation)}
		table.Apply(&v, i)
	})
	if table.Len != 100 {
		t.Errorf("%d sessions", table.Len)
	}
}
