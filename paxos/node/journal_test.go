package node

import (
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/wal"
)

// A learner whose disk hangs delivers on, also when its journal has no room left, and nobody waits
// for it meanwhile. It comes back by itself.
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
		r.ports["e4"].in = append(r.ports["e4"].in,
			r.frame(4, 7, paxos.Message{Kind: paxos.KindOK}))
		x.pass(5, 7)
		return l.Counts()
	}
	deliver(10)
	if !leaderAnswers() || s.journal.away {
		t.Fatal("it is away although its disk works")
	}
	x.hangs = 7
	deliver(2500) // 250 ms, and more than the journal has room for
	x.pass(5, 7)
	if !slices.Equal(x.diaries[7].entries, x.diaries[5].entries) {
		t.Errorf("it has delivered %d values, others %d", len(x.diaries[7].entries),
			len(x.diaries[5].entries))
	}
	if leaderAnswers() || !s.journal.gap() {
		t.Errorf("others wait for its disk; its journal has a gap: %v", s.journal.gap())
	}
	x.hangs = 0
	for range 1000 {
		deliver(1)
		if leaderAnswers() {
			if at, _, _ := l.Delivered(); s.journal.gap() || at-l.SavedBelow() > 10 {
				t.Errorf("it is back, but delivered below %d, and the disk has it below %d", at,
					l.SavedBelow())
			}
			return
		}
	}
	t.Error("it does not come back")
}

func TestStatusNamesACheckpointThatFails(t *testing.T) {
	x := newExchange(t, cluster.StorageWAL)
	j, failure := x.roleOf(7).journal, errors.New("no space left on device")
	j.beginCheckpoint(x.learner(7))
	j.write = func(io.Writer) error { return failure }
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
	if failure = nil; told() {
		t.Error("the status says so after the checkpoint was written")
	}
	if j.write != nil {
		t.Error("the frozen state stays in memory")
	}
}

// The size of a checkpoint decides when the next one is due.
func TestCheckpointIsMeasured(t *testing.T) {
	x := newExchange(t, cluster.StorageWAL)
	j := x.roleOf(7).journal
	for _, size := range []int64{300_000, 1000} {
		j.beginCheckpoint(x.learner(7))
		j.write = func(w io.Writer) error {
			_, err := w.Write(make([]byte, size))
			return err
		}
		for i := 0; j.saving && i < 2000; i++ {
			x.pass(7)
		}
		if got := j.saved.bytes; j.saving || got < size || got > size+1000 {
			t.Errorf("%d bytes are counted of a state of %d; under way: %v", got, size, j.saving)
		}
	}
}

// The loop tells the writer of a journal in memory when its pause is over, once.
func TestLoopEndsThePauseOfAJournal(t *testing.T) {
	for _, inMemory := range []bool{true, false} {
		x := newExchange(t, cluster.StorageWAL)
		n, j := x.learners[7].node, x.roleOf(7).journal
		j.timed = inMemory
		x.choose(0, 7)
		for range 100 {
			if x.pass(7); j.log.PauseEnds() > x.now {
				break
			}
		}
		x.hangs = 7
		x.choose(0, 7)
		x.pass(7)
		told, end := 0, j.log.PauseEnds()
		n.logWaits = func(*wal.Log) { told++ }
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
