package delivery

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"wirepaxos/internal/stalltest"
	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
)

var await = stalltest.Poll{Pause: time.Millisecond}.Await

// submission is a call of Submit under way.
type submission struct {
	cancel context.CancelFunc
	answer chan error
}

func beginSubmit(t *testing.T, l *Log, w *Writer) (submission, *tray) {
	t.Helper()
	ctx, cancel := context.WithCancel(context.Background())
	s := submission{cancel, make(chan error, 1)}
	go func() {
		_, err := l.Submit(ctx, []byte("x"))
		s.answer <- err
	}()
	tray := &w.submissions.trays[0]
	await(t, "a cell that is asked", func() bool { return tray.state(0).Load() == cellAsked })
	return s, tray
}

// end returns the error of Submit.
func (s *submission) end(t *testing.T) error {
	t.Helper()
	select {
	case err := <-s.answer:
		return err
	case <-time.After(testTimeout):
		t.Fatal("there is no answer")
		return nil
	}
}

func newWriterWithTrays(t *testing.T, dir string) *Writer {
	w := newWriter(t, dir, 100)
	w.submissions = newSubmissions(w.memory[w.file.layout.shared():], &w.file.layout)
	return w
}

// What the learner has not taken yet is taken back when the caller goes.
func TestSubmitGivesUp(t *testing.T) {
	dir := t.TempDir()
	w := newWriterWithTrays(t, dir)
	defer w.Close()
	s, tray := beginSubmit(t, mustOpen(t, dir), w)
	s.cancel()
	if err := s.end(t); !errors.Is(err, NotApplied) || !errors.Is(err, context.Canceled) ||
		strings.Contains(err.Error(), "killed") {
		t.Errorf("taken back: %v", err)
	}
	if tray.state(0).Load() != cellFree {
		t.Error("the cell is not free")
	}
	other := mustOpen(t, dir) // its tray is the second
	ctx, cancel := context.WithCancel(context.Background())
	go func() {
		await(t, "a cell of the second tray", func() bool {
			return w.submissions.trays[1].state(0).CompareAndSwap(cellAsked, cellTaken)
		})
		cancel()
	}()
	if _, err := other.Submit(ctx, nil); !errors.Is(err, Unknown) {
		t.Errorf("given up when it was taken: %v", err)
	}
	w.submissions.trays[1].answer(0, Applied, 5)
	await(t, "the cell is free again", func() bool {
		return w.submissions.trays[1].state(0).Load() == cellFree
	})
	_, err := other.Submit(context.Background(), make([]byte, 101))
	if !errors.Is(err, NotApplied) {
		t.Errorf("a value that is too large: %v", err)
	}
}

// A learner that was killed may have submitted what it had taken, and nothing else.
func TestSubmitSurvivesLearner(t *testing.T) {
	dir := t.TempDir()
	w := newWriterWithTrays(t, dir)
	l := mustOpen(t, dir)
	s, tray := beginSubmit(t, l, w)
	tray.state(0).Store(cellTaken)
	w.die(t)
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if _, err := l.Submit(ctx, nil); !errors.Is(err, NotApplied) ||
		!strings.Contains(err.Error(), "the learner was killed") {
		t.Errorf("without a learner: %v", err)
	}
	w = newWriterWithTrays(t, dir)
	if err := s.end(t); !errors.Is(err, Unknown) {
		t.Errorf("after the learner was killed: %v", err)
	}
	go func() {
		_, err := l.Submit(context.Background(), nil)
		s.answer <- err
	}()
	await(t, "a second value", func() bool {
		t := &w.submissions.trays[0]
		for cell := range t.layout.cells {
			if t.state(cell).Load() == cellAsked {
				return true
			}
		}
		return false
	})
	if err := w.Close(); err != nil {
		t.Error(err)
	}
	if err := s.end(t); !errors.Is(err, NotApplied) || !errors.Is(err, ErrEnded) {
		t.Errorf("after the learner ended: %v", err)
	}
}

// A submitter that was killed leaves its tray to the next one.
func TestTrayIsTakenAgain(t *testing.T) {
	dir := t.TempDir()
	w := newWriterWithTrays(t, dir)
	defer w.Close()
	all := w.submissions.trays
	for i := range all { // as their owners have left them
		all[i].state(0).Store(cellAsked)
		all[i].state(1).Store(cellTaken)
		all[i].state(2).Store(cellAnswered)
	}
	for range all {
		s, err := mustOpen(t, dir).submitting()
		if err != nil {
			t.Fatal(err)
		}
		if n := len(s.free); n != w.file.layout.cells-1 {
			t.Errorf("%d cells are free, want all but the one that the learner has", n)
		}
	}
	if _, err := mustOpen(t, dir).submitting(); err == nil {
		t.Error("there are more submitters than trays")
	}
}

// A value that this learner missed is in the log all the same.
func TestSubmitWithoutPosition(t *testing.T) {
	w := newWriterWithTrays(t, t.TempDir())
	defer w.Close()
	s, tray := w.submissions, &w.submissions.trays[0]
	s.sent[5] = sent{tray: tray, sequence: 5}
	tray.state(0).Store(cellTaken)
	s.Done(10, &client.Outcome{Sequence: 5, Status: paxos.StatusDelivered})
	if s.Fill(s.Deadline()-1, nil); tray.state(0).Load() != cellTaken {
		t.Error("answered before its time")
	}
	s.Fill(10+positionNs, nil)
	if c := tray.cell(0); tray.state(0).Load() != cellAnswered ||
		Status(c.word32(atCellStatus).Load()) != Applied ||
		c.word64(atCellPosition).Load() != NoPosition {
		t.Error("not answered without a position")
	}
	if s.Deadline() != 1<<63-1 {
		t.Error("it still waits for something")
	}
	if s.polls = true; s.Deadline() != 10+positionNs+pollNs {
		t.Error("a loop that does not sleep does not look for submissions")
	}
}
