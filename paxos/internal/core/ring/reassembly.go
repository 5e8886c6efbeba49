package ring

import (
	"math/bits"

	"wirepaxos/paxos/internal/core/pool"
	"wirepaxos/paxos/internal/core/wire"
)

const (

	// FragmentSets is how many values a role reassembles at once. Each takes the memory of the
	// largest batch: 4 MiB in all for values of 64 KiB.
	FragmentSets = 64

	// fragmentTimeoutNs is how long a value must make no progress before another may displace it:
	// several retransmission timeouts of its sender.
	fragmentTimeoutNs = 50e6

	maxUnits = (wire.MaxValueBytes + wire.ValueHeaderSize +
		wire.FragmentUnit - 1) / wire.FragmentUnit
)

// FragmentCounters count what became of received fragments.
type FragmentCounters struct {
	Fragments uint64 // valid fragments received
	Assembled uint64 // values completed
	Doubled   uint64 // duplicate fragments
	Malformed uint64 // fragments that are invalid or contradict others of their value
	Displaced uint64 // incomplete values dropped to make room for another
	Crowded   uint64 // fragments dropped because too many other values made progress
}

// Reassembler joins fragments into values. It holds up to FragmentSets incomplete values. A further
// one displaces an obsolete value, or else the one that has been stalled longest. If all have made
// progress recently, the new one is dropped and its sender retries; otherwise interleaved values
// would displace each other for ever.
type Reassembler struct {
	keys    []Key
	sets    []fragmentSet
	bytes   []byte // one reassembly buffer (cell) of largest bytes for each set
	largest int
	last    int // the set that was added to last
	pool    *pool.Pool
	pooled  uint64 // bit k: the fragments of set k are contiguous in the pool

	obsolete [2]uint64 // a set is obsolete if its key is lower in either component

	Counters FragmentCounters
}

// Key identifies the value of a fragment: instance and ballot, or client, sequence, generation and
// node.
type Key [3]uint64

// AcceptKey returns the key of an Accept or Stored.
func AcceptKey(m *wire.Message) Key {
	return Key{uint64(m.Instance), uint64(m.Ballot)}
}

// SubmitKey includes the sender, so that no other node can add to the value.
func SubmitKey(from wire.NodeID, c wire.ClientID, sequence uint64, generation uint32) Key {
	return Key{uint64(c), sequence, uint64(generation) | uint64(from)<<32}
}

type fragmentSet struct {
	progressAt wire.Time                    // when the last new fragment came
	total      uint32                       // length of the value; 0: the set is free
	missing    uint32                       // bytes still to come
	ref        pool.Ref                     // the value in the pool; 0: in the set's own buffer
	units      [(maxUnits + 63) / 64]uint64 // bit k: unit k came
}

// NewReassembler allocates for batches of up to largest bytes. If all of them fit a frame of mtu
// bytes, it allocates nothing, and every fragment is malformed.
func NewReassembler(mtu, largest int) Reassembler { return NewReassemblerIn(nil, mtu, largest) }

// NewReassemblerIn is NewReassembler with other memory than the heap.
func NewReassemblerIn(memory pool.Memory, mtu, largest int) Reassembler {
	if largest <= wire.Capacity(wire.KindAccept, mtu) {
		return Reassembler{}
	}
	return Reassembler{
		keys: make([]Key, FragmentSets), sets: make([]fragmentSet, FragmentSets),
		bytes: memory.Bytes(FragmentSets * largest), largest: largest,
	}
}

// WithPool returns f with a pool, which may be nil.
func (f Reassembler) WithPool(p *pool.Pool) Reassembler {
	f.pool = p
	return f
}

// Disabled reports whether every batch fits a frame, so that no fragment is valid.
func (f *Reassembler) Disabled() bool { return f.largest == 0 }

// Add stores a fragment. It returns the value once that is complete. The value is valid until the
// next Add, unless it is in the pool.
func (f *Reassembler) Add(now wire.Time, key Key, m *wire.Message) (value []byte, done bool) {
	if !f.valid(m) {
		f.Counters.Malformed++
		return nil, false
	}
	f.Counters.Fragments++
	at := f.find(key)
	if at < 0 {
		at = f.begin(now, key, m.Total)
		if at < 0 {
			f.Counters.Crowded++
			return nil, false
		}
	}
	f.last = at
	s := &f.sets[at]
	if s.total != m.Total {
		f.Counters.Malformed++
		return nil, false
	}
	fresh := s.mark(m.Offset, uint32(len(m.Data)))
	if fresh == 0 {
		f.Counters.Doubled++
		return nil, false
	}
	value = f.keep(at, m)
	s.progressAt = now
	s.missing -= fresh
	if s.missing > 0 {
		return nil, false
	}
	f.Counters.Assembled++
	f.release(at)
	s.total = 0
	return value, true
}

// keep stores a new fragment of a set, and returns the buffer of its value.
func (f *Reassembler) keep(at int, m *wire.Message) []byte {
	s, value := &f.sets[at], f.pool.Enclosing(m.Data, int(m.Offset), int(m.Total))
	if value != nil && s.missing == s.total {
		s.ref = f.pool.Hold(value)
		f.pooled |= 1 << at
	}
	if s.ref != 0 {
		if value != nil && &value[0] == &f.pool.View(s.ref, 1)[0] {
			return value
		}
		f.moveToCell(at)
	}
	value = f.bytes[at*f.largest:][:m.Total:m.Total]
	copy(value[m.Offset:], m.Data)
	return value
}

// moveToCell copies an incomplete value, gaps included, out of the pool.
func (f *Reassembler) moveToCell(at int) {
	copy(f.bytes[at*f.largest:], f.pool.View(f.sets[at].ref, int(f.sets[at].total)))
	f.release(at)
}

// release ends a set's use of the pool.
func (f *Reassembler) release(at int) {
	if f.sets[at].ref != 0 {
		f.pool.Release(f.sets[at].ref)
		f.sets[at].ref = 0
		f.pooled &^= 1 << at
	}
}

// evict moves the incomplete values that are stale out of the pool.
func (f *Reassembler) evict() {
	for rest := f.pooled; rest != 0; rest &= rest - 1 {
		if at := bits.TrailingZeros64(rest); f.pool.Stale(f.sets[at].ref) {
			f.moveToCell(at)
		}
	}
}

// valid reports whether m can be a fragment: it lies within its value, begins at a multiple of
// FragmentUnit, and ends at one or at the end of the value.
func (f *Reassembler) valid(m *wire.Message) bool {
	n := uint64(len(m.Data))
	end := uint64(m.Offset) + n
	return n > 0 && m.Total <= uint32(f.largest) && end <= uint64(m.Total) &&
		m.Offset%wire.FragmentUnit == 0 &&
		(n%wire.FragmentUnit == 0 || end == uint64(m.Total))
}

// find returns the set of a key, or -1.
func (f *Reassembler) find(key Key) int {
	if f.keys[f.last] == key && f.sets[f.last].total != 0 {
		return f.last
	}
	for at := range f.keys {
		if f.keys[at] == key && f.sets[at].total != 0 {
			return at
		}
	}
	return -1
}

// begin allocates a set for a new value, displacing another if need be. It returns -1 if it cannot.
func (f *Reassembler) begin(now wire.Time, key Key, total uint32) int {
	best, longest := 0, wire.Time(-1)
	for at := range f.sets {
		rest := now - f.sets[at].progressAt
		if f.sets[at].total == 0 || f.keys[at][0] < f.obsolete[0] ||
			f.keys[at][1] < f.obsolete[1] {
			rest = wire.Never
		}
		if rest > longest {
			best, longest = at, rest
		}
		if rest == wire.Never {
			break
		}
	}
	if longest < fragmentTimeoutNs {
		return -1
	}
	if f.sets[best].total != 0 {
		f.Counters.Displaced++
		f.release(best)
	}
	f.keys[best] = key
	f.sets[best] = fragmentSet{progressAt: now, total: total, missing: total}
	return best
}

// mark records a received byte range and returns how many of its bytes are new.
func (s *fragmentSet) mark(offset, length uint32) (fresh uint32) {
	unit, end := offset/wire.FragmentUnit, (offset+length+wire.FragmentUnit-1)/wire.FragmentUnit
	last := end - 1
	isLastNew := s.units[last/64]>>(last%64)&1 == 0
	for unit < end {
		n := min(64-unit%64, end-unit)
		word, mask := &s.units[unit/64], (uint64(1)<<n-1)<<(unit%64)
		fresh += wire.FragmentUnit * uint32(bits.OnesCount64(mask&^*word))
		*word |= mask
		unit += n
	}
	if isLastNew { // it may be short
		fresh -= end*wire.FragmentUnit - (offset + length)
	}
	return fresh
}

// SetObsolete marks the values of lower instances or ballots as the first to displace.
func (f *Reassembler) SetObsolete(i wire.Instance, b wire.Ballot) {
	f.obsolete = [2]uint64{uint64(i), uint64(b)}
}

// clear drops all incomplete values.
func (f *Reassembler) clear() {
	for at := range f.sets {
		f.release(at)
		f.sets[at].total = 0
	}
}
