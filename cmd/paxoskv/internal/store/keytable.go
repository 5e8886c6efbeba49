package store

import (
	"cmp"
	"runtime"
	"slices"
	"strings"
)

// keyTable is a hash trie of a database's keys. The top bits of a hash select a segment, and the
// next bits estimate the position within it. So keys are in hash order, as in a dict.
//
// A full segment splits, and nearly empty ones merge. No change moves or copies more than one
// segment and its path from the root. The zero value is an empty table.
type keyTable struct {
	root  segment
	epoch uint64 // counts calls of freeze
}

// segment is a trie node for the keys with one hash prefix. It has slots, or children in parts.
type segment struct {
	slots []slot // ordered by hash, then by key
	parts *[fanout]segment
	count int // of keys
	// epoch equals the table's if the segment is writable. Otherwise a snapshot may share it.
	epoch uint64
}

const (
	fanoutBits = 4
	fanout     = 1 << fanoutBits
	// maxSlots is the size at which a segment splits. One with no hash bits left keeps growing,
	// which only happens with deliberate collisions.
	maxSlots = 256
	// minInParts is the minimum number of keys under an inner trie node. With fewer, its children
	// are merged into one leaf.
	minInParts = maxSlots / 4
)

// partOf returns the child index for a hash. bits counts the hash bits after the segment's prefix.
func partOf(hash uint64, bits int) uint64 { return hash >> (bits - fanoutBits) % fanout }

func (t *keyTable) len() int { return t.root.count }

// freeze makes existing copies of t immutable and safe to read concurrently. They share entries and
// packed values with t.
func (t *keyTable) freeze() { t.epoch++ }

// get returns the slot of a key, which may not exist.
func (t *keyTable) get(key string) slot { return t.find(hashOf(key), key) }

// has reports whether the table still has a slot.
func (t *keyTable) has(s slot) bool { return t.find(s.hash(), s.key()) == s }

// leaf returns the leaf segment for a hash, and the number of hash bits after that leaf's prefix.
func (t *keyTable) leaf(hash uint64) (s *segment, bits int) {
	for s, bits = &t.root, hashBits; s.parts != nil; bits -= fanoutBits {
		s = &s.parts[partOf(hash, bits)]
	}
	return s, bits
}

func (t *keyTable) find(hash uint64, key string) slot {
	s, bits := t.leaf(hash)
	if i, found := s.search(hash, key, bits); found {
		return s.slots[i]
	}
	return slot{}
}

// search returns where the slot of a key is, or where it belongs.
func (s *segment) search(hash uint64, key string, bits int) (i int, found bool) {
	n := len(s.slots)
	if n > maxSlots {
		return slices.BinarySearchFunc(s.slots, hash, func(at slot, hash uint64) int {
			return cmp.Or(cmp.Compare(at.hash(), hash), strings.Compare(at.key(), key))
		})
	}
	for i = nearest(s.slots, hash, s.guess(hash, bits)); i < n && s.slots[i].hash() == hash; i++ {
		if order := strings.Compare(s.slots[i].key(), key); order >= 0 {
			return i, order == 0
		}
	}
	return i, false
}

// guess interpolates the index of a hash among at most maxSlots slots.
func (s *segment) guess(hash uint64, bits int) int {
	return int(hash & (1<<bits - 1) * uint64(len(s.slots)) >> bits)
}

// nearest returns the index of the first slot whose hash is not lower, searching from index i.
func nearest(slots []slot, hash uint64, i int) int {
	for i > 0 && slots[i-1].hash() >= hash {
		i--
	}
	for i < len(slots) && slots[i].hash() < hash {
		i++
	}
	return i
}

// put adds a slot. It returns the one that the key had.
func (t *keyTable) put(new slot) (old slot) { return t.root.put(new, hashBits, t.epoch) }

func (s *segment) put(new slot, bits int, epoch uint64) (old slot) {
	s.own(epoch)
	if len(s.slots) >= maxSlots && bits >= fanoutBits {
		s.split(bits)
	}
	if s.parts != nil {
		old = s.parts[partOf(new.hash(), bits)].put(new, bits-fanoutBits, epoch)
	} else if i, found := s.search(new.hash(), new.key(), bits); found {
		old, s.slots[i] = s.slots[i], new
	} else {
		if len(s.slots) == cap(s.slots) {
			s.slots = withSpare(s.slots)
		}
		s.slots = slices.Insert(s.slots, i, new)
	}
	if !old.exists() {
		s.count++
	}
	return old
}

// remove removes a slot that the table has.
func (t *keyTable) remove(old slot) { t.root.remove(old, hashBits, t.epoch) }

func (s *segment) remove(old slot, bits int, epoch uint64) {
	s.own(epoch)
	s.count--
	if s.parts != nil {
		s.parts[partOf(old.hash(), bits)].remove(old, bits-fanoutBits, epoch)
		if s.count < minInParts {
			s.join()
		}
		return
	}
	i, _ := s.search(old.hash(), old.key(), bits)
	s.slots = slices.Delete(s.slots, i, i+1)
	if len(s.slots) < cap(s.slots)/2-1 {
		s.slots = withSpare(s.slots)
	}
}

// own makes the segment writable, copying it if a snapshot may share it.
func (s *segment) own(epoch uint64) {
	switch {
	case s.epoch == epoch:
		return
	case s.parts != nil:
		s.parts = new(*s.parts)
	default:
		s.slots = withSpare(s.slots)
	}
	s.epoch = epoch
}

// withSpare returns a copy with some spare capacity. append would over-allocate.
func withSpare(slots []slot) []slot {
	return append(slices.Grow([]slot(nil), len(slots)+len(slots)/4+2), slots...)
}

func (s *segment) split(bits int) {
	s.parts = new([fanout]segment)
	for i := range s.parts {
		n := 0
		for n < len(s.slots) && partOf(s.slots[n].hash(), bits) == uint64(i) {
			n++
		}
		s.parts[i] = segment{slots: withSpare(s.slots[:n]), count: n, epoch: s.epoch}
		s.slots = s.slots[n:]
	}
	s.slots = nil
}

func (s *segment) join() {
	slots := make([]slot, 0, s.count)
	s.ascend(0, hashBits, func(at slot) bool {
		slots = append(slots, at)
		return true
	})
	s.slots, s.parts = slots, nil
}

// each calls fn for all slots in their order, until fn returns false. fn may not change the table.
func (t *keyTable) each(fn func(slot) bool) { t.root.each(fn) }

func (s *segment) each(fn func(slot) bool) bool {
	runtime.KeepAlive(warmSlots(s.slots))
	for _, at := range s.slots {
		if !fn(at) {
			return false
		}
	}
	for i := 0; s.parts != nil && i < fanout; i++ {
		if !s.parts[i].each(fn) {
			return false
		}
	}
	return true
}

// drain is each for a frozen copy, which it empties. It drops each segment after its visit, so that
// values which the live table has replaced become garbage at once.
func (t *keyTable) drain(fn func(slot) bool) { t.root.drain(fn) }

func (s *segment) drain(fn func(slot) bool) bool {
	defer func() { *s = segment{} }()
	if s.parts == nil {
		return s.each(fn)
	}
	parts := *s.parts // other tables may share the original
	s.parts = nil
	for i := range parts {
		if !parts[i].drain(fn) {
			return false
		}
	}
	return true
}

// ascend calls fn for the slots from a hash on. It returns false as soon as fn does.
func (s *segment) ascend(from uint64, bits int, fn func(slot) bool) bool {
	for _, at := range s.slots {
		if at.hash() >= from && !fn(at) {
			return false
		}
	}
	if s.parts == nil {
		return true
	}
	for i := partOf(from, bits); i < fanout; i, from = i+1, 0 {
		if !s.parts[i].ascend(from, bits-fanoutBits, fn) {
			return false
		}
	}
	return true
}

// at returns the slot at a zero-based index.
func (t *keyTable) at(place int) slot {
	s := &t.root
	for s.parts != nil {
		i := 0
		for ; place >= s.parts[i].count; i++ {
			place -= s.parts[i].count
		}
		s = &s.parts[i]
	}
	return s.slots[place]
}

// scan is dict.scan for a table.
func (t *keyTable) scan(cursor uint64, count int, fn func(slot)) (next uint64) {
	if cursor >= 1<<hashBits {
		return 0
	}
	met := 0
	var last uint64
	t.root.ascend(cursor, hashBits, func(at slot) bool {
		if met >= count && at.hash() != last { // never split slots with the same hash
			next = at.hash()
			return false
		}
		fn(at)
		met, last = met+1, at.hash()
		return true
	})
	return next
}
