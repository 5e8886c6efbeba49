// Package runs lets a position prove its past.
//
// A restore of all nodes gives positions out again, and the cluster cannot notice that. But it can
// notice that none of its processes has outlived the last leader. A new run then begins, with a
// random id: the leader's Marker puts that into the log. A position names the history of the run
// that gave it out, and a Table says where each run ended. PROTOCOL.md, "Runs".
package runs

import (
	"encoding/binary"
	"errors"
	"io"
	"math"
	"slices"
)

// Max is how many runs a Table remembers.
const Max = 64

// Run is the positions of one history.
type Run struct {
	History uint64
	First   uint64 // position
}

// Table has the latest runs, of which only the last may be empty. It is a value: a copy is frozen.
type Table struct {
	// Base is the history of the positions before those runs; 0: it is not known. It proves only
	// the cluster, and release 0.11.0 gives it to all positions.
	Base uint64

	list [Max]Run
	n    int
}

// Runs returns the runs, oldest first.
func (t *Table) Runs() []Run { return t.list[:t.n] }

// Latest returns the history of the next position.
func (t *Table) Latest() uint64 {
	if t.n == 0 {
		return t.Base
	}
	return t.list[t.n-1].History
}

func (t *Table) indexOf(history uint64) int {
	for i, r := range slices.Backward(t.Runs()) {
		if r.History == history {
			return i
		}
	}
	return -1
}

// Has reports whether a history is the base, or that of a run.
func (t *Table) Has(history uint64) bool { return history == t.Base || t.indexOf(history) >= 0 }

// Begin adds a run, unless the table has it.
func (t *Table) Begin(r Run) {
	if t.Has(r.History) {
		return
	}
	t.Cut(r.First)
	if t.n == Max {
		t.n = copy(t.list[:], t.list[1:])
	}
	t.list[t.n] = r
	t.n++
}

// Cut forgets the runs that have no position below an end.
func (t *Table) Cut(end uint64) {
	for t.n > 0 && t.list[t.n-1].First >= end {
		t.n--
		t.list[t.n] = Run{}
	}
}

// Of returns the history of a position, and the first position of a later one.
func (t *Table) Of(position uint64) (history, end uint64) {
	end = math.MaxUint64
	for _, r := range slices.Backward(t.Runs()) {
		if r.First <= position {
			return r.History, end
		}
		end = r.First
	}
	return t.Base, end
}

// Before returns the history that proves all positions below an end.
func (t *Table) Before(end uint64) uint64 {
	if end == 0 {
		return t.Base
	}
	history, _ := t.Of(end - 1)
	return history
}

// Verdict is what a Table says about a reader's past.
type Verdict uint8

const (
	Continues Verdict = iota // the table's positions continue it
	Lost                     // it goes beyond the end of its run
	Unknown                  // its run is lost, of another cluster, or yet to come
)

// Check judges a reader that has all positions below an end in a history. 0 is any history.
func (t *Table) Check(history, end uint64) Verdict {
	if history == 0 || t.Base == 0 || history == t.Base {
		return Continues
	}
	switch i := t.indexOf(history); {
	case i < 0:
		return Unknown
	case i+1 < t.n && end > t.list[i+1].First:
		return Lost
	}
	return Continues
}

var le = binary.LittleEndian

// Append appends the base u64, the number of runs u64, and each one's history and first position.
func (t *Table) Append(b []byte) []byte {
	b = le.AppendUint64(le.AppendUint64(b, t.Base), uint64(t.n))
	for _, r := range t.Runs() {
		b = le.AppendUint64(le.AppendUint64(b, r.History), r.First)
	}
	return b
}

var errDamaged = errors.New("the table of runs is damaged")

// Read reads what Append has written.
func Read(r io.Reader) (t Table, err error) {
	var head [2]uint64
	if err := binary.Read(r, le, &head); err != nil {
		return t, err
	}
	if head[1] > Max {
		return t, errDamaged
	}
	t.Base = head[0]
	t.n = int(head[1])
	return t, binary.Read(r, le, t.Runs())
}
