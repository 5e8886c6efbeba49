package store

import (
	"bytes"
	"slices"

	"github.com/tidwall/btree"
)

// stream is the value of a stream: entries in the order of their ids, and groups that read them.
// A copy shares blocks and groups, and a change of it copies only what it touches.
type stream struct {
	length     int      // entries
	lastID     streamID // a new entry needs a higher one
	maxDeleted streamID // the highest that XDEL has removed
	added      int64    // entries that it ever had

	blocks *btree.BTreeG[block]
	hint   btree.PathHint        // to the block that was put last: mostly the next one too
	groups *btree.BTreeG[*group] // by name
	bytes  int                   // of the blocks
	// borrows says that another stream may append to the bytes of the last block.
	borrows bool
	owner   *groupOwner
}

func newStream() *stream {
	return &stream{owner: new(groupOwner),
		// Small nodes, since each script that adds an entry copies those on its way.
		blocks: btree.NewBTreeGOptions(func(a, b block) bool { return a.base.less(b.base) },
			btree.Options{NoLocks: true, Degree: 8}),
		groups: newOrdered(func(a, b *group) bool { return a.name < b.name })}
}

func (*stream) kind() string { return "stream" }
func (*stream) len() int     { return 1 } // a stream without entries stays
func (s *stream) size() int  { return 2*treeSize + s.bytes + s.owner.bytes }

func (s *stream) clone() value {
	copied := *s
	copied.blocks, copied.groups, copied.borrows = s.blocks.Copy(), s.groups.Copy(), true
	s.owner.shared = true
	return &copied
}

func (s *stream) save(w *encoder) {
	w.id(s.lastID)
	w.id(s.maxDeleted)
	w.number(uint64(s.added))
	w.number(uint64(s.blocks.Len()))
	s.blocks.Scan(func(b block) bool {
		b.save(w)
		return true
	})
	w.number(uint64(s.groups.Len()))
	s.groups.Scan(func(g *group) bool {
		g.save(w)
		return true
	})
}

func loadStream(d *decoder) value {
	s := newStream()
	s.lastID, s.maxDeleted, s.added = d.id(), d.id(), int64(d.number())
	for n := d.number(); n > 0 && !d.failed; n-- {
		s.put(loadBlock(d))
	}
	for n := d.number(); n > 0 && !d.failed; n-- {
		s.loadGroup(d)
	}
	return s
}

// put adds a block, or replaces the one with its base. A block without entries goes.
func (s *stream) put(b block) {
	var old block
	var had bool
	if b.length == 0 {
		old, had = s.blocks.Delete(b)
		s.borrows = true // another block may be the last now
	} else {
		old, had = s.blocks.SetHint(b, &s.hint)
		s.length, s.bytes = s.length+b.length, s.bytes+b.size()
	}
	if had {
		s.length, s.bytes = s.length-old.length, s.bytes-old.size()
	}
}

// add appends an entry, whose id is higher than those of all others, and counts it in lastID and
// added. fields has one or more names, each with its value behind it. They are copied.
func (s *stream) add(id streamID, fields [][]byte) {
	b, ok := s.blocks.Max()
	switch {
	case !ok || !b.takes(fields):
		if ok && cap(b.data)-len(b.data) > len(b.data)/8 {
			b.data = bytes.Clone(b.data) // without the room to grow
			s.put(b)
		}
		b = newBlock(id, fields)
	case s.borrows:
		b.data = slices.Clip(b.data)
	}
	b.add(id, fields)
	s.put(b)
	s.lastID, s.borrows = id, false
	s.added++
}

// blockOf returns the only block that can have an id.
func (s *stream) blockOf(id streamID) (found block, ok bool) {
	s.blocks.Descend(block{base: id}, func(b block) bool {
		found, ok = b, true
		return false
	})
	return found, ok
}

// each calls fn for the entries from first to last, both included, until fn returns false. It
// begins with the last if reversed.
func (s *stream) each(first, last streamID, reversed bool, fn func(streamEntry) bool) {
	visit := func(b block) bool {
		if b.last.less(first) {
			return !reversed
		}
		return b.each(reversed, func(e streamEntry) bool {
			switch {
			case e.id.less(first):
				return !reversed
			case last.less(e.id):
				return reversed
			}
			return fn(e)
		})
	}
	if reversed {
		s.blocks.Descend(block{base: last}, visit)
	} else {
		b, _ := s.blockOf(first)
		s.blocks.Ascend(b, visit)
	}
}

// get returns the entry with an id.
func (s *stream) get(id streamID) (found streamEntry, ok bool) {
	s.each(id, id, false, func(e streamEntry) bool {
		found, ok = e, true
		return false
	})
	return found, ok
}

// firstID returns the id of the first entry, or 0-0 if there is none.
func (s *stream) firstID() streamID {
	b, _ := s.blocks.Min()
	e, _ := b.at(0)
	return e.id
}

// lastEntry returns the last entry. Its id is 0-0 if there is none.
func (s *stream) lastEntry() (last streamEntry) {
	s.each(streamID{}, highestID, true, func(e streamEntry) bool {
		last = e
		return false
	})
	return last
}

// remove removes an entry, and reports whether it was there.
func (s *stream) remove(id streamID) bool {
	b, _ := s.blockOf(id)
	for offset := 0; offset < len(b.data); {
		e, next := b.at(offset)
		if e.id == id {
			b.data, b.length = slices.Concat(b.data[:offset], b.data[next:]), b.length-1
			s.put(b)
			if s.maxDeleted.less(id) {
				s.maxDeleted = id
			}
			return true
		}
		offset = next
	}
	return false
}
