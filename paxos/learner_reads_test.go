package paxos

import (
	"testing"

	"wirepaxos/paxos/internal/core/wire"
)

// readsOf is a learner whose only acceptor answers as the test says.
type readsOf struct {
	*Learner
	out *Outbox
}

func newReadsOf() readsOf {
	return readsOf{NewLearner(LearnerConfig{ID: 6, Members: single, Window: 16,
		ValueBytes: 1 << 14, MTU: 400, Lease: 1e9, Retry: 10e6, Repair: 1e9, Seed: 99}, 0),
		NewOutbox()}
}

// ask begins a read whose read index is high, and returns its number.
func (r readsOf) ask(high Instance) uint64 {
	number := r.Read(1e6, r.out)
	r.Step(1e6, []Message{{Kind: wire.KindReadMark, From: single.Acceptors[0], FromIncarnation: 1,
		FromSeat: FirstEpoch, Token: 99 + number, High: high}}, r.out)
	return number
}

// No read runs while the application installs a snapshot.
func TestNoReadsWhileFrozen(t *testing.T) {
	r := newReadsOf()
	number := r.ask(0)
	if err := r.Freeze(&LearnerState{Instance: 8}); err != nil {
		t.Fatal(err)
	}
	if readable := r.Readable(); readable != 0 {
		t.Errorf("reads up to %d may run", readable)
	}
	r.Thaw(&LearnerState{Instance: 8}, 7, r.out)
	if readable := r.Readable(); readable != number {
		t.Errorf("reads up to %d may run, want %d", readable, number)
	}
}

// During a snapshot transfer a learner may deliver a membership change between two steps. A read
// that begins then must not release an earlier one, whose voters may not know what the new ones
// have accepted.
func TestReadMarksOfAnEarlierMembership(t *testing.T) {
	r := newReadsOf()
	number := r.ask(3)
	var data [wire.ChangeSize]byte
	change := wire.Change{Epoch: 2, Out: 1, In: 1, Identity: 7}
	wire.EncodeChange(&change, data[:])
	batch := make([]byte, ValueOverhead+wire.ChangeSize)
	PutValue(batch, 0, &Value{Data: data[:]})
	r.CatchUp([]Record{{Instance: 0, Data: batch}, {Instance: 1}, {Instance: 2}}, r.out)
	later := r.Read(1e6, r.out)
	if readable := r.Readable(); readable >= number {
		t.Errorf("reads up to %d may run: nobody asked membership %d", readable, r.Members().Epoch)
	}
	answer := Message{Kind: wire.KindReadMark, From: 1, FromSeat: 2, Token: 99 + later, High: 20}
	r.window.SkipTo(19) // the membership before holds at no instance that is missing
	if r.Step(1e6, []Message{answer}, r.out); r.Readable() != 0 {
		t.Error("a read runs before the mark of the new membership")
	}
	if r.window.SkipTo(20); r.Readable() != later {
		t.Errorf("reads up to %d may run, want %d", r.Readable(), later)
	}
}
