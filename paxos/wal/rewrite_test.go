package wal

import (
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/outbox"
)

// The writer may stall while it reads what the loop has published. If the acceptor trims all that
// it holds meanwhile, its rewrite is empty and counts at once. A group commit that frees the votes
// because of the rewrite has the new low watermark, too: each vote is on disk, or below it.
func TestEmptyRewriteWhileTheWriterStalls(t *testing.T) {
	const votes = 4
	for stall := range 4 {
		cfg := smallConfig(1000)
		disk := newMemory(cfg.Segment)
		l, err := New(disk, cfg, paxos.LogState{})
		if err != nil {
			t.Fatal(err)
		}
		promise := []paxos.Record{{Kind: outbox.RecordPromise, Ballot: 1 << 16}}
		for i := range paxos.Instance(votes) {
			l.Append(vote(i, make([]byte, 900)), 0)
		}
		for l.Append(promise, 0); len(l.live) < 2; l.Append(promise, 0) {
			writeNext(t, l, disk, 0)
		}
		writeNext(t, l, disk, 0) // all is on disk, and the next group commit closes the log
		stalls := 0
		l.stalls = func() {
			if stalls == stall {
				l.Append(nil, votes)
				l.RewriteBegins()
				l.RewriteEnded()
				l.WantsRewrite()
			}
			stalls++
		}
		writeNext(t, l, disk, closeAfterNs)
		r, err := Recover(disk, cfg)
		if err != nil {
			t.Fatal(err)
		}
		found := 0
		err = r.Replay(func(*paxos.Record) error {
			found++
			return nil
		})
		if low := int(r.State().Low); err != nil || low+found != votes {
			t.Errorf("stall %d: the low watermark is %d, and %d votes are on disk, %v", stall, low,
				found, err)
		}
	}
}

// writeNext does the next operation of a log, which must have one.
func writeNext(t *testing.T, l *Log, s Store, now int64) {
	t.Helper()
	op, ok := l.Next(now)
	if !ok {
		t.Fatal("nothing to write")
	}
	l.Done(now, op.Do(s))
}

// grow writes votes until a rewrite is due, and returns how many segments are in use then.
func grow(t *testing.T, l *Log, s Store) int {
	t.Helper()
	for !l.WantsRewrite() {
		l.Append(vote(0, make([]byte, 900)), 0)
		for op, ok := l.Next(0); ok; op, ok = l.Next(0) {
			l.Done(0, op.Do(s))
		}
		if len(l.live) > 100 {
			t.Fatal("no rewrite is due")
		}
	}
	return len(l.live)
}

// The segments that a rewrite frees do not make the next one due, although the writer still has
// them. A large checkpoint puts the next one off.
func TestWhenTheNextRewriteIsDue(t *testing.T) {
	cfg := smallConfig(1000)
	disk := newMemory(cfg.Segment)
	l, err := New(disk, cfg, paxos.LogState{})
	if err != nil {
		t.Fatal(err)
	}
	grow(t, l, disk)
	for _, c := range []struct{ checkpoint, want int }{{0, 4}, {8, 4}, {40, 20}, {1, 4}} {
		l.RewriteBegins()
		l.Replaced(int64(c.checkpoint * cfg.Segment))
		if l.WantsRewrite() {
			t.Fatalf("a checkpoint of %d segments is followed by another at once", c.checkpoint)
		}
		if got := grow(t, l, disk); got != c.want {
			t.Errorf("after a checkpoint of %d segments the next is due at %d, want %d",
				c.checkpoint, got, c.want)
		}
	}
}
