package node

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/wal"
)

// A learner whose disk hangs keeps delivering, also with a full write buffer, and the cluster does
// not wait for it. It recovers by itself.
func TestDeliversWithoutItsDisk(t *testing.T) {
	x := newExchange(t, cluster.StorageWAL)
	x.size = 1000
	s, l := x.roleOf(7), x.learner(7)
	deliver := func(n int) {
		for range n {
			x.choose(0, 5, 7)
			x.pass(5, 7)
		}
	}
	leaderAnswers := func() bool {
		r := x.learners[7]
		r.ports["e4"].In = append(r.ports["e4"].In,
			r.frame(4, 7, paxos.Message{Kind: wire.KindOK}))
		x.pass(5, 7)
		return l.Counts()
	}
	deliver(10)
	if !leaderAnswers() || s.journal.Lagging() {
		t.Fatal("it is away although its disk works")
	}
	x.hangs = 7
	deliver(2500) // 250 ms, and more than the journal has room for
	x.pass(5, 7)
	if !slices.Equal(x.diaries[7].entries, x.diaries[5].entries) {
		t.Errorf("it has delivered %d values, others %d", len(x.diaries[7].entries),
			len(x.diaries[5].entries))
	}
	if leaderAnswers() || !s.journal.HasGap() {
		t.Errorf("others wait for its disk; its journal has a gap: %v", s.journal.HasGap())
	}
	x.hangs = 0
	for range 1000 {
		deliver(1)
		if leaderAnswers() {
			if at, _, _ := l.Delivered(); s.journal.HasGap() || at-l.SavedBelow() > 10 {
				t.Errorf("it is back, but delivered below %d, and the disk has it below %d", at,
					l.SavedBelow())
			}
			return
		}
	}
	t.Error("it does not come back")
}

// failingState is an application whose checkpoints end with *err.
type failingState struct {
	State
	err *error
}

func (s failingState) Checkpoint() func(io.Writer) error {
	return func(io.Writer) error { return *s.err }
}

func TestStatusNamesACheckpointThatFails(t *testing.T) {
	x := newExchange(t, cluster.StorageWAL)
	j, failure := x.roleOf(7).journal, errors.New("no space left on device")
	j.State = failingState{j.State, &failure}
	j.BeginCheckpoint(x.learner(7))
	told := func() bool {
		for range 2000 { // longer than the pause between two tries
			x.pass(7)
		}
		s, err := x.learners[7].statusHere()
		if err != nil {
			t.Fatal(err)
		}
		return strings.Contains(strings.Join(s.Trouble, "\n"), "cannot shorten its journal")
	}
	if !told() {
		t.Error("the status does not say so")
	}
	failure = nil
	if told() {
		t.Error("the status says so after the checkpoint was written")
	}
}

// The loop wakes the writer of a journal on tmpfs once, when its group commit delay ends.
func TestLoopEndsThePauseOfAJournal(t *testing.T) {
	for _, inMemory := range []bool{true, false} {
		x := newExchange(t, cluster.StorageWAL)
		n, j := x.learners[7].node, x.roleOf(7).journal.Log()
		j.LoopTimed = inMemory
		x.choose(0, 7)
		for range 100 {
			if x.pass(7); j.WAL.PauseEnds() > x.now {
				break
			}
		}
		x.hangs = 7
		x.choose(0, 7)
		x.pass(7)
		told, end := 0, j.WAL.PauseEnds()
		n.disk.wakeWriter = func(*wal.Log) { told++ }
		if due := n.Deadline(); inMemory && due > end {
			t.Errorf("it sleeps until %d, and the pause ends at %d", due, end)
		}
		for range 100 {
			x.pass(7)
		}
		if told > 1 || (told == 1) != inMemory {
			t.Errorf("in memory: %v; the writer is told %d times", inMemory, told)
		}
	}
}
