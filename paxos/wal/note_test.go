package wal

import (
	"bytes"
	"os"
	"testing"

	"wirepaxos/internal/stalltest"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/outbox"
)

// pass lets the writer work for some time, and returns the number of its operations.
func (x *shared) pass(ns int64) (n int) {
	end := x.now + ns
	for n = x.write(); x.IdleAt() <= end; n += x.write() {
		x.now = x.IdleAt()
	}
	x.now = end
	return n
}

// Zeros in place of a write are found once it is a second old, also if the log is never idle.
func TestNoteFindsZerosAtTheEnd(t *testing.T) {
	for name, busy := range map[string]bool{"idle": false, "busy": true} {
		t.Run(name, func(t *testing.T) {
			x := newOnFiles(t)
			x.pass(1e9)
			lost := x.next.at
			x.accept(0, batchOf(0), 0)
			for i := range paxos.Instance(3) {
				if busy {
					x.accept(1+i, batchOf(1+i), 0)
				}
				x.pass(3e8)
			}
			if x.next.at.segment != lost.segment {
				t.Fatal("the log has changed its segment")
			}
			x.edit(func(b []byte) []byte { clear(b[lost.offset():]); return b })
			if r := x.restart(); r.Lost() == nil {
				t.Errorf("no loss is found; doubt: %v", r.Doubt())
			}
		})
	}
}

// A crash leaves the note behind the log. The next writer catches up, even if nobody wakes it.
func TestStartBringsTheNoteUpToDate(t *testing.T) {
	x := newOnFiles(t)
	x.pass(1e9)
	x.accept(0, batchOf(0), 0)
	r := x.restart()
	l := r.Log()
	if r.reached() >= l.Newest() {
		t.Fatal("the vote was recorded before the crash")
	}
	if l.note.want.sequence == l.Newest() {
		t.Fatal("the start takes the note for current")
	}
	w := Start(l, x.files, false, func() {})
	defer w.Stop()
	stalltest.Await(t, "a note of the last vote", func() bool {
		block, err := x.files.ReadEnd()
		x.must(err)
		return decodeNote(block, l.id).sequence == l.Newest()
	})
}

func TestIdleLogWritesNothing(t *testing.T) {
	x := newOnFiles(t)
	x.accept(0, batchOf(0), 0)
	x.NotePositions([]byte("positions"))
	x.pass(1e9)
	x.NotePositions([]byte("positions"))
	if n := x.pass(3600e9); n != 0 {
		t.Errorf("%d operations in an idle hour", n)
	}
}

// A vote is written while the note is under way, and while a full disk refuses it.
func TestNoVoteWaitsForTheNote(t *testing.T) {
	x := newOnFiles(t)
	x.Probe()
	x.now += 1e9
	op, ok := x.Next(x.now)
	if !ok || !op.note {
		t.Fatalf("the probe is %+v", op)
	}
	expectVote := func(i paxos.Instance) {
		t.Helper()
		x.accept(i, batchOf(i), 0)
		if x.Written() != x.Appended() {
			t.Fatalf("vote %d waits", i)
		}
	}
	expectVote(0)
	x.Finish(op, x.now, errFull)
	x.files.endFails = true
	x.pass(2e9)
	expectVote(1)
	x.files.endFails = false
	x.pass(1e9)
	if got := x.restart().note.sequence; got != x.Newest() {
		t.Errorf("the note names group commit %d, want %d", got, x.Newest())
	}
}

func TestWroteAtIsTheBeginningOfAWrite(t *testing.T) {
	x := newOnFiles(t)
	for _, err := range []error{nil, errFull, os.ErrDeadlineExceeded} {
		x.now += 5e9
		x.Probe()
		want := x.WroteAt()
		op, _ := x.Next(x.now)
		if x.WroteAt() != want {
			t.Error("a write counts before its end")
		}
		x.Finish(op, x.now+1e9, err)
		if err == nil || isFull(err) {
			want = x.now
		}
		if x.WroteAt() != want {
			t.Errorf("after %v: WroteAt is %d, want %d", err, x.WroteAt(), want)
		}
	}
}

// The note outlasts restarts, and a clean stop writes it at once. Damage to it costs nothing else.
func TestNoteKeepsPositionsAndPlace(t *testing.T) {
	x := newOnFiles(t)
	positions := bytes.Repeat([]byte{7}, MaxPositionBytes)
	x.NotePositions([]byte("earlier"))
	x.NotePositions(positions)
	x.NotePlace(5)
	x.Close()
	x.write()
	x.Log = x.restart().Log()
	x.accept(0, batchOf(0), 0)
	x.pass(1e9)
	if r := x.restart(); !bytes.Equal(r.Positions(), positions) || r.Place() != 5 {
		t.Fatalf("place %d and %d bytes of positions", r.Place(), len(r.Positions()))
	}
	block, err := x.files.ReadEnd()
	x.must(err)
	for at := endSize; at < endSize+2*noteHeaderSize; at++ {
		block[at] ^= 1 << (at % 8)
		x.must(x.files.WriteEnd(block))
		if r := x.restart(); r.Lost() != nil || r.Doubt() != nil || r.Positions() != nil {
			t.Errorf("a bit in byte %d: lost %v, doubt %v", at, r.Lost(), r.Doubt())
		}
		block[at] ^= 1 << (at % 8)
	}
}

// The mark is on disk before any later record, also after an earlier doubt has ended. Skipped
// sequences are no hole.
func TestRolledBackOutlastsRestarts(t *testing.T) {
	x := newOnFiles(t)
	x.EndDoubt()
	x.stalls = func() { // the loop runs while the writer looks for work
		x.stalls = nil
		x.MarkRolledBack()
		x.Append([]paxos.Record{{Kind: outbox.RecordPromise, Ballot: 2}}, 0)
	}
	for op, ok := x.Next(x.now); ok; op, ok = x.Next(x.now) {
		x.Done(x.now, op.Do(x.files))
		if r := x.restart(); !r.RolledBack() {
			t.Fatalf("ballot %v is on disk, and the doubt is %v", r.State().Promised, r.Doubt())
		}
	}
	x.Log = x.restart().Log()
	next := x.Skip(1 << 40)
	x.accept(0, batchOf(0), 0)
	x.pass(1e9)
	if err := x.restart().Doubt(); err != ErrRolledBack {
		t.Fatal("after a restart the doubt is ", err)
	}
	x.EndDoubt()
	x.accept(1, batchOf(1), 0)
	x.pass(1e9)
	r := x.restart()
	votes := 0
	x.must(r.ReplayOwn(func(*paxos.Record) error { votes++; return nil }))
	if r.Doubt() != nil || r.Lost() != nil || r.Log().Newest() <= max(next, 1<<40) || votes < 2 {
		t.Errorf("doubt %v, lost %v, position %d, %d records", r.Doubt(), r.Lost(),
			r.Log().Newest(), votes)
	}
}
