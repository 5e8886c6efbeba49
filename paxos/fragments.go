package paxos

import (
	"math/bits"

	"wirepaxos/paxos/internal/pool"
)

// A batch too large for a frame travels in fragments: messages that each carry a part of its bytes,
// the part's offset and the batch's length. PROTOCOL.md, "Fragments".
//
// The receiver joins fragments of one name: instance and ballot of a proposed value; client,
// generation, sequence and node of a submitted one. It need not know who sent a proposed one. That
// is safe because fragments of one name are parts of the same bytes:
//
//   - A ballot names one value per instance for ever (L1). Its proposer sends fragments of that
//     value only, and an acceptor repeats only what it stored whole.
//   - A client sends the same value for a sequence each time. Only the oldest sequence in the
//     value's header may be later. The header lies within the first fragment, so the joined value
//     has one version of it or the other, and both are true.

const (
	// MaxValueBytes is the largest value that a cluster can be configured to take.
	MaxValueBytes = 1 << 16

	// FragmentUnit divides the offset of every fragment, and the length of all but a value's last.
	// So fragments that nodes with different MTUs cut fit together.
	FragmentUnit = 64

	// fragmentSets is how many values a role joins at once. Each takes the memory of the largest
	// batch: 4 MiB together for values of 64 KiB.
	fragmentSets = 64

	// fragmentRestNs is how long a value must have gained nothing before another takes its place:
	// several times as long as its sender waits before it sends again.
	fragmentRestNs = 50e6

	maxUnits = (MaxValueBytes + valueHeaderSize + FragmentUnit - 1) / FragmentUnit
)

// FragmentCounters count what became of received fragments.
type FragmentCounters struct {
	Fragments uint64 // taken
	Assembled uint64 // values completed
	Doubled   uint64 // fragments received before
	Malformed uint64 // fragments that are invalid or contradict others of their value
	Displaced uint64 // incomplete values dropped to make room for another
	Crowded   uint64 // fragments dropped because too many other values made progress
}

// largestBatch is the length of the largest batch: what fits one Accept, or one value of the
// largest configured size with a time before it.
func largestBatch(mtu, maxValue int) int {
	return max(room(KindAccept, mtu), timeSize+valueHeaderSize+min(maxValue, MaxValueBytes))
}

// LargestValue is the size of the largest value of a cluster. maxValue is the configured one; 0
// stands for what fits a frame.
func LargestValue(mtu, maxValue int) int {
	if maxValue == 0 {
		return MaxValue(mtu)
	}
	return min(maxValue, MaxValueBytes)
}

// leastMTU is the length of the shortest frames that a peer may cut values to. With a configured
// maxValue its frames may be shorter than ours.
func leastMTU(mtu, maxValue int) int {
	if maxValue == 0 {
		return mtu
	}
	return MinMTU
}

// fragmentSize is the number of bytes of a batch in every fragment but the last.
func fragmentSize(kind Kind, mtu int) int { return room(kind, mtu) &^ (FragmentUnit - 1) }

// frameCount is the number of messages, one a frame, that carry a batch of length bytes.
func frameCount(kind Kind, mtu, length int) int {
	if length <= room(kind, mtu) {
		return 1
	}
	size := fragmentSize(kind, mtu)
	return (length + size - 1) / size
}

// firstFragment is the one of n fragments with which a try to send them begins; the others follow
// in turn. The first try, 0, begins with the first. If a queue on the way has room for fewer than
// n, only the first of each try arrive, and each try must begin elsewhere for all to arrive.
func firstFragment(n int, try uint64) int {
	return int(try * 0x9e3779b1 & 0xffffffff * uint64(n) >> 32)
}

// AcceptFrames is the number of frames that carry a value of size bytes to each acceptor and
// learner, if it is alone in its instance.
func AcceptFrames(mtu, size int) int { return frameCount(KindAccept, mtu, valueHeaderSize+size) }

// SubmitFrames is the number of frames that carry a value of size bytes to a proposer.
func SubmitFrames(mtu, size int) int {
	return frameCount(KindSubmitPart, mtu, valueHeaderSize+size)
}

// SendParts sends a batch of one value that is too large for a Submit. The batch must not change
// until the next Reset. try is how often it was sent before.
func (o *Outbox) SendParts(to NodeID, mtu int, v *Value, batch []byte, try int) {
	size, n := fragmentSize(KindSubmitPart, mtu), frameCount(KindSubmitPart, mtu, len(batch))
	if n == 1 { // it only has no room for a time
		size = len(batch)
	}
	for i, first := 0, firstFragment(n, uint64(try)); i < n; i++ {
		at := (first + i) % n * size
		m := o.send(KindSubmitPart, to)
		m.Client, m.Sequence, m.Generation = v.Client, v.Sequence, v.Generation
		m.Offset, m.Total = uint32(at), uint32(len(batch))
		m.Data = batch[at:min(at+size, len(batch))]
	}
}

// whole reports whether m carries all of its value.
func whole(m *Message) bool { return m.Offset == 0 && int(m.Total) == len(m.Data) }

// fragments joins fragments to values. It holds up to fragmentSets incomplete values. When another
// begins, it takes the place of an obsolete one, or else of the one that has gained nothing for the
// longest time. If all have gained something lately, the new one is dropped. Otherwise values whose
// fragments arrive in turn would displace each other for ever. Senders repeat what was dropped.
type fragments struct {
	names   []fragmentName
	sets    []fragmentSet
	bytes   []byte // largest bytes for each set
	largest int
	last    int // the set that was added to last
	pool    *pool.Pool
	pooled  uint64 // bit k: the fragments of set k lie side by side in the pool

	obsolete [2]uint64 // a set whose name has a lower first or second number is no longer needed

	Counters FragmentCounters
}

// fragmentName is what the fragments of a value have in common: instance and ballot, or client,
// sequence, generation and node.
type fragmentName [3]uint64

func acceptName(m *Message) fragmentName {
	return fragmentName{uint64(m.Instance), uint64(m.Ballot)}
}

// submitName has the node that sends the value too: no other one can add to it.
func submitName(from NodeID, c ClientID, sequence uint64, generation uint32) fragmentName {
	return fragmentName{uint64(c), sequence, uint64(generation) | uint64(from)<<32}
}

type fragmentSet struct {
	gained  Time                         // when the last new fragment came
	total   uint32                       // length of the value; 0: the set is free
	missing uint32                       // bytes still to come
	ref     pool.Ref                     // to the value; 0: it is joined in the set's cell
	units   [(maxUnits + 63) / 64]uint64 // bit k: unit k came
}

// newFragments allocates for batches of up to largest bytes. If all of them fit a frame of mtu
// bytes, it allocates nothing, and every fragment is malformed.
func newFragments(mtu, largest int) fragments {
	if largest <= room(KindAccept, mtu) {
		return fragments{}
	}
	return fragments{
		names: make([]fragmentName, fragmentSets), sets: make([]fragmentSet, fragmentSets),
		bytes: make([]byte, fragmentSets*largest), largest: largest,
	}
}

// withPool returns f with a pool, which may be nil.
func (f fragments) withPool(p *pool.Pool) fragments {
	f.pool = p
	return f
}

// add takes a fragment of the named value. With the last missing one it returns the value, which is
// good until the next add, or lies in the pool.
func (f *fragments) add(now Time, name fragmentName, m *Message) (value []byte, done bool) {
	if !f.valid(m) {
		f.Counters.Malformed++
		return nil, false
	}
	f.Counters.Fragments++
	at := f.find(name)
	if at < 0 {
		if at = f.begin(now, name, m.Total); at < 0 {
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
	s.gained = now
	if s.missing -= fresh; s.missing > 0 {
		return nil, false
	}
	f.Counters.Assembled++
	f.release(at)
	s.total = 0
	return value, true
}

// keep keeps a new fragment of a set, and returns the place of its value.
func (f *fragments) keep(at int, m *Message) []byte {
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

// moveToCell copies an incomplete value out of the pool, with whatever lies in its gaps.
func (f *fragments) moveToCell(at int) {
	copy(f.bytes[at*f.largest:], f.pool.View(f.sets[at].ref, int(f.sets[at].total)))
	f.release(at)
}

// release ends a set's use of the pool.
func (f *fragments) release(at int) {
	if f.sets[at].ref != 0 {
		f.pool.Release(f.sets[at].ref)
		f.sets[at].ref = 0
		f.pooled &^= 1 << at
	}
}

// evict moves the incomplete values that are stale out of the pool.
func (f *fragments) evict() {
	for rest := f.pooled; rest != 0; rest &= rest - 1 {
		if at := bits.TrailingZeros64(rest); f.pool.Stale(f.sets[at].ref) {
			f.moveToCell(at)
		}
	}
}

// valid reports whether m can be a fragment: it lies within its value, begins at a multiple of
// FragmentUnit, and ends at one or at the end of the value.
func (f *fragments) valid(m *Message) bool {
	n := uint64(len(m.Data))
	end := uint64(m.Offset) + n
	return n > 0 && m.Total <= uint32(f.largest) && end <= uint64(m.Total) &&
		m.Offset%FragmentUnit == 0 &&
		(n%FragmentUnit == 0 || end == uint64(m.Total))
}

// find returns the set of a name, or -1.
func (f *fragments) find(name fragmentName) int {
	if f.names[f.last] == name && f.sets[f.last].total != 0 {
		return f.last
	}
	for at := range f.names {
		if f.names[at] == name && f.sets[at].total != 0 {
			return at
		}
	}
	return -1
}

// begin finds a set for a new value: a free one, or one whose value it drops; -1 if there is none.
func (f *fragments) begin(now Time, name fragmentName, total uint32) int {
	best, longest := 0, Time(-1)
	for at := range f.sets {
		rest := now - f.sets[at].gained
		if f.sets[at].total == 0 || f.names[at][0] < f.obsolete[0] ||
			f.names[at][1] < f.obsolete[1] {
			rest = never
		}
		if rest > longest {
			best, longest = at, rest
		}
		if rest == never {
			break
		}
	}
	if longest < fragmentRestNs {
		return -1
	}
	if f.sets[best].total != 0 {
		f.Counters.Displaced++
		f.release(best)
	}
	f.names[best] = name
	f.sets[best] = fragmentSet{gained: now, total: total, missing: total}
	return best
}

// mark notes that bytes have come and returns how many of them are new.
func (s *fragmentSet) mark(offset, length uint32) (fresh uint32) {
	unit, end := offset/FragmentUnit, (offset+length+FragmentUnit-1)/FragmentUnit
	last := end - 1
	isLastNew := s.units[last/64]>>(last%64)&1 == 0
	for unit < end {
		n := min(64-unit%64, end-unit)
		word, mask := &s.units[unit/64], (uint64(1)<<n-1)<<(unit%64)
		fresh += FragmentUnit * uint32(bits.OnesCount64(mask&^*word))
		*word |= mask
		unit += n
	}
	if isLastNew { // it may be short
		fresh -= end*FragmentUnit - (offset + length)
	}
	return fresh
}

// setObsolete makes values of lower instances, and of lower ballots, the first to lose their place.
func (f *fragments) setObsolete(i Instance, b Ballot) {
	f.obsolete = [2]uint64{uint64(i), uint64(b)}
}

// clear drops all incomplete values.
func (f *fragments) clear() {
	for at := range f.sets {
		f.release(at)
		f.sets[at].total = 0
	}
}

// Fragments counts the fragments of accepted values.
func (a *Acceptor) Fragments() FragmentCounters { return a.pieces.Counters }

// Fragments counts the fragments of accepted and repaired values.
func (l *Learner) Fragments() FragmentCounters { return l.pieces.Counters }

// Fragments counts the fragments of submitted values and of those fetched after phase 1.
func (p *Proposer) Fragments() (submitted, fetched FragmentCounters) {
	return p.submits.Counters, p.stored.Counters
}
