package ring

import (
	"bytes"
	"math/rand"
	"testing"

	"wirepaxos/paxos/internal/core/pool"
	"wirepaxos/paxos/internal/core/wire"
)

// A Ring returns every live record unchanged, and a record that was read in a step stays unchanged
// until the step ends, whatever is freed, appended and compacted.
func TestByteRingKeepsLivingRecords(t *testing.T) {
	rng := rand.New(rand.NewSource(1))
	r := New(1024)
	type record struct {
		at   uint64
		data []byte
	}
	living := map[wire.Instance]*record{}
	position := func(i wire.Instance) *uint64 {
		if e := living[i]; e != nil {
			return &e.at
		}
		return nil
	}
	next := wire.Instance(0)
	for range 20000 {
		r.Release()
		for range rng.Intn(4) {
			data := make([]byte, rng.Intn(200))
			rng.Read(data)
			if !r.Fits(len(data)) {
				break
			}
			living[next] = &record{r.Put(next, data), data}
			next++
		}
		for i, e := range living {
			if !bytes.Equal(r.Get(e.at, uint32(len(e.data))), e.data) {
				t.Fatalf("instance %d changed", i)
			}
			if rng.Intn(4) == 0 {
				delete(living, i)
			}
		}
		if rng.Intn(8) == 0 {
			r.Compact(position)
		}
		r.reclaimEach(position)
		if len(living) == 0 && r.Used() != 0 {
			t.Fatalf("%d bytes used by nothing", r.Used())
		}
	}
	if next < 10000 {
		t.Errorf("%d records only", next)
	}
}

// reclaimBelow frees exactly what reclaimEach frees, or nothing: with values that came late, were
// replaced or are missing, and after compaction.
func TestReclaimBelowFreesWhatReclaimEachFrees(t *testing.T) {
	rng := rand.New(rand.NewSource(2))
	atOnce := 0
	for range 300 {
		r := New(1024)
		living := map[wire.Instance]*uint64{}
		position := func(i wire.Instance) *uint64 { return living[i] }
		low, next := wire.Instance(0), wire.Instance(0)
		disorder := rng.Intn(3) * 4
		for range 200 {
			r.Release()
			for range rng.Intn(4) {
				i := next
				if rng.Intn(40) < disorder { // late, or in the place of another
					i = low + wire.Instance(rng.Intn(int(next-low)+1))
				}
				if n := rng.Intn(100); r.Fits(n) {
					at := r.Put(i, make([]byte, n))
					living[i] = &at
				}
				next = max(next, i+1) // or it is missing
			}
			for end := low + wire.Instance(rng.Intn(5)); low < min(end, next); low++ {
				delete(living, low)
			}
			if rng.Intn(20) < disorder/4 {
				r.Compact(position)
			}
			each := r
			each.reclaimEach(position)
			if r.reclaimBelow(low, position(low)) {
				atOnce++
				if r.tail != each.tail {
					t.Fatalf("tail %d, one by one %d, head %d", r.tail, each.tail, r.head)
				}
			}
			r.tail = each.tail
		}
	}
	if atOnce < 20000 {
		t.Errorf("at once %d times only", atOnce)
	}
}

// A learner that lags keeps many values alive, and a sender that dies leaves one incomplete. They
// move out of the pool whole, so new values always find room there.
func TestOldValuesLeaveThePool(t *testing.T) {
	const size, values = 1024, 200
	p := pool.New(make([]byte, 20*size), 100, size)
	p.OnFree = func(block []byte) { clear(block) }
	r, f := New(1<<18).WithPool(p), NewReassembler(wire.MinMTU, size).WithPool(p)
	value := func(i wire.Instance) []byte { return bytes.Repeat([]byte{byte(i + 1)}, size) }
	f.Add(0, Key{1}, &wire.Message{Total: size, Data: p.Place(1, value(0)[:64], 0, size)})
	var at [values]uint64
	for i := range wire.Instance(values) {
		at[i] = r.Put(i, p.Place(2, value(i), 0, size))
		r.evict(func(i wire.Instance) *uint64 { return &at[i] })
		f.evict()
		p.Recycle()
		if !p.Contains(r.Get(at[i], size)) {
			t.Fatalf("value %d was copied", i)
		}
	}
	for i := range wire.Instance(values) {
		if !bytes.Equal(r.Get(at[i], size), value(i)) {
			t.Fatalf("value %d has changed", i)
		}
	}
	held := f.pooled
	joined, _ := f.Add(0, Key{1}, &wire.Message{Offset: 64, Total: size, Data: value(0)[64:]})
	if held != 0 || !bytes.Equal(joined, value(0)) {
		t.Errorf("the incomplete value has changed, or stayed in the pool (%b)", held)
	}
}
