package lineage

import (
	"encoding/binary"

	"wirepaxos/paxos/internal/core/wire"
)

// term is a run of values that were delivered under one leader's ballot.
type term struct {
	first uint64 // position of its first value
	id    uint64 // the running hash after its first batch with values
}

const (
	termsPerEntry = 8

	// MaxTerms is how many terms a learner remembers.
	MaxTerms = 8 * termsPerEntry
)

// Terms holds the latest terms, oldest first. It is part of the replicated state.
type Terms struct {
	list   [MaxTerms]term
	n      int
	ballot wire.Ballot // under which the last value was delivered
}

func (t *Terms) add(next term) {
	if t.n == MaxTerms {
		t.n = copy(t.list[:], t.list[1:])
	}
	t.list[t.n] = next
	t.n++
}

// last returns the id of the term at position values-1, or 0 if it is unknown.
func (t *Terms) last(values uint64) uint64 {
	for k := t.n - 1; k >= 0; k-- {
		if t.list[k].first < values {
			return t.list[k].id
		}
	}
	return 0
}

var le = binary.LittleEndian

// Entries returns how many checkpoint entries the terms take.
func (t *Terms) Entries() int { return (t.n + termsPerEntry - 1) / termsPerEntry }

// Save writes the ballot, and the terms that belong to the k-th entry, to zeroed bytes.
func (t *Terms) Save(b []byte, k int) {
	le.PutUint64(b, uint64(t.ballot))
	for i, one := range t.list[k*termsPerEntry : min(t.n, (k+1)*termsPerEntry)] {
		wire.Put2(b[8+16*i:], one.first, one.id)
	}
}

// Load adds the terms that Save has written.
func (t *Terms) Load(b []byte) {
	t.ballot = wire.Ballot(le.Uint64(b))
	for i := range termsPerEntry {
		if one := (term{le.Uint64(b[8+16*i:]), le.Uint64(b[16+16*i:])}); one != (term{}) {
			t.add(one)
		}
	}
}

// Continue is for a checkpoint of release 0.2.0, which has no terms: the term of ballot b began at
// an unknown position.
func (t *Terms) Continue(b wire.Ballot) {
	if t.n == 0 {
		t.ballot = b
	}
}
