package paxos

import (
	"bytes"
	"testing"

	"wirepaxos/paxos/internal/core/level"
	"wirepaxos/paxos/internal/core/wire"
)

// A checkpoint has the feature level, and replay applies each instance at its original level. A
// program that does not support a level delivers up to the increase, reports it once, and
// unregisters.
func TestLevelOutlivesARestart(t *testing.T) {
	raised := Level{Library: 1, Application: 2}
	j := newJournaled()
	j.level = level.New(raised, false)
	openSession(j.Learner, 9)
	before := j.State(nil)
	var rise [wire.LevelBatchSize]byte
	wire.PutLevelBatch(rise[:], raised)
	for i, batch := range [][]byte{batchOf(1, 3, 'x'), rise[:], batchOf(2, 3, 'x')} {
		j.step(1<<16, chosen(Instance(i), batch)...)
	}
	for _, c := range []struct {
		state LearnerState
		until Instance // where an old program stops
	}{{before, 1}, {j.State(nil), 0}} {
		same, old := newJournaled(), newJournaled()
		same.level = level.New(raised, false)
		if err := same.Restore(&c.state); err != nil {
			t.Fatal(err)
		}
		if err := old.Restore(&c.state); (err == nil) != (c.until > 0) {
			t.Errorf("an old program restores a state of instance %d: %v", c.state.Instance, err)
		}
		for i := range j.records {
			same.Redeliver(&j.records[i], same.out)
			old.Redeliver(&j.records[i], old.out)
		}
		if same.Level() != raised || same.window.Next() != 3 {
			t.Errorf("it comes back at level %v, instance %d", same.Level(), same.window.Next())
		}
		old.step(1 << 16)
		if old.window.Next() != c.until || old.Outdated() == nil || !old.Stuck() ||
			len(old.out.Events) != 1 || old.out.Events[0].Kind != EventOutdated ||
			len(old.out.Now) != len(single.Acceptors)+len(single.Proposers) ||
			old.out.Now[0].Kind != wire.KindDelete {
			t.Errorf("an old program delivers up to %d, says %v and sends %v", old.window.Next(),
				old.out.Events, old.out.Now)
		}
		if old.step(1 << 16); len(old.out.Events)+len(old.out.Now) > 0 ||
			old.Deadline() != wire.Never {
			t.Error("it does not rest")
		}
	}
}

// With HoldLevel a learner's Hi advertises only the level in force.
func TestHoldLevel(t *testing.T) {
	for hold, want := range map[bool]Level{false: {Library: 1}, true: {}} {
		l, out := NewLearner(LearnerConfig{ID: 6, Members: single, Window: 16, ValueBytes: 1 << 14,
			MTU: 400, Level: Level{Library: 1}, HoldLevel: hold}, 0), NewOutbox()
		if l.Tick(0, out); wire.SupportedLevel(&out.Now[0]) != want || l.HoldsLevel() != hold {
			t.Errorf("with hold %v it sends %+v", hold, out.Now[0])
		}
	}
}

// A restored learner evicts by the clock of its checkpoint, before the log has another timestamp.
func TestSessionsKeepTheirClockInACheckpoint(t *testing.T) {
	raised := Level{Library: wire.LevelEviction}
	j, restored := newJournaled(), newJournaled()
	j.level, restored.level = level.New(raised, false), level.New(raised, false)
	openSession(j.Learner, 9)
	var rise [wire.LevelBatchSize]byte
	var stamp [wire.TimeSize]byte
	wire.PutLevelBatch(rise[:], raised)
	wire.PutTime(stamp[:], 20_000, 1)
	j.step(1<<16, chosen(0, rise[:])...)
	j.step(1<<16, chosen(1, stamp[:])...)
	state := j.State(nil)
	if err := restored.Restore(&state); err != nil {
		t.Fatal(err)
	}
	for _, l := range []*Learner{j.Learner, restored.Learner} {
		l.Redeliver(&Record{Instance: 2, Data: batchOf(1, 3, 'x')}, j.out)
	}
	if got, want := restored.State(nil).Sessions, j.State(nil).Sessions; !bytes.Equal(got, want) {
		t.Errorf("the restored learner has\n%x, want\n%x", got, want)
	}
}
