package paxos

import (
	"testing"

	"wirepaxos/paxos/internal/core/election"
	"wirepaxos/paxos/internal/core/logclock"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// lastClock returns what the log has of the clock.
func (d *durable) lastClock() (of Ballot, at Time, n int) {
	for _, r := range d.records {
		if r.Kind == outbox.RecordClock {
			of, at = Ballot(le.Uint64(r.Data)), Time(le.Uint64(r.Data[8:]))
			n++
		}
	}
	return of, at, n
}

// An acceptor with a log answers a new leader only once it has logged its clock. After a restart
// the clock runs on from the log, whatever the acceptor's own shows. PROTOCOL.md, T2.
func TestClockIsLogged(t *testing.T) {
	d := newDurable()
	beat := Message{Kind: wire.KindHeartbeat, From: 4, FromIncarnation: 9,
		Ballot: wire.MakeBallot(1, 4), Age: 5000}
	if d.step(0, beat); len(d.out.After) != 0 || d.clock.Ballot != 0 {
		t.Errorf("the log has no room, and the acceptor answers %v", d.out.After)
	}
	for range 3 {
		d.step(1<<20, beat)
	}
	if of, at, n := d.lastClock(); of != beat.Ballot || at != 5000 || n != 1 ||
		len(d.out.After) != 1 {
		t.Errorf("after 3 heartbeats the log has %d clocks, the last %v at %d", n, of, at)
	}
	d.now += clockLogInterval
	d.step(1<<20, acceptOf(beat.Ballot, 0, batchOf(1, 1, 'a')))
	d.step(1<<20, acceptOf(beat.Ballot, 1, batchOf(2, 1, 'b')))
	of, at, n := d.lastClock()
	if n != 2 || at != 5000+clockLogInterval*999/1000+1 {
		t.Errorf("after a pause the log has %d clocks, the last at %d", n, at)
	}
	a, out := NewAcceptor(d.cfg), NewOutbox()
	a.Restore(LogState{Seat: FirstEpoch, Members: d.members, Clock: of, Time: at})
	a.Step(7e9, nil, out)
	a.Step(7e9+10, nil, out)
	if a.clock.Ballot != of || a.clock.Read(7e9+10) != at+10 {
		t.Errorf("%+v after a restart, the log has %d", a.clock, at)
	}
}

// A heartbeat that arrives again much later does not put the clock back. The next leader would go
// on from there, and the replicated clock would stand still for as long.
func TestClockOfALateHeartbeat(t *testing.T) {
	d := newDurable()
	beat := Message{Kind: wire.KindHeartbeat, From: 4, FromIncarnation: 9,
		Ballot: wire.MakeBallot(1, 4), Age: 5000}
	late := beat
	for ; beat.Age < 9000; beat.Age += 1000 {
		d.now += 999 // and step adds 1
		d.step(1<<20, beat)
	}
	d.step(1<<20, late)
	if at := d.clock.Read(d.now); at != 8001 || len(d.out.After) != 1 {
		t.Errorf("the clock shows %d, and the acceptor answers %v", at, d.out.After)
	}
}

// A snapshot carries the log clock and its ballot, which decides whose batches are outdated.
// PROTOCOL.md, T6.
func TestTimeIsState(t *testing.T) {
	l, out := singleLearner(16), NewOutbox()
	openSession(l, 9)
	timed := func(ticks uint64, of Ballot, sequence uint64) []byte {
		b := make([]byte, wire.TimeSize)
		wire.PutTime(b, ticks, of)
		return append(b, batchOf(sequence, 1, 'a')...)
	}
	l.Step(0, chosen(0, timed(70, wire.MakeBallot(3, 4), 1)), out)
	s := l.State(nil)
	other := singleLearner(16)
	if err := other.Restore(&s); err != nil {
		t.Fatal(err)
	}
	for _, x := range []*Learner{l, other} {
		x.Step(0, chosen(1, timed(90, wire.MakeBallot(2, 4), 2)), out)
		x.Step(0, chosen(2, batchOf(3, 1, 'a')), out)
		if x.Time() != 70*wire.Tick || x.history.Values() != 2 || x.Counters.Overtaken != 1 {
			t.Errorf("%d values at %d ns, %d overtaken", x.history.Values(), x.Time(),
				x.Counters.Overtaken)
		}
	}
}

// The leaders of a new cluster count from 0 again, and its clock goes on from the old one's.
func TestClockOfANewCluster(t *testing.T) {
	l, out := singleLearner(16), NewOutbox()
	l.time = logclock.Learner{Now: 500 * wire.Tick, Ballot: wire.MakeBallot(9, 4)}
	l.group.First = 2
	for i, want := range []Time{500, 500, 503} {
		b := make([]byte, wire.TimeSize)
		wire.PutTime(b, 3, wire.MakeBallot(1, 4))
		l.Step(0, chosen(Instance(i), b), out)
		if l.Time() != want*wire.Tick {
			t.Errorf("instance %d: %d ns, want %d ms", i, l.Time(), want)
		}
	}
}

// Before the low watermark reaches a new membership, a quorum has to answer once more: after that
// nobody asks the old voters. PROTOCOL.md, T4.
func TestClockIsKeptBeforeFrom(t *testing.T) {
	p := pairProposer(0)
	out := NewOutbox()
	now := Time(5e7)
	step := func(in ...Message) {
		now += 1e6
		out.Reset()
		p.Step(now, in, out)
	}
	p.GrantRounds(1, 9)
	p.prepare(now, election.Reason{}, out)
	step(Message{Kind: wire.KindPromise, FromSeat: 1, From: 1, Ballot: p.window.Ballot(),
		Flags: wire.FlagLast})
	first := heard(p.window.Ballot(), now)
	p.group.Membership.From, p.group.QuorumBefore = 10, 1
	p.group.Before = p.group.Current
	p.window.Lead(20, 20)
	hi := Message{Kind: wire.KindHi, From: 6, FromIncarnation: 1, Instance: 20, LeaseMs: 1000}
	if step(hi); p.window.Low() != 0 {
		t.Errorf("low watermark %d before anybody answered", p.window.Low())
	}
	step(first)
	if step(first); p.window.Low() != 0 {
		t.Errorf("low watermark %d by an answer of before", p.window.Low())
	}
	step(heard(p.window.Ballot(), now+1e6))
	if step(); p.window.Low() != 20 {
		t.Errorf("low watermark %d after another answer", p.window.Low())
	}
}
