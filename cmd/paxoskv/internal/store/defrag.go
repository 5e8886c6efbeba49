package store

import (
	"bytes"
	"strings"

	"github.com/tidwall/btree"
)

// Go never moves an object, and returns a span of memory only when all its objects are dead. So
// after a large deletion a few survivors hold most of the memory. The allocator fills one sparse
// span after the other, so copies of the survivors lie close together, and the other spans empty.
//
// The copies use the copy-on-write of checkpoints. They change no version, count or order, so each
// replica makes them when it likes.

// Defragmenter copies all keys of a store once, in small steps.
type Defragmenter struct {
	step func() (more bool)
}

// defragPass is the progress of a Defragmenter.
type defragPass struct {
	store    *dataset
	database int
	cursor   uint64   // of the next keys
	scanned  bool     // the database has no keys behind queued
	queued   []string // the first is being copied
	elements int      // of its value that are left, from the last one down; 0: it has not begun
	budget   int      // bytes that are left of this step
}

const (
	defragStep   = 128 << 10 // bytes that a step copies
	defragObject = 256       // what an object counts beside its bytes
	maxMoved     = 32 << 10  // a larger object has a span of its own
)

// NewDefragmenter returns a Defragmenter that has not touched the store yet.
//
//go:noinline
func (store *Store) NewDefragmenter() *Defragmenter {
	pass := &defragPass{store: datasetOf(store)}
	return &Defragmenter{step: pass.step}
}

// Step copies at most some hundred keys or elements, and reports whether there are more. Call it
// between two requests. The store may change in any way between two steps.
func (f *Defragmenter) Step() (more bool) { return f.step() }

func (f *defragPass) step() (more bool) {
	for f.budget = defragStep; f.budget > 0 && f.database < Databases; {
		switch d := &f.store.databases[f.database]; {
		case len(f.queued) > 0:
			if f.moveKey(d, d.keys.get(f.queued[0])) {
				f.queued, f.elements = f.queued[1:], 0
			}
		case f.scanned:
			f.database, f.scanned = f.database+1, false
		default:
			f.queueKeys(d)
		}
	}
	return f.database < Databases
}

func (f *defragPass) queueKeys(d *database) {
	if f.cursor == 0 { // the nodes of both indexes move when their keys do
		d.keys.freeze()
		d.deadlines = d.deadlines.Copy()
	}
	f.queued = nil
	f.cursor = d.keys.scan(f.cursor, 64, func(s slot) { f.queued = append(f.queued, s.key()) })
	f.scanned = f.cursor == 0
}

// moveKey copies a key and as much of its value as the budget allows. It reports whether that was
// the rest.
func (f *defragPass) moveKey(d *database, s slot) (done bool) {
	f.budget -= defragObject + s.capacity()
	if !s.exists() {
		return true
	}
	if p := s.packed(); p != nil {
		d.put(newPacked(p.kind(), p.key(), p.content(), p.expiry(), p.version()))
		return true
	}
	e := *s.entry()
	e.key = f.moveString(e.key)
	if t, ok := e.value.(*text); ok { // it keeps its epoch, since it may keep its bytes
		e.value, f.elements = &text{f.moveBytes(t.bytes)}, 0
	} else {
		if f.elements == 0 || e.epoch != f.store.epoch { // a clone's nodes move when they change
			e.value, e.epoch = e.value.clone(), f.store.epoch
		}
		f.moveElements(e.value)
	}
	d.put(slotOf(&e))
	return f.elements == 0
}

// moveElements copies elements of a writable value. The groups of a stream stay in their place.
func (f *defragPass) moveElements(v value) {
	switch v := v.(type) {
	case *hash:
		moveItems(f, v.fields.tree, func(i item[string]) item[string] {
			return item[string]{i.hash, f.moveString(i.key), f.moveString(i.value)}
		})
	case *set:
		moveItems(f, v.members.tree, func(i item[struct{}]) item[struct{}] {
			return item[struct{}]{hash: i.hash, key: f.moveString(i.key)}
		})
	case *list:
		moveItems(f, v.elements, func(e element) element {
			return element{e.mark, f.moveString(e.text)}
		})
	case *zset:
		moveItems(f, v.order, func(s scored) scored {
			s.member = f.moveString(s.member)
			v.scores.set(s.member, s.score)
			return s
		})
	case *stream:
		moveItems(f, v.blocks, func(b block) block {
			b.names, b.data = f.moveBytes(b.names), f.moveBytes(b.data)
			return b
		})
	}
}

// moveItems replaces at least one item of a tree, which is nil for a small collection.
func moveItems[T any](f *defragPass, tree *btree.BTreeG[T], move func(T) T) {
	if tree == nil {
		f.elements, f.budget = 0, f.budget-maxSmallBytes // for its clone
		return
	}
	if f.elements == 0 || f.elements > tree.Len() {
		f.elements = tree.Len()
	}
	for more := f.elements > 0; more; more = f.elements > 0 && f.budget > 0 {
		f.elements--
		old, _ := tree.GetAt(f.elements)
		tree.Set(move(old))
	}
}

// moveString charges for a long string too, since a key or a member is hashed and compared.
func (f *defragPass) moveString(s string) string {
	f.budget -= defragObject + len(s)
	if len(s) > maxMoved {
		return s
	}
	return strings.Clone(s)
}

func (f *defragPass) moveBytes(b []byte) []byte {
	if len(b) > maxMoved {
		f.budget -= defragObject
		return b
	}
	f.budget -= defragObject + len(b)
	return bytes.Clone(b)
}
