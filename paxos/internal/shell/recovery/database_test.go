package recovery

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"wirepaxos/internal/tier"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/shell/call"
	"wirepaxos/paxos/internal/shell/storage"
	"wirepaxos/paxos/internal/shell/verify"
)

// omitted is the application's part of a checkpoint that leaves the state to a database.
func omitted(id paxos.NodeID) string { return fmt.Sprint(storage.Omission, id) }

// stores is holds for a learner with a database.
func (e *ended) stores(id paxos.NodeID, history []paxos.Record, oldest, checkpoint int) {
	e.holds(id, history, oldest, 0)
	e.checkpoints(id, omitted(id), history[:checkpoint]...)
}

// orphans does what the start of a learner does that has lost its state record.
func (e *ended) orphans(id paxos.NodeID) {
	paths, err := filepath.Glob(e.path(id, "*"))
	e.must(err)
	for _, path := range paths {
		e.must(os.Rename(path, filepath.Join(e.dir, lostPrefix+filepath.Base(path)+".first")))
	}
	e.holds(id, nil, 0, 0)
}

func (e *ended) sticks(id paxos.NodeID, i paxos.Instance, value uint64) {
	stuck := storage.Stuck{Instance: i, Place: storage.PlaceOf(value)}
	e.must(os.WriteFile(e.path(id, storage.StuckFile), stuck.Encode(), 0o600))
}

// The checkpoint fits as many databases as it can. The operator is asked if one must do alone.
func TestBeginAnewWithDatabases(t *testing.T) {
	original := records(0, 30, 0)
	leave := func(oldest7 int) func(e *ended) {
		return func(e *ended) {
			e.stores(learner5, original[:15], 5, 5)
			e.stores(learner7, original, oldest7, 25)
		}
	}
	for _, c := range tier.Variants(t, 3, []recovery{
		{name: "the earliest checkpoint", leave: leave(15), want: original, state: omitted(5),
			told: []string{"at least one from learners [5 7]"}},
		{name: "no checkpoint", leave: leave(0), want: original},
		{name: "a gap", leave: leave(16), told: []string{"with --keep 7. Otherwise --keep 5"}},
		{name: "the later is kept", leave: leave(16), keep: 7, want: original, state: omitted(7)},
		{name: "it is not", leave: leave(16), keep: 5, want: original[:15], state: omitted(5),
			told: []string{"instances 15 to 29 are missing", "learner 7 may have commands that"}},
		{name: "a start has missed it", leave: func(e *ended) {
			leave(16)(e)
			loss := []byte(storage.DatabaseLoss)
			e.must(os.WriteFile(e.path(learner7, "learner-loss"), loss, 0o600))
		}, told: []string{"no learner is known to have a database that has reached instance 25"}},
	}...) {
		t.Run(c.name, c.run)
	}
}

// A database with another history or a wrong state gets no checkpoint that it would seem to fit.
func TestBeginAnewLeavesOutForeignDatabases(t *testing.T) {
	original := records(0, 30, 0)
	for name, leave := range map[string]func(e *ended){
		"a fork": func(e *ended) { e.stores(learner5, forked(restarted(10, 15, "set")...), 5, 5) },
		"lost records": func(e *ended) {
			e.stores(learner5, original, 5, 5)
			e.orphans(learner5)
			e.orphans(learner7)
		},
		"a wrong state": func(e *ended) {
			e.stores(learner5, original, 5, 5)
			s := e.state(learner5)
			defer s.Close()
			e.must(storage.WriteRecord(s, verify.Record{Health: verify.Diverged}))
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e := newEnded(t)
			e.stores(learner7, original, 5, 5)
			leave(e)
			d := e.dirs()
			d.Keep = uint16(learner7)
			_, err := d.BeginAnew(e.file, 77, &e.told)
			e.must(err)
			at := e.now()
			if len(at) != 1 || at[7] == "" ||
				!strings.Contains(e.told.String(), "with an empty one") {
				t.Errorf("the learners have %v; told is\n%s", at, e.told.String())
			}
		})
	}
}

// With databases the log is cut at the command that never ends, and not before its instance.
func TestBeginAnewBeforeWithDatabases(t *testing.T) {
	// Instance 20 has the values with the positions 19 to 21.
	batch := func(n int) []paxos.Record {
		r := record(20, 0)
		for k := 1; k < n; k++ {
			r.Data = append(r.Data, record(paxos.Instance(20+k), 0).Data...)
		}
		return append(records(0, 20, 0), r)
	}
	leave := func(checkpoint7 int, stuckAt ...uint64) func(e *ended) {
		return func(e *ended) {
			history := append(batch(3), noOps(21, 25)...)
			e.stores(learner5, history, 5, 5)
			e.stores(learner7, history, 5, checkpoint7)
			for k, value := range stuckAt {
				e.sticks([]paxos.NodeID{learner7, learner5}[k], 20, value)
			}
		}
	}
	refused := []string{"may have commands from instance 20 on", "start a replica until it names"}
	for _, c := range tier.Variants(t, 2, []recovery{
		{name: "the furthest of two", leave: leave(8, 20, 21), want: batch(2),
			told: []string{"at least one from learners [5 7]"}},
		{name: "no replica has stopped there", leave: leave(8), told: refused},
		{name: "the first command", leave: leave(8, 19), want: records(0, 20, 0)},
		{name: "the second", leave: leave(8, 20), want: batch(1),
			told: []string{"with 2 values", "a database of learner 5 may have commands"}},
		{name: "the command has ended after all", leave: leave(22, 20), told: refused},
		{name: "the operator has a copy", leave: leave(8), keep: 5, want: records(0, 20, 0)},
	}...) {
		c.before, c.state = 20, omitted(5)
		t.Run(c.name, c.run)
	}
}

// A value with calls is cut between two of them.
func TestCutBatchWithCalls(t *testing.T) {
	batch := func(calls int) []byte {
		data := make([]byte, call.HeadSize)
		data[0] = call.ValueKind
		data = append(data, bytes.Repeat([]byte{1, 0, 0, 0, 'x'}, calls)...)
		v := paxos.Value{Client: 9, Sequence: 2, Oldest: 2, Generation: 1, Node: client6,
			Data: data}
		b := make([]byte, paxos.ValueOverhead+len(data))
		paxos.PutValue(b, 0, &v)
		return slices.Concat(record(1, 0).Data, b)
	}
	whole := slices.Concat(batch(3), record(3, 0).Data)
	for calls, want := range [][]byte{record(1, 0).Data, batch(1), batch(2)} {
		got := cutBatch(whole, &paxos.Delivery{Client: 9, Sequence: 2, Generation: 1}, calls)
		if !bytes.Equal(got, want) {
			t.Errorf("with %d calls: %x, want %x", calls, got, want)
		}
	}
}
