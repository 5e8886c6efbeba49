package paxos

import (
	"slices"
	"testing"

	"wirepaxos/paxos/internal/core/lineage"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// branch is a learner that a test feeds a log.
type branch struct{ *journaled }

func newBranch() branch {
	b := branch{newJournaled()}
	openSession(b.Learner, 9)
	return b
}

// add delivers n instances under the ballot of a round: values of a byte, or with 0 no-ops.
func (b branch) add(round uint64, fill byte, n int) branch {
	for range n {
		var batch []byte
		if fill != 0 {
			batch = make([]byte, wire.TimeSize+ValueOverhead+1)
			wire.PutTime(batch, 1, wire.MakeBallot(round, 4))
			PutValue(batch[wire.TimeSize:], 0, &Value{Client: 9, Sequence: b.history.Values() + 1,
				Oldest: b.history.Values() + 1, Generation: 1, Node: 50, Data: []byte{fill}})
		}
		b.Redeliver(&Record{Instance: b.window.Next(), Data: batch}, b.out)
	}
	return b
}

// restarted returns the learner as it comes back from a checkpoint, without samples.
func (b branch) restarted(t *testing.T) branch {
	s := b.State(nil)
	return branch{restart(t, &s, nil)}
}

// withoutTerms returns the learner as it comes back from a checkpoint of 0.2.0.
func (b branch) withoutTerms(t *testing.T) branch {
	b.history.Restore(&lineage.Log{Values: b.history.Values(), Hash: b.history.Hash()})
	return b.restarted(t)
}

func (b branch) hear(other branch) {
	out := outbox.NewOutboxOf(1, 64)
	other.SendHash(6, out)
	out.Now[0].From = 7
	b.step(1<<16, out.Now[0])
}

func backup() branch { return newBranch().add(1, 'a', 10) }

func manyTerms(b branch, n int) branch {
	for round := range n {
		b.add(uint64(10+round), 'z', 2)
	}
	return b
}

// Two learners exchange their hashes. Both stop if their logs have forked, and neither otherwise.
func TestForks(t *testing.T) {
	for _, c := range []struct {
		name   string
		a, b   branch
		forked bool
	}{
		{"the same", backup(), backup(), false},
		{"one is empty", newBranch(), backup(), false},
		{"one lags", backup().add(2, 'b', 3), backup().add(2, 'b', 900).add(3, 'c', 5), false},
		{"one lags by no-ops", backup(), backup().add(2, 0, 300), false},
		{"one lags by more terms than are kept", backup(), manyTerms(backup(), 99), false},
		{"one began in the middle of a term", backup().withoutTerms(t).add(1, 'a', 9),
			backup().add(1, 'a', 5), false},
		{"and lags", backup().withoutTerms(t).add(1, 'a', 5), backup().add(1, 'a', 9), false},
		{"a branch without values", backup().add(2, 0, 3), backup().add(2, 'b', 9), false},

		{"K1: equally far", backup().add(1, 'b', 3), backup().add(1, 'c', 3), true},
		{"K1: a sample", backup().add(1, 'b', 300), backup().add(1, 'c', 700), true},
		{"K2: values against no-ops", backup().add(2, 0, 9), backup().add(1, 'a', 3), true},
		{"K3: the same ballot again", backup().add(2, 'b', 3).restarted(t),
			backup().add(2, 'c', 999).restarted(t), true},
		{"K3: the end of a term is lost", backup().add(1, 'a', 1).restarted(t),
			manyTerms(backup(), lineage.MaxTerms-1).restarted(t), true},
	} {
		for range 2 {
			c.a.hear(c.b)
			c.b.hear(c.a)
		}
		if c.a.Forked() != c.forked || c.b.Forked() != c.forked {
			t.Errorf("%s: forked is %v and %v", c.name, c.a.Forked(), c.b.Forked())
		}
	}
}

// K5: not even an instance that becomes ready in the same step is delivered.
func TestForkEndsDelivery(t *testing.T) {
	a, out := backup().add(1, 'b', 1), NewOutbox()
	backup().add(1, 'c', 1).SendHash(6, out)
	out.Now[0].From = 7
	a.step(1<<16, append(chosen(11, nil), out.Now[0])...)
	want := Event{Kind: EventForked, Instance: 11, Node: 7}
	if a.window.Next() != 11 || !a.Stuck() || !slices.Equal(a.out.Events, []Event{want}) ||
		a.out.Now[0].Kind != wire.KindDelete {
		t.Errorf("it has delivered up to %d, says %v and sends %v", a.window.Next(), a.out.Events,
			a.out.Now)
	}
	if a.CatchUp([]Record{{Instance: 11}}, a.out) != 0 {
		t.Error("it delivers the tail of a snapshot")
	}
}

// K4: a snapshot must not replace values that only this learner has.
func TestSnapshotOfAnotherHistory(t *testing.T) {
	ahead := backup().add(2, 'c', 999).State(nil)
	if a := backup().add(2, 'c', 3); a.Freeze(&ahead) != nil || a.Forked() {
		t.Error("a learner refuses a snapshot of its own history")
	}
	if a := backup().add(2, 'b', 3); a.Freeze(&ahead) == nil || !a.Forked() || a.Frozen() {
		t.Error("a learner takes a snapshot of another history")
	}
}
