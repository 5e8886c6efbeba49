package paxos

import (
	"testing"

	"wirepaxos/paxos/internal/logclock"
	"wirepaxos/paxos/internal/session"
	"wirepaxos/paxos/internal/wire"
)

// A checkpoint has the feature level, and replay applies each instance at its original level. A
// program that does not support a level delivers up to the increase, reports it once, and
// unregisters.
func TestLevelOutlivesARestart(t *testing.T) {
	level := Level{Library: 1, Application: 2}
	j := newJournaled()
	j.cfg.Level = level
	openSession(j.Learner, 9)
	before := j.State(nil)
	var rise [wire.LevelBatchSize]byte
	wire.PutLevelBatch(rise[:], level)
	for i, batch := range [][]byte{batchOf(1, 3, 'x'), rise[:], batchOf(2, 3, 'x')} {
		j.step(1<<16, chosen(Instance(i), batch)...)
	}
	for _, c := range []struct {
		state LearnerState
		until Instance // where an old program stops
	}{{before, 1}, {j.State(nil), 0}} {
		same, old := newJournaled(), newJournaled()
		same.cfg.Level = level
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
		if same.Level() != level || same.next != 3 {
			t.Errorf("it comes back at level %v, instance %d", same.Level(), same.next)
		}
		old.step(1 << 16)
		if old.next != c.until || old.Outdated() == nil || !old.Stuck() ||
			len(old.out.Events) != 1 || old.out.Events[0].Kind != EventOutdated ||
			len(old.out.Now) != old.register.n || old.out.Now[0].Kind != KindDelete {
			t.Errorf("an old program delivers up to %d, says %v and sends %v", old.next,
				old.out.Events, old.out.Now)
		}
		if old.step(1 << 16); len(old.out.Events)+len(old.out.Now) > 0 ||
			old.Deadline() != wire.Never {
			t.Error("it does not rest")
		}
	}
}

// A checkpoint at level 0 has the format from before levels. Older programs reject any other: they
// read an entry of client 0 as a time or a membership.
func TestLevelInAState(t *testing.T) {
	j := newJournaled()
	openSession(j.Learner, 9)
	if s := j.State(nil).Sessions; len(s) != session.EntrySize || le.Uint64(s) != 9 {
		t.Errorf("a state of level 0 has %d bytes, and begins with client %d", len(s), le.Uint64(s))
	}
	j.levels.level = Level{Library: 0, Application: 1}
	entry := j.State(nil).Sessions[:session.EntrySize]
	_, isTime := logclock.Load(entry)
	_, isMembership := DecodeMembership(entry[8:])
	if le.Uint64(entry) != 0 || isTime || isMembership {
		t.Errorf("% x can be read as a time (%v) or a membership (%v)", entry, isTime, isMembership)
	}
}
