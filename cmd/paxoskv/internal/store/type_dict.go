package store

import (
	"cmp"
	"encoding/binary"
	"math"
	"sort"

	"github.com/cespare/xxhash/v2"
	"github.com/tidwall/btree"
)

// dict maps strings to values, ordered by hash. So a scan can resume from a numeric cursor despite
// concurrent changes. Copies of a tree are copy-on-write.
//
// The zero value is an empty dict in the small form, in which V must be struct{}, string or
// float64. The strings that this form returns are valid until the next change.
type dict[V any] struct {
	tree  *btree.BTreeG[item[V]]
	small small // while tree is nil: each key, followed by its value unless V is struct{}
}

// Approximate overhead in bytes of a tree and of an item.
const (
	treeSize = 192
	itemSize = 64
)

type item[V any] struct {
	hash  uint64
	key   string
	value V
}

// hashBits is the size of a hash. SCAN replies with one, and JavaScript has no larger integers.
const hashBits = 53

func hashOf(key string) uint64 { return xxhash.Sum64String(key) >> (64 - hashBits) }

// newDict returns an empty dict in a tree.
func newDict[V any]() dict[V] {
	return dict[V]{tree: newOrdered(func(a, b item[V]) bool {
		return a.hash < b.hash || a.hash == b.hash && cmp.Less(a.key, b.key)
	})}
}

// width returns how many strings an item has in the small form.
func (d *dict[V]) width() int {
	if _, isEmpty := any((*V)(nil)).(*struct{}); isEmpty {
		return 1
	}
	return 2
}

// reserve prepares for an item with the given bytes, and reports whether d is in a tree. A tree
// retains the strings that set gets.
func (d *dict[V]) reserve(bytes int) (inTree bool) {
	if d.tree == nil && !d.small.takes(d.len(), bytes) {
		grown := newDict[V]()
		d.each(func(key string, value V) bool {
			if text, ok := any(&value).(*string); ok {
				*text = cloneIfShort(*text)
			}
			grown.set(cloneIfShort(key), value)
			return true
		})
		*d = grown
	}
	return d.tree != nil
}

// search returns the index of a key in the small form, or the index at which it belongs.
func (d *dict[V]) search(hash uint64, key string) (place int, found bool) {
	width, n := d.width(), d.len()
	place = sort.Search(n, func(i int) bool {
		other := d.small.at(i * width)
		h := hashOf(other)
		return h > hash || h == hash && other >= key
	})
	return place, place < n && d.small.at(place*width) == key
}

func (d *dict[V]) get(key string) (value V, ok bool) {
	if d.tree != nil {
		i, ok := d.tree.Get(item[V]{hash: hashOf(key), key: key})
		return i.value, ok
	}
	place, ok := d.search(hashOf(key), key)
	if ok {
		_, value = d.at(place)
	}
	return value, ok
}

// set returns the value that it replaces. In the small form only the length of an old string is
// valid. The caller must reserve first.
func (d *dict[V]) set(key string, value V) (old V, replaced bool) {
	if d.tree != nil {
		i, replaced := d.tree.Set(item[V]{hashOf(key), key, value})
		return i.value, replaced
	}
	place, replaced := d.search(hashOf(key), key)
	if replaced {
		_, old = d.at(place)
	} else {
		d.small.insert(place*d.width(), key)
	}
	var text string
	switch v := any(&value).(type) {
	case *string:
		text = *v
	case *float64:
		text = borrow(binary.LittleEndian.AppendUint64(make([]byte, 0, 8), math.Float64bits(*v)))
	default:
		return old, replaced
	}
	if replaced {
		d.small.set(2*place+1, text)
	} else {
		d.small.insert(2*place+1, text)
	}
	return old, replaced
}

// remove returns the old value as set does.
func (d *dict[V]) remove(key string) (old V, removed bool) {
	if d.tree != nil {
		i, removed := d.tree.Delete(item[V]{hash: hashOf(key), key: key})
		return i.value, removed
	}
	place, removed := d.search(hashOf(key), key)
	if removed {
		_, old = d.at(place)
		for range d.width() {
			d.small.remove(place * d.width())
		}
	}
	return old, removed
}

func (d *dict[V]) len() int {
	if d.tree != nil {
		return d.tree.Len()
	}
	return d.small.len() / d.width()
}

func (d *dict[V]) copy() dict[V] {
	if d.tree != nil {
		return dict[V]{tree: d.tree.Copy()}
	}
	return dict[V]{small: d.small.clone()}
}

// each calls fn for all items, until fn returns false.
func (d *dict[V]) each(fn func(key string, value V) bool) {
	if d.tree != nil {
		d.tree.Scan(func(i item[V]) bool { return fn(i.key, i.value) })
		return
	}
	eachIndex(0, d.len(), false, func(place int) bool { return fn(d.at(place)) })
}

// at returns the item at a zero-based index.
func (d *dict[V]) at(place int) (key string, value V) {
	if d.tree != nil {
		i, _ := d.tree.GetAt(place)
		return i.key, i.value
	}
	switch v := any(&value).(type) {
	case *string:
		*v = d.small.at(2*place + 1)
	case *float64:
		from, _ := d.small.bounds(2*place + 1)
		*v = math.Float64frombits(binary.LittleEndian.Uint64(d.small[from:]))
	}
	return d.small.at(place * d.width()), value
}

// scan calls fn for at least count items from cursor on, if that many remain. It returns the next
// cursor, or 0 at the end. An item present throughout a full scan is visited exactly once.
func (d *dict[V]) scan(cursor uint64, count int, fn func(key string, value V)) (next uint64) {
	met := 0
	var last uint64
	step := func(i item[V]) bool {
		if met >= count && i.hash != last { // never split items with the same hash
			next = i.hash
			return false
		}
		fn(i.key, i.value)
		met, last = met+1, i.hash
		return true
	}
	if d.tree != nil {
		d.tree.Ascend(item[V]{hash: cursor}, step)
		return next
	}
	first, _ := d.search(cursor, "")
	eachIndex(first, d.len(), false, func(place int) bool {
		key, value := d.at(place)
		return step(item[V]{hashOf(key), key, value})
	})
	return next
}
