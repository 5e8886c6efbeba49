package paxos

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"

	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// durable is an acceptor with a log in memory, and what it is configured with.
type durable struct {
	*Acceptor
	cfg     AcceptorConfig
	out     *Outbox
	records []Record
	now     Time
}

func newDurable() *durable {
	m := speedMembers
	m.Durable = true
	d := &durable{out: NewOutbox(), cfg: AcceptorConfig{ID: 1, Seat: FirstEpoch, Members: m,
		Window: 64, ValueBytes: 1 << 16, MTU: MinMTU, MaxValue: 2000, Aggregate: true}}
	d.Acceptor, d.out.Log = NewAcceptor(d.cfg), make([]Record, 0, 64)
	return d
}

// step steps the acceptor with a log that has room bytes left, and appends to it.
func (d *durable) step(room int, in ...Message) {
	d.now++
	d.out.Reset()
	d.out.Room = room
	d.Step(d.now, in, d.out)
	for _, r := range d.out.Log {
		r.Data = bytes.Clone(r.Data)
		d.records = append(d.records, r)
	}
}

// restart returns an acceptor that continues from a log.
func (d *durable) restart(t *testing.T, records []Record) *Acceptor {
	t.Helper()
	a := NewAcceptor(d.cfg)
	a.Restore(LogState{Promised: d.promised, PromisedTo: d.promisedTo, Low: d.low,
		Seat: d.joinEpoch, Members: d.members})
	for i := range records {
		if err := a.Replay(&records[i]); err != nil {
			t.Fatal(err)
		}
	}
	return a
}

// same checks that two acceptors remember the same.
func (d *durable) same(t *testing.T, a *Acceptor) {
	t.Helper()
	for i := d.low; i <= d.low+d.mask; i++ {
		old, s := d.slot(i), a.slot(i)
		same := old == nil && s == nil
		if old != nil && s != nil {
			same = old.ballot == s.ballot &&
				bytes.Equal(d.values.Get(old.at, old.length), a.values.Get(s.at, s.length))
		}
		if !same {
			t.Fatalf("instance %d: %+v after the restart, %+v before", i, s, old)
		}
	}
	if a.stored != d.stored || a.high != d.high {
		t.Fatalf("%d stored below %d after the restart, %d below %d before", a.stored, a.high,
			d.stored, d.high)
	}
}

// randomAccept returns an Accept of a ballot near the promised one. A ballot has one value for an
// instance.
func (d *durable) randomAccept(r *rand.Rand) Message {
	b := wire.MakeBallot(max(1, d.promised.Round())+r.Uint64N(2), 4)
	i := d.low + Instance(r.Uint64N(40))
	value := bytes.Repeat([]byte{byte(b.Round() / 8), byte(i)}, 10+int(i)%80)
	return Message{Kind: wire.KindAccept, From: 4, FromIncarnation: 9, FromSeat: 1, Ballot: b,
		Instance: i, Low: d.low, Total: uint32(len(value)), Data: value}
}

// Whatever an acceptor does, its log brings back all that it promised and accepted. So does the
// part of the log from the beginning of a rewrite on.
func TestAcceptorComesBackFromItsLog(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	d := newDurable()
	rewrites, began := 0, 0
	for step := range 20000 {
		m := d.randomAccept(r)
		switch r.IntN(20) {
		case 0:
			m = Message{Kind: wire.KindPrepare, From: 4, FromIncarnation: 9, FromSeat: 1,
				Ballot: m.Ballot + 1<<16}
		case 1:
			m = Message{Kind: wire.KindHeartbeat, From: 4, Ballot: d.promised, FromIncarnation: 9,
				FromSeat: 1, Low: d.low + Instance(r.Uint64N(20))}
		}
		d.step(r.IntN(1<<15), m)
		if step%10 == 0 {
			d.same(t, d.restart(t, d.records))
		}
		switch {
		case !d.Rewriting() && began > 0:
			d.records = slices.Delete(d.records, 0, began)
			d.same(t, d.restart(t, d.records))
			began = 0
			rewrites++
		case began == 0 && len(d.records) > 1000:
			began = len(d.records)
			d.Rewrite()
		}
	}
	if rewrites < 10 {
		t.Errorf("%d rewrites only", rewrites)
	}
}

// A rewrite logs no more in a step than it may, and loses nothing by waiting.
func TestRewriteKeepsToItsShare(t *testing.T) {
	d := newDurable()
	for i := range Instance(6) {
		d.step(1<<20, Message{Kind: wire.KindAccept, From: 4, FromIncarnation: 9, FromSeat: 1,
			Ballot: wire.MakeBallot(1, 4), Instance: i, Total: 3, Data: []byte("abc")})
	}
	d.Rewrite()
	for _, c := range []struct{ share, records int }{
		{-5, 0}, {1, 1}, {2 * outbox.LogSize(3), 2}, {1 << 30, 3},
	} {
		before := len(d.records)
		d.LimitRewrite(c.share)
		d.step(1 << 20)
		if n := len(d.records) - before; n != c.records || d.Rewriting() == (n == 3) {
			t.Errorf("%d records for a share of %d bytes, want %d", n, c.share, c.records)
		}
	}
}

// With a full WAL an acceptor changes nothing and does not answer. The reserve is for promises and
// the instance at the low watermark.
func TestFullLogIsALostMessage(t *testing.T) {
	d := newDurable()
	b := wire.MakeBallot(1, 4)
	accept := func(i Instance) Message {
		return Message{Kind: wire.KindAccept, From: 4, FromIncarnation: 9, FromSeat: 1, Ballot: b,
			Instance: i, Total: 3, Data: []byte("abc")}
	}
	for _, c := range []struct {
		name  string
		room  int
		m     Message
		taken bool
	}{
		{"a promise without room", outbox.RecordOverhead - 1,
			Message{Kind: wire.KindPrepare, From: 4, Ballot: b}, false},
		{"a vote in the reserve", d.wal.reserve + outbox.LogSize(3) - 1, accept(1), false},
		{"the low instance without room", outbox.LogSize(3) - 1, accept(0), false},
		{"the low instance in the reserve", outbox.LogSize(3), accept(0), true},
		{"a vote beside the reserve", d.wal.reserve + outbox.LogSize(3), accept(1), true},
		{"a promise in the reserve", outbox.RecordOverhead, Message{Kind: wire.KindPrepare, From: 4,
			Ballot: b + 1<<16}, true},
	} {
		full := d.Counters.LogFull
		promised := d.promised
		stored := d.stored
		d.step(c.room, c.m)
		taken := d.promised != promised || d.stored != stored
		if taken != c.taken || taken != (len(d.out.Log) == 1) || taken != (len(d.out.After) > 0) ||
			len(d.out.Now) > 0 || taken == (d.Counters.LogFull > full) {
			t.Errorf("%s: taken %v; the log gets %v, answers are %v and %v", c.name, taken,
				d.out.Log, d.out.Now, d.out.After)
		}
	}
}

// A retry and another page of a promise need no record. A higher ballot for the same value needs
// one without its bytes.
func TestLogHasEachVoteOnce(t *testing.T) {
	d := newDurable()
	accept := Message{Kind: wire.KindAccept, From: 4, FromIncarnation: 9, FromSeat: 1,
		Ballot: wire.MakeBallot(1, 4), Total: 3, Data: []byte("abc")}
	d.step(1<<20, accept)
	d.step(1<<20, accept)
	accept.Ballot = wire.MakeBallot(2, 4)
	prepare := Message{Kind: wire.KindPrepare, From: 4, FromIncarnation: 9, FromSeat: 1,
		Ballot: accept.Ballot}
	d.step(1<<20, prepare, prepare)
	d.step(1<<20, accept)
	var kinds []RecordKind
	for _, r := range d.records {
		kinds = append(kinds, r.Kind)
	}
	if !slices.Equal(kinds, []RecordKind{outbox.RecordAccept, outbox.RecordPromise,
		outbox.RecordAgain}) {
		t.Errorf("the log has %v", d.records)
	}
}

// A restarted acceptor sends its votes to all learners at once, before they register again.
func TestRestartedAcceptorTellsLearners(t *testing.T) {
	d := newDurable()
	d.Acceptor = d.restart(t, nil)
	d.step(1<<20, Message{Kind: wire.KindAccept, From: 4, FromIncarnation: 9, FromSeat: 1,
		Ballot: wire.MakeBallot(1, 4)})
	if !slices.ContainsFunc(d.out.After, func(m Message) bool { return m.To == 5 }) {
		t.Errorf("learner 5 is not told: %v", d.out.After)
	}
}

// A log that holds more instances than the acceptor may is refused with what to change. One with
// more bytes is taken whole.
func TestLogOfAnotherConfiguration(t *testing.T) {
	d := newDurable()
	far := Record{Kind: outbox.RecordAccept, Ballot: 1, Instance: 64}
	if err := d.Replay(&far); err == nil {
		t.Error("an instance beyond the window was taken")
	}
	valueOf := func(i Instance) []byte { return bytes.Repeat([]byte{byte(1 + i)}, 40_000) }
	for i := range Instance(5) {
		large := Record{Kind: outbox.RecordAccept, Ballot: 1, Instance: i, Data: valueOf(i)}
		if err := d.Replay(&large); err != nil {
			t.Fatal(err)
		}
	}
	for i, s := range d.slots[:5] {
		if !bytes.Equal(d.values.Get(s.at, s.length), valueOf(Instance(i))) {
			t.Errorf("the value of instance %d has changed", i)
		}
	}
	if d.Replay(&Record{Kind: outbox.RecordAgain, Ballot: 2, Instance: 5}) == nil {
		t.Error("a vote without its value was taken")
	}
}

// An acceptor that restarts before it has logged anything still begins at `first`.
func TestRestartedBeforeTheFirstPromise(t *testing.T) {
	d := newDurable()
	d.cfg.Members.First = 100
	a := NewAcceptor(d.cfg)
	if a.Restore(LogState{}); a.Low() != 100 || a.High() != 100 {
		t.Errorf("low %d, high %d, want 100", a.Low(), a.High())
	}
}

// A new member restarts after it was admitted, and before its join epoch is on disk. Its WAL has
// the admitted identity, so it votes again (M6). One that lost its WAL does not.
func TestNewcomerTakesItsSeatAfterARestart(t *testing.T) {
	d := newDurable()
	next, _ := wire.ApplyChange(&d.members,
		&wire.Change{Epoch: FirstEpoch + 1, Out: 1, In: 1, Identity: 7}, 0, 8)
	told := NewOutbox()
	outbox.SendMembers(&next, d.cfg.ID, told)
	for _, c := range []struct {
		log  LogState
		seat Epoch
	}{{LogState{Identity: 7, Members: d.members}, next.Epoch},
		{LogState{Identity: 9, Members: d.members}, 0}} {
		d.cfg.Seat, d.cfg.Identity = 0, 8
		d.Acceptor = NewAcceptor(d.cfg)
		d.Restore(c.log)
		if d.step(1<<20, told.Now...); d.Seat() != c.seat {
			t.Errorf("seat %d by identity %d, want %d", d.Seat(), c.log.Identity, c.seat)
		}
	}
}

// An answered heartbeat whose low watermark ends a change says that this is on disk (M7). So it
// waits for the record of the membership.
func TestEndOfAChangeIsLogged(t *testing.T) {
	d := newDurable()
	next, ok := wire.ApplyChange(&d.members,
		&wire.Change{Epoch: FirstEpoch + 1, Out: 3, In: 3, Identity: 7}, 0, 8)
	if !ok {
		t.Fatal("no change")
	}
	told := NewOutbox()
	outbox.SendMembers(&next, d.cfg.ID, told)
	beat := Message{Kind: wire.KindHeartbeat, From: 4, FromIncarnation: 9,
		Ballot: wire.MakeBallot(1, 4), Low: next.From, Epoch: next.Epoch}
	d.clock.Ballot = beat.Ballot // the log has it
	d.step(1<<20, told.Now...)
	if d.members.Epoch != next.Epoch || len(d.out.Log) != 1 {
		t.Fatalf("epoch %d, log %v", d.members.Epoch, d.out.Log)
	}
	for _, c := range []struct{ room, records, answers int }{{0, 0, 0}, {1 << 20, 1, 1},
		{1 << 20, 0, 1}} {
		d.step(c.room, beat)
		if len(d.out.Log) != c.records || len(d.out.After) != c.answers {
			t.Errorf("with room for %d bytes: log %v, answers %v", c.room, d.out.Log, d.out.After)
		}
	}
}
