package paxos

import (
	"bytes"
	"math/rand"
	"testing"

	"wirepaxos/paxos/internal/core/election"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// An acceptor counts the instances of its window that hold a value, with holes and without, however
// far it is trimmed at once.
func TestAcceptorCountsStoredInstances(t *testing.T) {
	rng := rand.New(rand.NewSource(3))
	out := NewOutbox()
	most := uint64(0)
	for round := range 40 {
		a := NewAcceptor(AcceptorConfig{ID: 1, Seat: FirstEpoch, Members: single, Window: 64,
			ValueBytes: 1 << 14, MTU: 280})
		skip, next := []int{0, 20}[round%2], Instance(0) // percent of instances that are missing
		for range 200 {
			if rng.Intn(100) >= skip {
				m := acceptOf(wire.MakeBallot(1, 4), next, []byte("something"))
				m.Low = a.low
				out.Reset()
				a.Step(0, []Message{m}, out)
			}
			if next++; rng.Intn(10) == 0 || next-a.low > 40 {
				a.trim(a.low + Instance(rng.Intn(int(next-a.low)+5)))
				next = max(next, a.low)
			}
			held := uint64(0)
			for i := a.low; i < a.high; i++ {
				if a.slot(i) != nil {
					held++
				}
			}
			if a.stored != held {
				t.Fatalf("round %d: it counts %d instances of [%d, %d), and holds %d",
					round, a.stored, a.low, a.high, held)
			}
			most = max(most, held)
		}
	}
	if most < 30 {
		t.Errorf("it held %d instances at most", most)
	}
}

// The values that an acceptor's messages reference do not change before its next step, even if the
// step trims them and stores others.
func TestStoredIsUnchangedForTheWholeStep(t *testing.T) {
	a := NewAcceptor(AcceptorConfig{ID: 1, Seat: FirstEpoch, Members: single, Window: 64,
		ValueBytes: 2048, MTU: 280})
	out, b := NewOutbox(), wire.MakeBallot(1, 4)
	accept := func(i Instance, fill byte, low Instance) Message {
		m := acceptOf(b, i, bytes.Repeat([]byte{fill}, 150))
		m.Low = low
		return m
	}
	for i := range Instance(8) {
		out.Reset()
		a.Step(0, []Message{accept(i, byte('a'+i), 0)}, out)
	}
	burst := []Message{{Kind: wire.KindRepeat, From: 6, Instance: 0, Until: 8,
		Flags: wire.FlagValues}, {Kind: wire.KindHeartbeat, From: 4, Ballot: b, Low: 8, High: 8}}
	for i := range Instance(12) {
		burst = append(burst, accept(8+i, 'X', 8))
	}
	out.Reset()
	a.Step(0, burst, out)
	shown := 0
	for _, m := range out.After {
		if m.Kind == wire.KindStored {
			shown++
			if !bytes.Equal(m.Data, bytes.Repeat([]byte{byte('a' + m.Instance)}, 150)) {
				t.Errorf("instance %d is shown as %q", m.Instance, m.Data[:8])
			}
		}
	}
	if shown != 8 {
		t.Errorf("%d values shown, want 8", shown)
	}
	out.Reset()
	missing := a.high
	a.Step(0, []Message{accept(missing, 'X', 8)}, out)
	if a.slot(missing) == nil {
		t.Error("the next step does not use the trimmed room either")
	}
}

// Replaced values leave holes in the ring. A full acceptor compacts it instead of refusing for
// ever.
func TestReplacedValuesAreCompacted(t *testing.T) {
	a := NewAcceptor(AcceptorConfig{ID: 1, Seat: FirstEpoch, Members: single, Window: 8,
		ValueBytes: 4096, MTU: 280})
	out := NewOutbox()
	for round := range uint64(200) {
		i := Instance(min(round, 1)) // instance 0 once, then instance 1 again and again
		m := acceptOf(wire.MakeBallot(1+round, 4), i, bytes.Repeat([]byte{byte(round)}, 150))
		for try := range 2 {
			out.Reset()
			a.Step(0, []Message{m}, out)
			if len(out.After) == 1 {
				break
			}
			if try == 1 {
				t.Fatalf("round %d: %v", round, out.Now)
			}
		}
	}
	out.Reset()
	a.Step(0, []Message{{Kind: wire.KindRepeat, From: 6, Until: 2, Flags: wire.FlagValues}}, out)
	for _, m := range out.After {
		if want := byte(199 * m.Instance); !bytes.Equal(m.Data, bytes.Repeat([]byte{want}, 150)) {
			t.Errorf("instance %d: %v", m.Instance, m.Data)
		}
	}
	if len(out.After) != 2 || a.Counters.Compactions == 0 {
		t.Errorf("%d values, %d compactions", len(out.After), a.Counters.Compactions)
	}
}

// The values that a proposer's Accepts reference do not change before its next step, even if the
// step trims their instances.
func TestAcceptIsUnchangedForTheWholeStep(t *testing.T) {
	p := NewProposer(ProposerConfig{
		ID: 4, Members: single, Window: 64, ValueBytes: 1024, QueueBytes: 4096, InFlight: 64,
		MTU: 280, Batch: BatchFrame, Heartbeat: 1e6, Retry: 1e7, LeaderTimeout: 1e8, Lease: 1e9,
	}, 0)
	p.GrantRounds(5, 9)
	out := NewOutbox()
	step := func(in ...Message) {
		out.Reset()
		p.Step(1e9, in, out)
	}
	value := func(n uint64) []byte { return batchOf(n, 120, byte('a'+n)) }
	p.prepare(1e9, election.Reason{Cause: outbox.CauseFirst}, out)
	reported, b := value(1), wire.MakeBallot(1, 4)
	e := make([]byte, wire.PromiseEntrySize)
	wire.PutPromiseEntry(e, wire.PromiseEntry{Ballot: b, Digest: wire.Digest(reported),
		Length: uint32(len(reported))})
	step(Message{Kind: wire.KindPromise, FromSeat: 1, From: 1, Ballot: wire.MakeBallot(5, 4),
		Until: 1, Flags: wire.FlagLast, Data: e}, heard(wire.MakeBallot(5, 4), 1e9))
	in := []Message{
		{Kind: wire.KindStored, FromSeat: 1, From: 1, Ballot: b, Total: uint32(len(reported)),
			Data: reported},
		{Kind: wire.KindTrimmed, From: 1, Low: 1},
	}
	for n := range uint64(8) {
		in = append(in, Message{Kind: wire.KindSubmit, From: 50, Data: value(2 + n)})
	}
	step(in...)
	shown := map[Instance]bool{}
	for _, m := range out.Now {
		if m.Kind != wire.KindAccept {
			continue
		}
		shown[m.Instance] = true
		if !bytes.Equal(m.Data, value(uint64(m.Instance)+1)) {
			t.Errorf("instance %d is shown as %q", m.Instance, m.Data)
		}
	}
	if !shown[0] || len(shown) < 5 || len(shown) > 8 {
		t.Errorf("shown: %v", shown)
	}
	before := p.window.Next()
	if step(); p.window.Next() == before {
		t.Error("the next step does not use the reclaimed room either")
	}
}
