package replica

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"wirepaxos/internal/stalltest"
	"wirepaxos/paxos/control"
)

// verifiedJournal is a journal with a digest.
type verifiedJournal struct{ *journal }

func (j verifiedJournal) Digest() func(io.Writer) error { return j.Checkpoint() }

func (d *durable) openVerified(i int) {
	d.t.Helper()
	d.machines[i] = &journal{}
	r, err := Open(Config{File: d.file, Node: uint16(i + 1), StateDir: d.dirs[i],
		Machine: verifiedJournal{d.machines[i]}, VerifyEvery: 100 * time.Millisecond})
	if err != nil {
		d.t.Fatal(err)
	}
	d.replicas[i] = r
}

func (d *durable) awaitStatus(i int, holds func(*control.Status) bool) {
	d.t.Helper()
	var s *control.Status
	var err error
	stalltest.Poll{Pause: time.Millisecond}.Await(d.t, "the wanted status", func() bool {
		s, err = d.replicas[i].process.Status()
		return err == nil && holds(s)
	}, func() string { return fmt.Sprintf("replica %d: %+v, %v", i+1, s, err) })
}

func (d *durable) awaitVerify(i int, holds func(control.VerifyStatus) bool) {
	d.t.Helper()
	d.awaitStatus(i, func(s *control.Status) bool { return holds(*s.Learners[0].Verify) })
}

func (d *durable) awaitWarning(i int, text string, want bool) {
	d.t.Helper()
	d.awaitStatus(i, func(s *control.Status) bool {
		return strings.Contains(fmt.Sprint(s.Trouble), text) == want
	})
}

// obstruct puts a directory in the place of a replica's file. remove takes it away atomically.
func (d *durable) obstruct(i int, ending string) (remove func()) {
	files, _ := filepath.Glob(filepath.Join(d.dirs[i], "*.lock"))
	obstacle := strings.TrimSuffix(files[0], "lock") + ending
	if err := os.MkdirAll(filepath.Join(obstacle, "full"), 0o700); err != nil {
		d.t.Fatal(err)
	}
	return func() {
		if err := os.Rename(obstacle, filepath.Join(d.t.TempDir(), ending)); err != nil {
			d.t.Error(err)
		}
	}
}

// A periodic check finds a wrong state. The replica is not repaired until it has kept its files,
// and a restart does not make it serve meanwhile.
func TestDivergedReplicaKeepsItsFiles(t *testing.T) {
	t.Parallel()
	d := newDurable(t)
	d.file.Timing.Lease = time.Minute // nobody needs a snapshot because the machine is busy
	for i := range 3 {
		d.openVerified(i)
	}
	if _, err := d.replicas[2].Submit(within(t, 5*time.Minute), []byte("right")); err != nil {
		t.Fatal(err)
	}
	remove := d.obstruct(2, "log-obstacle") // a log that cannot be copied, as on a full disk
	d.replicas[2].Peek(func() { d.machines[2].lines = []string{"wrong"} })
	d.awaitVerify(2, func(s control.VerifyStatus) bool { return s.Diverged })
	for range 2 {
		d.awaitWarning(2, "cannot keep its files", true)
		_, err := d.replicas[2].Submit(within(t, 5*time.Minute), []byte("refused"))
		if !errors.Is(err, ErrNotApplied) || !strings.Contains(err.Error(), "differs from") {
			t.Fatalf("a diverged replica answers a command with %v", err)
		}
		d.close(2)
		d.openVerified(2)
	}
	remove()
	d.awaitVerify(2, func(s control.VerifyStatus) bool { return s.Repairs == 1 && !s.Copied })
	if lines := linesOf(t, d.replicas[2], d.machines[2]); len(lines) != 1 || lines[0] != "right" {
		t.Errorf("after the repair it has %q", lines)
	}
	for _, pattern := range []string{"memory.checkpoint", "*.log-*"} {
		if kept, _ := filepath.Glob(filepath.Join(d.dirs[2], "diverged-*", pattern)); kept == nil {
			t.Errorf("%s was not kept", pattern)
		}
	}
}

// A dispute that could not be recorded is recorded at Close. It leaves no health warning behind
// once the disk works again.
func TestRecordIsWrittenAfterAFailure(t *testing.T) {
	t.Parallel()
	d := newDurable(t)
	d.file.Timing.Lease = time.Minute // nobody needs a snapshot because the machine is busy
	var remove [2]func()
	for i := range 2 {
		d.openVerified(i)
	}
	for i := range 2 { // the election needs the state records too
		if _, err := d.replicas[i].Submit(within(t, 5*time.Minute), []byte("right")); err != nil {
			t.Fatal(err)
		}
		remove[i] = d.obstruct(i, "state-1.new")
	}
	d.replicas[0].Peek(func() { d.machines[0].lines = []string{"other"} })
	for i := range 2 {
		d.awaitWarning(i, "cannot record", true)
	}
	p := d.replicas[1].process
	p.Inspect(func() { remove[1](); p.Stop() }) // the loop gets no further try
	d.close(1)
	d.openVerified(1)
	if d.replicas[1].Refusal() == nil {
		t.Error("a restart has ended the dispute")
	}
	// A periodic check can cancel the operator's (D1), who then asks again.
	again := uint64(0)
	d.awaitVerify(0, func(s control.VerifyStatus) bool {
		if s.Disputed && s.Checks >= again {
			again = s.Checks + 3
			if _, err := d.replicas[0].process.AnswerVerify([]string{"keep=1"}); err != nil {
				t.Fatal(err)
			}
		}
		return !s.Disputed
	})
	remove[0]()
	d.awaitWarning(0, "cannot record", false)
}
