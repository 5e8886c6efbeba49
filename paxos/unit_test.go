package paxos

import (
	"math/bits"
	"testing"

	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/register"
	"wirepaxos/paxos/internal/core/wire"

	"github.com/cespare/xxhash/v2"
	"github.com/zeebo/xxh3"
)

// A learner reports to the leader every ReportEvery instances, however large its window is. A new
// leader then has little to propose again.
func TestLearnerReportsOften(t *testing.T) {
	l, out := singleLearner(1<<16), NewOutbox()
	l.Step(0, nil, out)
	var told Instance
	for i := range Instance(3 * register.ReportEvery) {
		out.Reset()
		l.Step(1, chosen(i, batchOf(1, 1, 'x')), out)
		for _, m := range out.Now {
			if m.Kind == wire.KindHi && m.To == 4 && m.Flags&wire.FlagUpdate != 0 {
				told = m.Instance
			}
		}
		if l.window.Next() != i+1 || l.window.Next()-told > register.ReportEvery+1 {
			t.Fatalf("delivered below %d, and the leader knows of %d", l.window.Next(), told)
		}
	}
}

// A follower whose rounds are all below the leader's ballot asks for higher ones at once, not only
// when it must take over.
func TestFollowerHasRoundsReady(t *testing.T) {
	p := pairProposer(0)
	p.GrantRounds(1, 5)
	out := NewOutbox()
	beat := func(now Time, round uint64) {
		out.Reset()
		p.Step(now, []Message{{Kind: wire.KindHeartbeat, From: 5, FromIncarnation: 1, FromSeat: 1,
			Ballot: wire.MakeBallot(round, 5)}}, out)
	}
	beat(1e6, 3)
	if least, want := p.WantRounds(); want {
		t.Errorf("it asks for rounds from %d on and has 4", least)
	}
	beat(2e6, 9)
	if least, want := p.WantRounds(); !want || least != 10 {
		t.Errorf("it wants (%v) rounds from %d on, the leader's is 9", want, least)
	}
	p.GrantRounds(10, 14)
	beat(3e6, 9)
	if _, want := p.WantRounds(); want {
		t.Error("it asks for more than it was given")
	}
}

// A client that may use only its own sessions cannot submit in those of others, nor take them over:
// their ids go over the wire for everybody to read.
func TestConfinedClient(t *testing.T) {
	p, out := NewProposer(ProposerConfig{ID: 4, Members: single, Window: 16, ValueBytes: 8192,
		QueueBytes: 8192, InFlight: 8, MTU: 512, Heartbeat: 1e6, Retry: 1e7, LeaderTimeout: 5e7,
		Lease: 1e9, Confined: SetOf(50)}, 0), NewOutbox()
	for _, c := range []struct {
		from, owner NodeID
		refused     bool
	}{{50, 50, false}, {50, 51, true}, {51, 50, false}} {
		for _, kind := range []ValueKind{ValueData, ValueOpen, ValueClose} {
			v := Value{Kind: kind, Client: wire.MakeClientID(c.owner, 1<<63|77), Node: c.from,
				Generation: 1}
			switch kind {
			case ValueData:
				v.Sequence, v.Oldest = 1, 1
			case ValueOpen:
				v.Data = make([]byte, 8)
			}
			batch := make([]byte, 64)
			out.Reset()
			p.Step(1, []Message{{Kind: wire.KindSubmit, From: c.from,
				Data: batch[:PutValue(batch, 0, &v)]}}, out)
			if len(out.Now) == 0 || (out.Now[0].Reason == wire.ReasonMalformed) != c.refused {
				t.Errorf("%+v, kind %d: answer %+v", c, kind, out.Now)
			}
		}
	}
}

// The running hash is as PROTOCOL.md defines it: over runs of delivered values. A value that is not
// delivered ends a run, and so does the end of a batch.
func TestRunningHash(t *testing.T) {
	l, out := singleLearner(16), NewOutbox()
	want, digest := uint64(0), xxhash.Sum64
	for i, c := range []struct {
		batch string
		runs  []string
	}{
		{"9:1:a,9:2:b", []string{"9:1:a,9:2:b"}},
		{"9:3:c", []string{"9:3:c"}},
		{"9:4:d,9:2:b,9:5:e,9:6:f", []string{"9:4:d", "9:5:e,9:6:f"}},
		{"9:1:a,9:2:b", nil},
		{"7:1:x,9:7:g,7:2:y", []string{"9:7:g"}}, // 7 has no session
		{"9:8:h", []string{"9:8:h"}},             // at the level of XXH3
	} {
		if i == 5 {
			l.level.Raise(Level{Library: wire.LevelXXH3})
			digest = xxh3.Hash
		}
		batch, err := parseBatch(c.batch)
		if err != nil {
			t.Fatal(err)
		}
		out.Reset()
		l.Step(1, chosen(Instance(i), batch), out)
		for _, run := range c.runs {
			bytes, _ := parseBatch(run)
			want = (want<<29 | want>>35 ^ digest(bytes)) * 0x9fb21c651e98df25
		}
		if at, _, hash := l.Delivered(); at != Instance(i)+1 || hash != want {
			t.Fatalf("%s: delivered below %d, hash %x, want %x", c.batch, at, hash, want)
		}
	}
}

// A commit record has the digest that FORMAT.md gives for its level, and names only its own batch.
func TestCommitDigests(t *testing.T) {
	values := batchOf(1, 300, 'x')
	stamp := make([]byte, wire.TimeSize)
	wire.PutTime(stamp, 5, wire.MakeBallot(1, 4))
	stamped := append(stamp, values...)
	for _, c := range []struct {
		level uint32
		batch []byte
		want  uint64
	}{
		{wire.LevelXXH3 - 1, values, xxhash.Sum64(values)},
		{wire.LevelXXH3 - 1, stamped, xxhash.Sum64(stamped)},
		{wire.LevelXXH3, values, xxh3.Hash(values)},
		{wire.LevelXXH3, stamped, bits.RotateLeft64(xxh3.Hash(stamp), 29) ^ xxh3.Hash(values)},
	} {
		l, out := singleLearner(16), NewOutbox()
		l.copied = true // so that it logs
		out.Log, out.Room = make([]Record, 0, 1), 1<<10
		l.level.Raise(Level{Library: c.level})
		l.Step(1, chosen(0, c.batch), out)
		got := outbox.DigestOf(&out.Log[0])
		if got != c.want || !wire.IsCommitted(c.batch, got) {
			t.Errorf("level %d, %d bytes: digest %x, want %x", c.level, len(c.batch), got, c.want)
		}
		for at := range c.batch {
			c.batch[at]++
			if wire.IsCommitted(c.batch, got) {
				t.Errorf("level %d: the digest also fits with another byte %d", c.level, at)
			}
			c.batch[at]--
		}
	}
}
