package wal

import (
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/shell/paced"
)

// Votes are written between the steps in which a segment is created, also after a step has failed.
func TestVotesPassANewSegment(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	c := largeConfig
	c.Largest = 100_000
	c.Memory = 1 << 18
	c.Segment = 4 * paced.Step
	files, err := OpenDir(t.TempDir(), "n", c.Segment)
	must(err)
	defer files.Close()
	l, err := New(files, c, paxos.LogState{})
	must(err)
	ops, votes := "", paxos.Instance(0)
	for now := int64(0); l.next.made < 3; now += createAgainNs {
		if l.Written() == l.Appended() {
			l.Append(vote(votes, make([]byte, c.Largest)), 0)
			votes++
		}
		op, _ := l.Next(now)
		if ops == "sv" {
			must(files.unfilled.Close())
		}
		err := op.Do(files)
		l.Done(now, err)
		switch {
		case err != nil:
			ops += "!"
		case op.data == nil:
			ops += "s"
		case ops != "":
			ops += "v"
		}
		if files.filled != l.creation.filled {
			t.Fatalf("after %q the file has %d zeros, want %d", ops, files.filled,
				l.creation.filled)
		}
	}
	if want := "sv!vsvsvsvs"; ops != want {
		t.Errorf("steps and votes come as %q, want %q", ops, want)
	}
	r, err := Recover(files, c)
	must(err)
	must(r.Replay(func(*paxos.Record) error { votes--; return nil }))
	if votes != 1 {
		t.Errorf("%d votes are missing, want only the pending one", votes)
	}
}
