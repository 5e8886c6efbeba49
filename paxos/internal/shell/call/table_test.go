package call

import (
	"bytes"
	"io"
	"slices"
	"strings"
	"testing"
)

// ask applies a call in a value of its own. It reports whether the call was new.
func (t *Table) ask(h Head, sequence uint64, result []byte) (a Answer, fresh bool) {
	record := append(le.AppendUint16([]byte{1, 0}, uint16(sequence-h.Oldest)), 'a')
	predicted := t.IsNew(h, record)
	t.Begin(h, 0)
	a = t.Apply(record, func([]byte) (Status, []byte) {
		fresh = true
		return Result, result
	})
	if predicted && !fresh {
		panic("IsNew has announced a call that is not applied")
	}
	return a, fresh
}

func TestAcknowledgedCallIsNotRepeated(t *testing.T) {
	var table Table
	table.ask(Head{}, 3, nil)
	for _, oldest := range []uint64{4, 5 * Span} {
		if _, fresh := table.ask(Head{Oldest: oldest}, 3+(oldest/Span+1)*Span-Span/2, nil); !fresh {
			t.Errorf("a new call from %d on was dropped", oldest)
		}
		if a, fresh := table.ask(Head{}, 3, nil); fresh || a.Status != 0 {
			t.Errorf("a late copy got %+v", a)
		}
	}
}

func TestFetchIsNeverApplied(t *testing.T) {
	var table Table
	table.Begin(Head{}, 0)
	if a := table.Apply(Record{fetchSize, 0, 0, 0, 0, 1, 0, 0, 0}, nil); a.Status != 0 {
		t.Errorf("a fetch without a call got %+v", a)
	}
}

func TestResultsAreBounded(t *testing.T) {
	var table Table
	result := make([]byte, MaxResults/4)
	status := func(caller uint64) Status {
		a, fresh := table.ask(Head{Caller: caller}, 0, nil)
		if fresh || table.bytes > MaxResults {
			t.Fatalf("a call was repeated, or %d bytes are kept", table.bytes)
		}
		return a.Status
	}
	for caller := range uint64(5) {
		table.ask(Head{Caller: caller}, 0, result)
	}
	if status(0) != Lost || status(4) != paused {
		t.Errorf("the oldest result has status %d, and the newest %d", status(0), status(4))
	}
	table.ask(Head{Caller: 9}, 0, make([]byte, MaxResults))
	if status(9) != Lost || status(4) != paused {
		t.Errorf("a huge result has status %d, and another one %d", status(9), status(4))
	}
}

// One caller may fill the table, and a result beyond that costs it no earlier one.
func TestResultsFillTheTable(t *testing.T) {
	var table Table
	result := make([]byte, MaxResults/8)
	for sequence, size := range []int{7 * len(result), len(result) / 2, len(result)} {
		table.ask(Head{}, uint64(sequence), slices.Grow(result, size)[:size])
	}
	for sequence, want := range []Status{paused, paused, Lost} {
		if a, _ := table.ask(Head{}, uint64(sequence), nil); a.Status != want {
			t.Errorf("result %d has status %d", sequence, a.Status)
		}
	}
}

func filled() *Table {
	t := &Table{horizon: 3}
	t.ask(Head{Caller: 1, Since: 3}, 0, []byte("gone"))
	t.ask(Head{Caller: 2, Since: 3}, 7, []byte("seven"))
	t.ask(Head{Caller: 1, Oldest: 1}, 1, []byte("one"))
	return t
}

func TestCheckpoint(t *testing.T) {
	const after = "the parts and the state"
	for _, table := range []*Table{{}, filled()} {
		restored := filled()
		rest, err := restored.Restore(bytes.NewReader(append(table.encode(true), after...)))
		if err != nil {
			t.Fatal(err)
		}
		if b, _ := io.ReadAll(rest); string(b) != after || restored.horizon != table.horizon ||
			!bytes.Equal(restored.encode(true), table.encode(true)) {
			t.Errorf("the table differs, or %q follows it", b)
		}
		a, fresh := restored.ask(Head{Caller: 2, Since: 3}, 7, nil)
		hasWrongResult := !fresh && string(a.Data) != "seven"
		if hasWrongResult || fresh != (table.horizon == 0) {
			t.Errorf("a repeated call got %+v", a)
		}
	}
	if b := string(filled().encode(true)); strings.Contains(b, "gone") {
		t.Error("the checkpoint has an acknowledged result")
	}
}

func FuzzRestore(f *testing.F) {
	b := filled().encode(true)
	f.Add(b)
	f.Add(b[:len(b)-1])
	named := filled()
	named.claimAs(9, 0, "gate", 0)
	f.Add(named.encode(true))
	f.Add(bytes.Replace(b, []byte("\x05\x00\x00\x00seven"), []byte("\x06\x00\x00\x00seven"), 1))
	f.Fuzz(func(t *testing.T, b []byte) {
		var table Table
		if _, err := table.Restore(bytes.NewReader(b)); err == nil {
			table.ask(Head{Caller: 2, Oldest: 7}, 7, nil)
			table.ask(Head{Caller: 2, Oldest: 8}, 8, nil)
		}
	})
}

// A stream's window fills and empties again and again. Its results reuse their memory.
func TestResultsOfAStreamAllocateNothing(t *testing.T) {
	var table Table
	head, result := Head{Round: 1}, make([]byte, 256)
	record := Record{1, 0, 0, 0, 'a'}
	apply := func([]byte) (Status, []byte) { return Result, result }
	window := func() {
		table.Begin(head, 0)
		for offset := range uint16(Span) {
			le.PutUint16(record[2:], offset)
			table.Apply(record, apply)
		}
		head.Oldest += Span
	}
	if allocations := testing.AllocsPerRun(10, window); allocations > 0 {
		t.Errorf("a window costs %v allocations", allocations)
	}
	result = make([]byte, 4096)
	window()
	table.Begin(head, 0)
	if table.bytes > 0 {
		t.Errorf("%d bytes are kept after long results", table.bytes)
	}
}
