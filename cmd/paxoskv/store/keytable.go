package store

import (
	"cmp"
	"runtime"
	"slices"
	"strings"
)

// keyTable is the hash table of a database's keys. The top bits of a key's hash lead to a segment,
// and the next bits say about where its slot is in there. So the keys have the order of a dict.
//
// A full segment splits, and nearly empty ones join. No change moves or copies more than one
// segment and the way to it, however many keys there are. The zero value is an empty table.
type keyTable struct {
	root  segment
	epoch uint64 // counts calls of freeze
}

// segment has the keys whose hashes begin with the same bits, either in slots or in parts.
type segment struct {
	slots []slot // ordered by hash, then by key
	parts *[fanout]segment
	count int // of keys
	// epoch is the table's if slots and parts may change. Else a frozen table may have them too.
	epoch uint64
}

const (
	fanoutBits = 4
	fanout     = 1 << fanoutBits
	// mostSlots is how many keys make a segment split. One that has used up the bits of the hash
	// grows on: only keys that were made to collide come there.
	mostSlots = 256
	// leastInParts is how many keys the parts of a segment have at least. With fewer they join.
	leastInParts = mostSlots / 4
)

// partOf returns the part for a hash, in a segment whose hashes differ in their last bits.
func partOf(hash uint64, bits int) uint64 { return hash >> (bits - fanoutBits) % fanout }

func (t *keyTable) len() int { return t.root.count }

// freeze makes all copies of t stay as they are, to be read on any goroutine. They share the
// entries and packed strings with t.
func (t *keyTable) freeze() { t.epoch++ }

// get returns the slot of a key, which may not exist.
func (t *keyTable) get(key string) slot { return t.find(hashOf(key), key) }

// has reports whether the table still has a slot.
func (t *keyTable) has(s slot) bool { return t.find(s.hash(), s.key()) == s }

// leaf returns the segment that has the slots for a hash, and in how many bits their hashes differ.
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
	if n > mostSlots {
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

// guess returns about where a hash is among at most mostSlots slots: hashes are spread evenly.
func (s *segment) guess(hash uint64, bits int) int {
	return int(hash & (1<<bits - 1) * uint64(len(s.slots)) >> bits)
}

// nearest returns the place of the first slot whose hash is not lower. It walks there from place i.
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
	if len(s.slots) >= mostSlots && bits >= fanoutBits {
		s.split(bits)
	}
	if s.parts != nil {
		old = s.parts[partOf(new.hash(), bits)].put(new, bits-fanoutBits, epoch)
	} else if i, found := s.search(new.hash(), new.key(), bits); found {
		old, s.slots[i] = s.slots[i], new
	} else {
		if len(s.slots) == cap(s.slots) {
			s.slots = withRoom(s.slots)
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
		if s.count < leastInParts {
			s.join()
		}
		return
	}
	i, _ := s.search(old.hash(), old.key(), bits)
	if s.slots = slices.Delete(s.slots, i, i+1); len(s.slots) < cap(s.slots)/2-1 {
		s.slots = withRoom(s.slots)
	}
}

// own copies what a frozen table may have too.
func (s *segment) own(epoch uint64) {
	switch {
	case s.epoch == epoch:
		return
	case s.parts != nil:
		s.parts = new(*s.parts)
	default:
		s.slots = withRoom(s.slots)
	}
	s.epoch = epoch
}

// withRoom returns a copy that has room for some more slots. append would leave too many unused.
func withRoom(slots []slot) []slot {
	return append(slices.Grow([]slot(nil), len(slots)+len(slots)/4+2), slots...)
}

func (s *segment) split(bits int) {
	s.parts = new([fanout]segment)
	for i := range s.parts {
		n := 0
		for n < len(s.slots) && partOf(s.slots[n].hash(), bits) == uint64(i) {
			n++
		}
		s.parts[i] = segment{slots: withRoom(s.slots[:n]), count: n, epoch: s.epoch}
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

// at returns the slot at a place from 0 on.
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
		if met >= count && at.hash() != last { // slots of one hash come together
			next = at.hash()
			return false
		}
		fn(at)
		met, last = met+1, at.hash()
		return true
	})
	return next
}
