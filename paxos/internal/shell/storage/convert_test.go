package storage

import (
	"os"
	"path/filepath"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/wal"
)

func (x *testLearner) remove(pattern string) {
	paths, _ := filepath.Glob(x.path(pattern))
	if len(paths) == 0 {
		x.t.Fatalf("no file matches %s", pattern)
	}
	for _, path := range paths {
		x.must(os.Remove(path))
	}
}

// toFormat1 replaces the node's log by an empty one of version 1, and an old journal with the
// instances behind the checkpoint. Sixteen of them fill a segment.
func (x *testLearner) toFormat1(batches ...string) {
	x.must(os.RemoveAll(x.path("end"))) // a log need not have one
	var sink *wal.Sink
	for _, role := range []cluster.Roles{cluster.Acceptor, cluster.Learner} {
		store, err := x.nodeLog.OpenStore(x.dir, role)
		x.must(err)
		sink, err = wal.NewSink(store, x.nodeLog.Config)
		x.must(err)
	}
	for i, batch := range batches {
		instance := x.last.at + paxos.Instance(i)
		x.must(sink.Add(&paxos.Record{Kind: outbox.RecordAccept, Instance: instance,
			Data: []byte(batch)}))
		x.must(sink.Close())
	}
}

func (x *testLearner) hasOldJournal() bool {
	paths, _ := filepath.Glob(x.path("learner.log-*"))
	return len(paths) > 0
}

// crashStart starts the learner with a crash after some steps, and reports whether that came.
func (x *testLearner) crashStart(steps int) bool {
	x.steps = steps
	defer func() { x.steps = -1 }()
	return x.start() != nil
}

// The process ends after any step of the change of format. The next one has all that was saved, and
// completes the change.
func TestChangeOfFormatIsCut(t *testing.T) {
	turns := 0
	for steps, done := 0, false; !done; steps++ {
		x, saved := newTestLearner(t), paxos.Instance(3)
		x.toFormat1("a", "b", "c")
		x.remove("log-*") // as after a disaster recovery, which leaves the most steps
		if !x.crashStart(steps) {
			for range turns {
				x.turn()
			}
			turns++
			saved = x.l.SavedBelow()
			done = !x.hasOldJournal()
		}
		if x.Saving() {
			x.must(x.save.work.Do()) // the checkpoint is there, and the removal has begun
			x.remove("learner.log-1")
		}
		x.must(x.start())
		if x.l.SavedBelow() < saved || !x.Resumed || !x.nodeLog.WAL.Shared() {
			t.Fatalf("after %d steps it has %d instances of %d: %v", steps, x.l.SavedBelow(), saved,
				x.Corruption)
		}
		for range 20 {
			x.turn()
		}
		if x.hasOldJournal() {
			t.Fatalf("after %d steps the old journal stays", steps)
		}
	}
}

// Wherever a start has crashed, the next one tells a new directory from one that has lost its logs.
func TestCrashingStartKeepsTrackOfLosses(t *testing.T) {
	for removed, isLoss := range map[string]bool{"*": false, "log-*": true} {
		for steps, crashed := 0, true; crashed; steps++ {
			x := newTestLearner(t)
			x.fill("value", 1)
			x.remove(removed)
			crashed = x.crashStart(steps)
			if x.must(x.start()); x.Loss.Pending() != isLoss {
				t.Errorf("without %s, after %d steps: %v", removed, steps, x.Corruption)
			}
		}
	}
}

// From its first group on, the converted log says how far the old journal reaches.
func TestOldJournalIsMissedAfterTheConversion(t *testing.T) {
	x := newTestLearner(t)
	x.toFormat1("a", "b")
	x.must(x.start())
	x.remove("learner.log-*")
	if x.must(x.start()); x.Corruption == nil {
		t.Errorf("it starts at instance %d without a word", x.l.SavedBelow())
	}
}
