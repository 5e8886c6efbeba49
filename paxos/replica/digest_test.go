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

func (d *durable) awaitVerify(i int, holds func(control.VerifyStatus) bool) {
	d.t.Helper()
	for ctx := within(d.t, 5*time.Minute); ; time.Sleep(time.Millisecond) {
		s, err := d.replicas[i].process.Status()
		if err == nil && holds(*s.Learners[0].Verify) {
			return
		}
		if ctx.Err() != nil {
			d.t.Fatalf("replica %d: %+v, %v", i+1, s, err)
		}
	}
}

// A periodic check finds a wrong state. The replica is not repaired until it has kept its files,
// and a restart does not make it serve meanwhile.
func TestDivergedReplicaKeepsItsFiles(t *testing.T) {
	d := newDurable(t)
	d.file.Timing.Lease = time.Minute // nobody needs a snapshot because the machine is busy
	for i := range 3 {
		d.openVerified(i)
	}
	if _, err := d.replicas[2].Submit(within(t, 5*time.Minute), []byte("right")); err != nil {
		t.Fatal(err)
	}
	// A journal that cannot be copied stands for a full disk.
	files, _ := filepath.Glob(filepath.Join(d.dirs[2], "*.lock"))
	obstacle := strings.TrimSuffix(files[0], "lock") + "learner.obstacle"
	if err := os.Mkdir(obstacle, 0o700); err != nil {
		t.Fatal(err)
	}
	d.replicas[2].Peek(func() { d.machines[2].lines = []string{"wrong"} })
	d.awaitVerify(2, func(s control.VerifyStatus) bool { return s.Diverged })
	for range 2 {
		_, err := d.replicas[2].Submit(within(t, 5*time.Minute), []byte("refused"))
		if !errors.Is(err, ErrNotApplied) || !strings.Contains(err.Error(), "differs from") {
			t.Fatalf("a diverged replica answers a command with %v", err)
		}
		d.close(2)
		d.openVerified(2)
	}
	if err := os.Remove(obstacle); err != nil {
		t.Fatal(err)
	}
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

// A dispute that could not be recorded leaves no health warning behind once the disk works again.
func TestRecordIsWrittenAfterAFailure(t *testing.T) {
	d := newDurable(t)
	d.file.Timing.Lease = time.Minute // nobody needs a snapshot because the machine is busy
	for i := range 2 {
		d.openVerified(i)
	}
	awaitTrouble := func(want bool) {
		for ctx := within(t, 5*time.Minute); ; time.Sleep(time.Millisecond) {
			s, err := d.replicas[0].process.Status()
			if err == nil && strings.Contains(fmt.Sprint(s.Trouble), "cannot record") == want {
				return
			}
			if ctx.Err() != nil {
				t.Fatalf("trouble: %q, %v", s.Trouble, err)
			}
		}
	}
	files, _ := filepath.Glob(filepath.Join(d.dirs[0], "*.lock"))
	obstacle := strings.TrimSuffix(files[0], "lock") + "verify.new"
	if err := os.MkdirAll(filepath.Join(obstacle, "full"), 0o700); err != nil {
		t.Fatal(err)
	}
	d.replicas[0].Peek(func() { d.machines[0].lines = []string{"other"} })
	awaitTrouble(true)
	if _, err := d.replicas[0].process.AnswerVerify([]string{"keep=1"}); err != nil {
		t.Fatal(err)
	}
	d.awaitVerify(0, func(s control.VerifyStatus) bool { return !s.Disputed })
	if err := os.RemoveAll(obstacle); err != nil {
		t.Fatal(err)
	}
	awaitTrouble(false)
}
