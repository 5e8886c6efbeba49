package store

import "wirepaxos/cmd/paxoskv/internal/feature"

// Between requests a small collection is packed with its key, as a small string is (slot.go).
// Commands read it through a view. The first change makes an entry of it, and Apply packs that
// again at its end. So the undo log and the budget meet the same entries whatever the form.

// Limits of a packed collection: its elements, and the bytes of its content.
const (
	maxPackedLen   = 128
	maxPackedBytes = 2 << 10
)

// packedKind is the type of a packed value.
type packedKind uint8

const (
	packedString packedKind = iota
	packedList
	packedSet
	packedHash
	packedZset
)

// packedKinds describes the content of each kind.
var packedKinds = [...]struct {
	name     string
	strings  int // of a small, for each element
	overhead int // bytes for each element, besides its name and its value
	trees    int // that value.size counts
}{
	packedString: {name: "string"},
	packedList:   {"list", 1, 2, 1},
	packedSet:    {"set", 1, 2, 1},
	packedHash:   {"hash", 2, 4, 1},
	packedZset:   {"zset", 2, 4 + 8 + 1, 2}, // with the score and the rank
}

// saving returns by how much the content of n packed elements is smaller than their value.size.
func (k packedKind) saving(n int) int {
	return packedKinds[k].trees*(treeSize+n*itemSize) - 2 - n*packedKinds[k].overhead
}

// collection is a hash, list, set or sorted set.
type collection interface {
	value
	packedKind() packedKind
	// content returns the value as a packed one has it, or nil if it is in trees.
	content() []byte
}

// savingOf returns what packing saves of a value's size, or 0 if it is no collection that can be
// packed. It depends on the elements alone.
func savingOf(v value) int {
	c, ok := v.(collection)
	if !ok || c.len() > maxPackedLen {
		return 0
	}
	saving := c.packedKind().saving(c.len())
	if c.size()-saving > maxPackedBytes {
		return 0
	}
	return saving
}

// countedAt returns what maxmemory counts of some keys. Below feature level 7 that is their size in
// trees.
func countedAt(level uint32, bytes, saving int) int {
	if level < feature.PackedCollections {
		return bytes
	}
	return bytes - saving
}

// elements returns the number of elements of a packed collection.
func (p packed) elements() int { return small(p.content()).len() / packedKinds[p.kind()].strings }

// saving is savingOf for a packed value.
func (p packed) saving() int {
	if p.kind() == packedString {
		return 0
	}
	return p.kind().saving(p.elements())
}

// showCollection returns a read-only value that shares the memory of a packed collection.
func (v *view) showCollection(p packed) value {
	content, n := small(p.content()), p.elements()
	bytes := len(content) - 2 - n*packedKinds[p.kind()].overhead
	switch p.kind() {
	case packedList:
		v.list = list{small: content, bytes: bytes}
		return &v.list
	case packedSet:
		v.set = set{dict[struct{}]{small: content}, bytes}
		return &v.set
	case packedHash:
		v.hash = hash{dict[string]{small: content}, bytes}
		return &v.hash
	}
	ranks := len(content) - n
	v.zset = zset{scores: dict[float64]{small: content[:ranks]}, ranks: content[ranks:],
		bytes: bytes}
	return &v.zset
}

// packCollections packs the collections that a request has left in entries.
func (s *dataset) packCollections() {
	for i := range s.databases {
		d := &s.databases[i]
		if len(d.unpacked) == 0 {
			continue
		}
		for _, key := range d.unpacked {
			if e := d.keys.get(key).entry(); e != nil && e.isPackable() {
				d.put(packCollection(e))
			}
		}
		clear(d.unpacked)
		d.unpacked = d.unpacked[:0]
		if cap(d.unpacked) > keptArgs {
			d.unpacked = nil
		}
	}
}

// isPackable reports whether a settled entry has a collection that can be packed.
func (e *entry) isPackable() bool { return e.saving > 0 && len(e.key) <= maxPackedKey }

// packCollection returns the packed form of an entry that isPackable.
func packCollection(e *entry) slot {
	v := e.value.(collection)
	content := v.content()
	if content == nil { // it has shrunk, and a copy begins in the small form
		var w encoder
		v.save(&w)
		content = loaders[v.kind()](&decoder{data: w.data}).(collection).content()
	}
	return newPacked(v.packedKind(), e.key, content, e.expiry, e.version)
}
