package paxos

import (
	"bytes"
	"testing"

	"wirepaxos/paxos/internal/core/ring"
	"wirepaxos/paxos/internal/core/wire"
)

// Learners agree on values of many frames among small ones while frames are lost, doubled and
// reordered, and nodes restart or are cut off.
func TestLargeValues(t *testing.T) {
	for seed := range int64(12) {
		b := newBench(t, seed, benchConfig{
			acceptors: 3 + 2*int(seed%2), proposers: 1 + int(seed%3), learners: 2,
			window: 16 << (seed % 4), batch: BatchMode(seed % 3), maxValue: 12_000,
			dropSlow: seed%2 == 0,
		})
		b.loss, b.dup = float64(seed%3)*0.05, 0.05
		amnesiac := false
		b.drive(100, 60e9, func() {
			b.cut = [MaxNodes]bool{}
			switch b.rng.Intn(6) {
			case 0:
				if !amnesiac {
					amnesiac = true
					b.startAcceptor(b.members.Acceptors[0], true)
				}
			case 1:
				b.startProposer(b.any(b.members.Proposers))
			case 2:
				b.restartLearner()
			case 3:
				b.proposers[b.any(b.members.Proposers)].election.PreVoteAt(b.now)
			case 4:
				b.cut[b.any(b.members.Acceptors)] = true
			case 5:
				b.cut[b.any(b.members.Learners)] = true
			}
		})
		b.settle(100)
		var all FragmentCounters
		for _, l := range b.learners {
			all.Assembled += l.Fragments().Assembled
			all.Malformed += l.Fragments().Malformed
		}
		for _, a := range b.acceptors {
			all.Assembled += a.Fragments().Assembled
			all.Malformed += a.Fragments().Malformed
		}
		if all.Malformed > 0 || all.Assembled < 20 {
			b.fatalf("fragments: %+v", all)
		}
	}
}

// No role allocates in steady state when values travel in fragments.
func TestFragmentsAllocateNothing(t *testing.T) {
	s := newSteady(t, 1, 20_000, BatchInstance)
	before := s.learner.history.Values()
	noAllocs(t, "a cycle", func() { s.cycle(t, true) })
	if done := s.learner.history.Values() - before; done < 950 || s.learner.Counters.Repeats != 0 ||
		s.learner.Fragments().Assembled < 950 {
		t.Errorf("no steady state: %d values delivered, %d repeats", done,
			s.learner.Counters.Repeats)
	}
}

// In one step an acceptor repeats at most repeatFrames frames of values, however many ask, and only
// whole values. It still votes in that step.
func TestRepairHasABudget(t *testing.T) {
	for _, size := range []int{100, 12_000} {
		s := newSteady(t, 1, size, BatchInstance)
		a, out := s.acceptors[0], NewOutbox()
		frames := wire.FrameCount(wire.KindStored, 1500, size+ValueOverhead)
		var in []Message
		for range 30 {
			in = append(in, Message{Kind: wire.KindRepeat, From: 5, Instance: a.low, Until: a.high,
				Flags: wire.FlagValues})
		}
		batch := make([]byte, 64)
		in = append(in, Message{Kind: wire.KindAccept, From: 4, FromIncarnation: 1, FromSeat: 1,
			Ballot: s.proposer.window.Ballot(), Instance: a.high, Low: a.low, Total: 64,
			Data: batch})
		if a.Step(s.now, in, out); out.Dropped != 0 {
			t.Fatalf("%d messages dropped", out.Dropped)
		}
		told, voted := 0, false
		for _, m := range out.After {
			switch m.Kind {
			case wire.KindStored:
				told++
			case wire.KindAccepted:
				voted = true
			}
		}
		if told > repeatFrames || told < repeatFrames-frames || told%frames != 0 || !voted ||
			a.Counters.Deferred == 0 {
			t.Errorf("%d bytes: %d frames told of at most %d, %d a value; voted: %v; %d deferred",
				size, told, repeatFrames, frames, voted, a.Counters.Deferred)
		}
	}
}

// Fragments fit their frames, and only rounding makes the last one shorter.
func TestFragmentsAreEqual(t *testing.T) {
	for _, mtu := range []int{MinMTU, 1472, 8972} {
		for length := 1; length <= MaxValueBytes+ValueOverhead; length++ {
			n := wire.FrameCount(wire.KindAccept, mtu, length)
			size := wire.FragmentSize(length, n)
			last := length - (n-1)*size
			if min(size, length) > wire.Capacity(wire.KindAccept, mtu) || last <= 0 ||
				last > size || size%wire.FragmentUnit != 0 || size-last >= n*wire.FragmentUnit {
				t.Fatalf("%d bytes at MTU %d: %d fragments of %d", length, mtu, n, size)
			}
		}
	}
}

// A value that takes more frames than the whole budget is repeated too, one in a step. Otherwise it
// could never be repaired.
func TestRepairOfAValueOverTheBudget(t *testing.T) {
	const mtu, size = 280, 40_000
	members := Members{Acceptors: []NodeID{1}, Proposers: []NodeID{4}, Learners: []NodeID{5}}
	a := NewAcceptor(AcceptorConfig{ID: 1, Seat: FirstEpoch, Members: members, Window: 64,
		ValueBytes: 1 << 19, MTU: mtu, MaxValue: MaxValueBytes})
	out := NewOutbox()
	batch := make([]byte, size)
	piece := wire.FragmentSize(size, wire.FrameCount(wire.KindAccept, mtu, size))
	for i := range Instance(2) {
		for at := 0; at < size; at += piece {
			m := pieceOf(batch, at, min(piece, size-at))
			m.From = 4
			m.Ballot = wire.MakeBallot(1, 4)
			m.Instance = i
			out.Reset()
			a.Step(0, []Message{*m}, out)
		}
	}
	out.Reset()
	a.Step(0, []Message{{Kind: wire.KindRepeat, From: 5, Until: 2, Flags: wire.FlagValues}}, out)
	told := 0
	for _, m := range out.After {
		if m.Instance == 0 && m.Kind == wire.KindStored {
			told++
		}
	}
	if frames := wire.FrameCount(wire.KindStored, mtu, size); frames <= repeatFrames ||
		told != frames || len(out.After) != told {
		t.Errorf("%d messages, %d of the first value, which takes %d", len(out.After), told, frames)
	}
}

// repairRate lets a learner that missed everything get it from three acceptors, with a round trip
// of half a millisecond. It returns instances per second of virtual time and the ranges asked for.
func repairRate(tb testing.TB, size, instances int) (perSecond float64, repeats uint64) {
	members := Members{Acceptors: []NodeID{1, 2, 3}, Proposers: []NodeID{4}, Learners: []NodeID{5}}
	out := NewOutbox()
	var acceptors [3]*Acceptor
	batch := make([]byte, ValueOverhead+size)
	for k := range acceptors {
		acceptors[k] = NewAcceptor(AcceptorConfig{
			ID: NodeID(k + 1), Seat: FirstEpoch, Members: members, Window: 1 << 13,
			ValueBytes: 1 << 27, MTU: 1500, MaxValue: MaxValueBytes, Aggregate: true,
		})
		for i := range instances {
			PutValue(batch, 0, &Value{Client: 9, Sequence: uint64(i + 1),
				Oldest: max(1, uint64(i)-500), Node: 50, Data: make([]byte, size)})
			out.Reset()
			n := wire.FragmentSize(len(batch), wire.FrameCount(wire.KindAccept, 1500, len(batch)))
			for at := 0; at < len(batch); at += n {
				data := batch[at:min(at+n, len(batch))]
				acceptors[k].Step(0,
					[]Message{{Kind: wire.KindAccept, From: 4, Ballot: wire.MakeBallot(1, 4),
						Instance: Instance(i), Offset: uint32(at), Total: uint32(len(batch)),
						Data: data}}, out)
			}
		}
	}
	l := NewLearner(LearnerConfig{
		ID: 5, Members: members, Window: 1 << 13, ValueBytes: 1 << 23, MTU: 1500,
		MaxValue: MaxValueBytes, Lease: 1e9, Retry: 1e7, Repair: 25e5,
	}, 0)
	learnerOut := NewOutbox()
	l.Step(0, []Message{{Kind: wire.KindHeartbeat, From: 4, Ballot: wire.MakeBallot(1, 4),
		High: Instance(instances)}}, learnerOut)
	const trip = Time(500_000)
	now := Time(0)
	for in := []Message(nil); l.window.Next() < Instance(instances); now += trip {
		learnerOut.Reset()
		if l.Step(now, in, learnerOut); now > 100e9 {
			tb.Fatalf("%d of %d instances after 100 s", l.window.Next(), instances)
		}
		in = in[:0]
		for k, a := range acceptors {
			var asks []Message
			for _, m := range learnerOut.Now {
				if m.Kind == wire.KindRepeat && m.To == NodeID(k+1) {
					m.From = 5
					asks = append(asks, m)
				}
			}
			out.Reset()
			a.Step(now, asks, out)
			for _, m := range out.After {
				m.From = NodeID(k + 1)
				m.FromSeat = FirstEpoch
				m.Data = bytes.Clone(m.Data)
				in = append(in, m)
			}
		}
	}
	return float64(instances) / (float64(now) / 1e9), l.Counters.Repeats
}

// A learner repairs as fast as answers come: a burst of frames each round trip, for values of any
// size.
func TestRepairKeepsPaceWithAnswers(t *testing.T) {
	for _, c := range []struct {
		size, instances int
		least           float64
	}{{64, 8000, 100_000}, {1300, 4000, 100_000}, {65536, 500, 5000}} {
		rate, repeats := repairRate(t, c.size, c.instances)
		t.Logf("values of %d bytes: %.0f instances/s, %d ranges asked for", c.size, rate, repeats)
		if rate < c.least {
			t.Errorf("values of %d bytes: %.0f instances/s in virtual time, want at least %.0f",
				c.size, rate, c.least)
		}
	}
}

// One value more than there are sets, with fragments in turn: all are accepted after a second try.
func TestInterleavedValuesAreAccepted(t *testing.T) {
	const values, size = ring.FragmentSets + 1, 9000
	members := Members{Acceptors: []NodeID{1}, Proposers: []NodeID{4}}
	a := NewAcceptor(AcceptorConfig{ID: 1, Seat: FirstEpoch, Members: members, Window: 128,
		ValueBytes: 1 << 21, MTU: 1500, MaxValue: size})
	out, batch := NewOutbox(), make([]byte, size)
	now := Time(1e9)
	for range 2 {
		for at := 0; at < size; at += 1408 {
			for i := range values {
				m := pieceOf(batch, at, min(1408, size-at))
				m.From = 4
				m.Ballot = wire.MakeBallot(1, 4)
				m.Instance = Instance(i)
				out.Reset()
				a.Step(now, []Message{*m}, out)
				now += 2000
			}
		}
		now += 10e6
	}
	if n := a.Counters.Accepts; n != values {
		t.Errorf("%d of %d values were accepted, %+v", n, values, a.Fragments())
	}
}

// pieceOf is bytes [at, at+n) of a batch as a fragment.
func pieceOf(batch []byte, at, n int) *Message {
	return &Message{Kind: wire.KindAccept, Offset: uint32(at), Total: uint32(len(batch)),
		Data: batch[at : at+n]}
}
