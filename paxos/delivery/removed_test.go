package delivery

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"wirepaxos/internal/tier"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
)

func removeLog(t *testing.T, dir string) {
	if err := os.Remove(filepath.Join(dir, "wirepaxos-log-test")); err != nil {
		t.Fatal(err)
	}
}

func TestRemovedLogComesBack(t *testing.T) {
	f, state := newFile(t, cluster.Replica|cluster.Client)
	dir := t.TempDir()
	defer runCluster(t, f, state, Config{Name: "test", Dir: dir, Bytes: minBytes})()
	ctx, cancel := context.WithTimeout(context.Background(), testTimeout)
	defer cancel()
	for want := range uint64(2) {
		l := mustOpen(t, dir)
		if at, err := l.Submit(ctx, []byte("x")); at != want || err != nil {
			t.Fatalf("position %d, %v; want %d", at, err, want)
		}
		removeLog(t, dir)
		await(t, "the removed log ends", l.Ended)
	}
}

// Values go on arriving during the move, and a submitted one is under way.
func TestRepublishLosesNothing(t *testing.T) {
	dir := t.TempDir()
	w := newWriterWithTrays(t, dir)
	defer w.Close()
	next := uint64(5000) // the log has gone round
	deliver(w, 0, next)
	old := mustOpen(t, dir)
	s, tray := beginSubmit(t, old, w)
	tray.state(0).Store(cellTaken)
	w.submissions.sent[1] = sent{sequence: 1, tray: tray}
	removeLog(t, dir)
	err := w.republish(func(f func()) {
		if next == 5000 {
			if _, err := Open(dir, "test"); !errors.Is(err, errStarting) {
				t.Errorf("the log opens before it is whole: %v", err)
			}
		}
		deliver(w, next, next+10)
		next += 10
		if next == 5040 {
			w.submissions.delivered(&paxos.Delivery{Sequence: 1})
		}
		f()
	})
	if err = errors.Join(err, s.end(t)); err != nil || !old.Ended() {
		t.Fatalf("%v; the old log has ended: %v", err, old.Ended())
	}
	checkRange(t, mustOpen(t, dir), 4000, next)
}

func TestReaderLeavesARemovedLogWithoutALearner(t *testing.T) {
	dir := t.TempDir()
	w := newWriter(t, dir, 0)
	l := mustOpen(t, dir)
	removeLog(t, dir)
	l.file.endIfOrphaned()
	if l.Ended() {
		t.Fatal("the log has ended under its learner")
	}
	next := newWriter(t, dir, 0)
	defer next.Close()
	w.die(t)
	await(t, "the log ends", l.Ended)
	l.stopWatch()
	mustOpen(t, dir) // the successor's file stays
}

func TestHeaderLeavesARemovedLogWithoutALearner(t *testing.T) {
	tier.System(t)
	program, dir := compileReader(t, "gcc", "-std=c11"), t.TempDir()
	w := newWriter(t, dir, 0)
	r := startReader(t, dir, program)
	awaitReader(t, r)
	deliver(w, 0, 10)
	removeLog(t, dir)
	w.die(t)
	checkReader(t, r, 10, false)
}
