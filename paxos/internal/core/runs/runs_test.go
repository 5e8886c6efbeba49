package runs

import (
	"bytes"
	"testing"

	"wirepaxos/paxos/internal/core/wire"
)

func tableOf(list ...Run) *Table {
	t := &Table{Base: 1}
	for _, r := range list {
		t.Begin(r)
	}
	return t
}

func TestCheck(t *testing.T) {
	table := tableOf(Run{2, 5}, Run{3, 10}, Run{4, 10}, Run{2, 12})
	for _, c := range []struct {
		history, end uint64
		want         Verdict
	}{{0, 99, Continues}, {1, 99, Continues}, {2, 10, Continues}, {2, 11, Lost}, {3, 10, Unknown},
		{4, 0, Continues}, {4, 99, Continues}, {9, 0, Unknown}} {
		if got := table.Check(c.history, c.end); got != c.want {
			t.Errorf("%d events of history %d: verdict %d, want %d", c.end, c.history, got, c.want)
		}
	}
	for end, want := range map[uint64]uint64{0: 1, 5: 1, 6: 2, 10: 2, 11: 4} {
		if got := table.Before(end); got != want {
			t.Errorf("the history before %d is %d, want %d", end, got, want)
		}
	}
}

// Restarts without a value make the table forget nothing.
func TestTableKeepsTheLatestRunsWithValues(t *testing.T) {
	table := tableOf(Run{2, 0})
	for i := range uint64(3 * Max) {
		table.Begin(Run{100 + i, 7})
	}
	if table.Check(2, 7) != Continues {
		t.Error("empty runs have displaced another")
	}
	for i := range uint64(Max) {
		table.Begin(Run{1000 + i, 8 + i})
	}
	if table.Check(2, 7) != Unknown || table.Check(1000, 9) != Continues {
		t.Errorf("the table has %v", table.Runs())
	}
	stored := table.Append(nil)
	if read, err := Read(bytes.NewReader(stored)); err != nil || read != *table {
		t.Errorf("it is read as %v: %v", read, err)
	}
	stored[8]++
	if _, err := Read(bytes.NewReader(stored)); err == nil {
		t.Error("too long a table is read")
	}
}

var atLevel = wire.Level{Library: wire.LevelRuns}

func TestOnlyAColdLeaderMarks(t *testing.T) {
	first := NewMarker(1, true)
	second := NewMarker(2, true)
	third := NewMarker(3, true)
	first.Lead(5)
	first.NoteProposed(0, atLevel)
	second.Hear(first.Flag())
	first.NoteChosen(0)
	third.Hear(first.Flag())
	second.Lead(6)
	third.Lead(7)
	if !second.IsDue(atLevel, 0) || bytes.Equal(second.Batch(), first.Batch()) {
		t.Error("a mark that was not chosen spares the next leader its own")
	}
	if third.IsDue(atLevel, 0) || third.Batch() != nil {
		t.Error("a failover begins a run")
	}
	if _, ok := wire.RunIn(first.Batch()); !ok {
		t.Error("the mark is not read as one")
	}
}

func TestIgnoredMarkIsRepeated(t *testing.T) {
	m := NewMarker(1, true)
	m.Lead(5)
	m.NoteProposed(0, wire.Level{})
	m.NoteChosen(0)
	if m.Flag() != 0 || m.IsDue(wire.Level{}, 0) || !m.IsDue(atLevel, 0) {
		t.Error("a mark counts below its level")
	}
	m.NoteProposed(1, atLevel)
	if m.IsDue(atLevel, 1) || !m.IsDue(atLevel, 2) {
		t.Error("a mark counts in an instance that stays empty")
	}
}
