package recovery

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/storage"
	"wirepaxos/paxos/internal/shell/verify"
)

// A new cluster begins from damaged state alone only with --keep: whether the journal is damaged
// now, or a start has set it aside and recorded the loss.
func TestDamagedStateNeedsKeep(t *testing.T) {
	for _, ending := range []string{".learner.log-1", ".learner-loss"} {
		e := newEnded(t)
		e.leaves(learner5, cluster.Learner, 0, records(0, 2, 0)...)
		s := e.state(learner5)
		s.Close()
		path := filepath.Join(e.dir, s.Base()+ending)
		if err := os.WriteFile(path, []byte("damaged"), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := e.recover(); !strings.Contains(fmt.Sprint(err), "the loss with --keep 5") {
			t.Fatalf("%s: %v", ending, err)
		}
		dirs := e.dirs()
		dirs.Keep = uint16(learner5)
		if _, err := dirs.BeginAnew(e.file, 77, &e.told); err != nil {
			t.Errorf("%s, with --keep: %v", ending, err)
		}
	}
}

// The refusal advises the choice that loses least, also if that state is not confirmed.
func TestRefusalNamesTheFurthestState(t *testing.T) {
	e, original := newEnded(t), records(0, 30, ballot4)
	e.leaves(learner5, cluster.Learner, 0, original[:2]...)
	e.checkpoints(learner7, "state of 7", original...)
	e.leaves(learner7, cluster.Learner, 0)
	s := e.state(learner7)
	e.must(storage.WriteRecord(s, verify.Record{Health: verify.Disputed}))
	s.Close()
	if err := e.recover(); !strings.Contains(fmt.Sprint(err), "with --keep 7") {
		t.Error(err)
	}
}
