package paxos

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// journaled is a durable learner with its journal and its application, which lists what it gets.
type journaled struct {
	*Learner
	out     *Outbox
	now     Time
	records []Record
	got     []string
}

func newJournaled() *journaled {
	j := &journaled{out: NewOutbox(), now: 1}
	members := single
	members.Durable = true
	j.Learner = NewLearner(LearnerConfig{ID: 6, Members: members, Window: 64, ValueBytes: 1 << 20,
		MTU: 512, Lease: 1e9, Retry: 1e6, Repair: 1e6, Deliver: func(d *Delivery) {
			j.got = append(j.got, fmt.Sprintf("%d %s", d.Position, d.Data))
		}}, 0)
	j.out.Log = make([]Record, 0, 64)
	return j
}

func (j *journaled) step(room int, in ...Message) {
	j.now += 1e6
	j.out.Reset()
	j.out.Room = room
	j.Step(j.now, in, j.out)
	for _, r := range j.out.Log {
		r.Data = bytes.Clone(r.Data)
		j.records = append(j.records, r)
	}
}

// restart returns a learner that continues from a checkpoint and a journal.
func restart(t *testing.T, s *LearnerState, records []Record) *journaled {
	t.Helper()
	next := newJournaled()
	if err := next.Restore(s); err != nil {
		t.Fatal(err)
	}
	for i := range records {
		next.Redeliver(&records[i], next.out)
	}
	return next
}

// A learner comes back from any checkpoint and the journal as it was. Its application gets again
// what came after the checkpoint.
func TestLearnerComesBackFromItsJournal(t *testing.T) {
	j := newJournaled()
	openSession(j.Learner, 9)
	begin := j.State(nil)
	for i := range Instance(40) {
		// every third value is chosen a second time, and every fifth instance is a no-op
		batch := batchOf(uint64(i)+1-uint64(i%3/2), 3, byte('a'+i%26))
		if i%5 == 4 {
			batch = nil
		}
		j.step(1<<16, chosen(i, batch)...)
		if i%8 != 7 {
			continue
		}
		for _, c := range []struct {
			state LearnerState
			after int // values that the checkpoint has
		}{{begin, 0}, {j.State(nil), len(j.got)}} {
			back := restart(t, &c.state, j.records)
			watermark, values, hash := j.Delivered()
			w, v, h := back.Delivered()
			if w != watermark || v != values || h != hash || back.Sessions() != 1 ||
				!slices.Equal(back.got, j.got[c.after:]) {
				t.Fatalf("at instance %d it comes back with %d values, want %d:\n%q", w, v, values,
					back.got)
			}
		}
	}
}

// Replay ends at the gap that a snapshot left in the journal.
func TestJournalWithAGap(t *testing.T) {
	j := newJournaled()
	openSession(j.Learner, 9)
	begin := j.State(nil)
	for i := range Instance(9) {
		j.step(1<<16, chosen(i, batchOf(uint64(i)+1, 3, 'x'))...)
	}
	back := restart(t, &begin, slices.Delete(slices.Clone(j.records), 4, 6))
	if w, values, _ := back.Delivered(); w != 4 || values != 4 {
		t.Errorf("%d values up to instance %d, want 4 up to 4", values, w)
	}
}

// Under backpressure a learner sleeps, however near the acceptors are.
func TestLearnerRestsWithoutRoom(t *testing.T) {
	j := newJournaled()
	openSession(j.Learner, 9)
	j.step(1 << 16)
	j.step(1<<16, Message{Kind: wire.KindOK, From: 1}, Message{Kind: wire.KindOK, From: 4})
	j.step(0, append(chosen(0, batchOf(1, 3, 'x')), chosen(1, batchOf(2, 3, 'x'))...)...)
	if wait := j.Deadline() - j.now; wait != backpressureRetry {
		t.Errorf("it sleeps for %d ns, want %d", wait, backpressureRetry)
	}
}

// A learner reports an instance only once it is on disk. Delivery waits while the journal is full,
// and resumes by itself.
func TestLearnerReportsWhatIsOnDisk(t *testing.T) {
	j := newJournaled()
	openSession(j.Learner, 9)
	reported := func() (i Instance) {
		j.register.RenewNow()
		j.step(1 << 16)
		for _, m := range j.out.Now {
			if m.Kind == wire.KindHi {
				i = max(i, m.Instance)
			}
		}
		return i
	}
	j.step(1<<16, chosen(0, batchOf(1, 3, 'x'))...)
	if i := reported(); i != 0 || j.window.Next() != 1 {
		t.Errorf("delivered below %d, and reports %d before the disk has it", j.window.Next(), i)
	}
	if j.Saved(1); reported() != 1 {
		t.Error("it does not report what is on disk")
	}
	j.step(outbox.LogSize(0), chosen(1, batchOf(2, 3, 'x'))...)
	if j.window.Next() != 1 || j.Deadline() > j.now+backpressureRetry {
		t.Errorf("without room it delivered below %d; it tries again at %d, now is %d",
			j.window.Next(), j.Deadline(), j.now)
	}
	if j.step(1 << 16); j.window.Next() != 2 {
		t.Error("it does not deliver when there is room again")
	}
}

// Backpressure causes neither repair nor a gap report.
func TestNoRoomIsNoGap(t *testing.T) {
	j := newJournaled()
	openSession(j.Learner, 9)
	b := wire.MakeBallot(1, 4)
	j.step(0, append(chosen(0, batchOf(1, 3, 'x')),
		Message{Kind: wire.KindHeartbeat, From: 4, Ballot: b, High: 1})...)
	for range 1000 {
		j.step(0, Message{Kind: wire.KindHeartbeat, From: 4, Ballot: b, High: 1})
		for _, m := range j.out.Now {
			if m.Kind == wire.KindRepeat || m.Flags&wire.FlagGap != 0 {
				t.Fatalf("it sends %v with flags %d", m.Kind, m.Flags)
			}
		}
	}
	if j.window.Next() != 0 {
		t.Error("it delivered without room")
	}
}

// An acceptor whose values are trimmed soon reuses the start of its ring, and keeps the live ones.
func TestAcceptorKeepsItsRingWarm(t *testing.T) {
	const (
		live   = 20
		size   = 300
		header = 16
	)
	a := NewAcceptor(AcceptorConfig{ID: 1, Seat: FirstEpoch, Members: speedMembers, Window: 64,
		ValueBytes: 1 << 20, MTU: 512})
	batch := func(i Instance) []byte { return batchOf(uint64(i)+1, size, byte('a'+i%26)) }
	out := NewOutbox()
	for i := range Instance(2000) {
		low, value := max(i, live)-live, batch(i)
		out.Reset()
		a.Step(1, []Message{{Kind: wire.KindAccept, From: 4, Ballot: wire.MakeBallot(1, 4),
			Instance: i, Low: low, Epoch: FirstEpoch, Total: uint32(len(value)), Data: value}}, out)
		s := a.slot(low)
		if s == nil || !bytes.Equal(a.values.Get(s.at, s.length), batch(low)) {
			t.Fatalf("instance %d is lost or changed", low)
		}
	}
	quarter := a.values.Size() / 4
	if rest := a.values.Get(quarter-header, uint32(3*quarter)); slices.Max(rest) != 0 {
		t.Error("it has used more than a quarter of its ring")
	}
}
