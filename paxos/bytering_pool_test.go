package paxos

import (
	"bytes"
	"testing"

	"wirepaxos/paxos/internal/pool"
)

// A learner that lags keeps many values alive, and a sender that dies leaves one incomplete. They
// move out of the pool whole, so new values always find room there.
func TestOldValuesLeaveThePool(t *testing.T) {
	const size, values = 1024, 200
	p := pool.New(make([]byte, 20*size), 100, size)
	p.OnFree = func(block []byte) { clear(block) }
	r, f := newByteRing(1<<18).withPool(p), newFragments(MinMTU, size).withPool(p)
	value := func(i Instance) []byte { return bytes.Repeat([]byte{byte(i + 1)}, size) }
	f.add(0, fragmentName{1}, &Message{Total: size, Data: p.Place(1, value(0)[:64], 0, size)})
	var at [values]uint64
	for i := range Instance(values) {
		at[i] = r.put(i, p.Place(2, value(i), 0, size))
		r.evict(func(i Instance) *uint64 { return &at[i] })
		f.evict()
		p.Recycle()
		if !p.Contains(r.get(at[i], size)) {
			t.Fatalf("value %d was copied", i)
		}
	}
	for i := range Instance(values) {
		if !bytes.Equal(r.get(at[i], size), value(i)) {
			t.Fatalf("value %d has changed", i)
		}
	}
	held := f.pooled
	joined, _ := f.add(0, fragmentName{1}, &Message{Offset: 64, Total: size, Data: value(0)[64:]})
	if held != 0 || !bytes.Equal(joined, value(0)) {
		t.Errorf("the incomplete value has changed, or stayed in the pool (%b)", held)
	}
}
