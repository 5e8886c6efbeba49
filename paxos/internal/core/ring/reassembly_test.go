package ring

import (
	"bytes"
	"math/rand"
	"testing"

	"wirepaxos/paxos/internal/core/wire"
)

// pieceOf is bytes [at, at+n) of a batch as a fragment.
func pieceOf(batch []byte, at, n int) *wire.Message {
	return &wire.Message{Kind: wire.KindAccept, Offset: uint32(at), Total: uint32(len(batch)),
		Data: batch[at : at+n]}
}

// Fragments of many values join to just those values, though they come in random order, twice, and
// cut at different places.
func TestFragmentsJoin(t *testing.T) {
	const largest = 9000
	rng := rand.New(rand.NewSource(1))
	f := NewReassembler(1500, largest)
	for round := range 200 {
		type piece struct {
			name uint64
			m    *wire.Message
		}
		values := map[uint64][]byte{}
		var all []piece
		for name := range uint64(FragmentSets) {
			batch := make([]byte, 1+rng.Intn(largest))
			rng.Read(batch)
			values[name] = batch
			for range 1 + rng.Intn(2) {
				size := wire.FragmentUnit * (1 + rng.Intn(40))
				for at := 0; at < len(batch); at += size {
					all = append(all, piece{name, pieceOf(batch, at, min(size, len(batch)-at))})
				}
			}
		}
		rng.Shuffle(len(all), func(i, k int) { all[i], all[k] = all[k], all[i] })
		done := map[uint64]int{}
		for _, p := range all {
			if got, ok := f.Add(0, Key{p.name, uint64(round)}, p.m); ok {
				if done[p.name]++; !bytes.Equal(got, values[p.name]) {
					t.Fatalf("round %d: value %d of %d bytes is not what was sent", round,
						p.name, len(got))
				}
			}
		}
		f.clear() // second copies begin values anew
		for name := range values {
			if done[name] == 0 && f.Counters.Displaced == 0 {
				t.Fatalf("round %d: value %d is not there", round, name)
			}
		}
	}
}

// Fragments that are invalid, or contradict the length of their value, are counted and dropped.
func TestMalformedFragmentsAreDropped(t *testing.T) {
	batch := make([]byte, 5000)
	f := NewReassembler(1500, 5000)
	lie := func(m *wire.Message, offset, total uint32) *wire.Message {
		m.Offset, m.Total = offset, total
		return m
	}
	f.Add(0, Key{1, 1}, pieceOf(batch, 0, 1408))
	for i, m := range []*wire.Message{
		lie(pieceOf(batch, 0, 64), 63, 5000), lie(pieceOf(batch, 0, 65), 64, 5000),
		pieceOf(batch, 64, 0), lie(pieceOf(batch, 0, 64), 4992, 5000),
		lie(pieceOf(batch, 0, 64), 0, 5001), lie(pieceOf(batch, 0, 64), 0, 4000),
		lie(pieceOf(batch, 0, 64), ^uint32(63), ^uint32(0)),
		lie(pieceOf(batch, 0, 64), 0, 0),
	} {
		if _, done := f.Add(0, Key{1, 1}, m); done || f.Counters.Malformed != uint64(i+1) {
			t.Errorf("%d: offset %d, %d bytes of %d were taken", i, m.Offset, len(m.Data), m.Total)
		}
	}
	if f.Counters.Fragments != 2 { // the one with another total is malformed only beside the first
		t.Errorf("%d fragments taken", f.Counters.Fragments)
	}
	none := NewReassembler(1500, wire.Capacity(wire.KindAccept, 1500))
	if _, done := none.Add(0, Key{1, 1}, pieceOf(batch, 0, 64)); done ||
		none.bytes != nil || none.Counters.Malformed != 1 {
		t.Error("fragments where every value fits a frame")
	}
}

// A new value displaces an obsolete one, or else the one that has been stalled longest, but none
// that made progress recently.
func TestWhichValueLosesItsPlace(t *testing.T) {
	batch := make([]byte, 5000)
	f := NewReassembler(1500, 5000)
	now := wire.Time(0)
	begin := func(a, b uint64) { f.Add(now, Key{a, b}, pieceOf(batch, 0, 1408)) }
	for i := range uint64(FragmentSets) {
		begin(10+i, 5)
	}
	now = fragmentTimeoutNs - 1
	f.Add(now, Key{10, 5}, pieceOf(batch, 1408, 1408))
	f.Add(now, Key{11, 5}, pieceOf(batch, 0, 1408)) // nothing new
	begin(100, 5)
	if f.find(Key{100, 5}) >= 0 || f.Counters.Crowded != 1 {
		t.Error("a value gave way though it has not rested for long")
	}
	now++
	begin(100, 5)
	if f.find(Key{11, 5}) >= 0 || f.find(Key{10, 5}) < 0 {
		t.Error("not the one that has rested longest")
	}
	now = 0
	f.SetObsolete(15, 0)
	for i := range uint64(4) {
		begin(101+i, 5)
	}
	if f.find(Key{15, 5}) < 0 || f.find(Key{10, 5}) >= 0 ||
		f.find(Key{12, 5}) >= 0 || f.find(Key{14, 5}) >= 0 {
		t.Error("not those below the mark")
	}
	f.SetObsolete(0, 6)
	begin(111, 6)
	if f.find(Key{111, 6}) < 0 || f.Counters.Displaced != 6 {
		t.Errorf("not the lower ballot, or %d gave way", f.Counters.Displaced)
	}
}
