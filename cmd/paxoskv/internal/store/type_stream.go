package store

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/tidwall/btree"
)

// stream is the value of a stream: entries in the order of their ids, and groups that read them.
// A copy shares blocks and groups, and a change of it copies only what it touches.
type stream struct {
	length     int      // entries
	lastID     streamID // a new entry needs a higher one
	maxDeleted streamID // the highest that XDEL has removed
	added      int64    // total entries ever added

	blocks *btree.BTreeG[block]
	hint   btree.PathHint        // path to the last block written, which is usually written next
	groups *btree.BTreeG[*group] // by name
	bytes  int                   // of the blocks
	// borrows says that another stream may append to the bytes of the last block.
	borrows bool
	owner   *groupOwner
}

func newStream() *stream {
	return &stream{owner: new(groupOwner),
		// Small nodes, since each script that adds an entry copies the path to it.
		blocks: btree.NewBTreeGOptions(func(a, b block) bool { return a.base.less(b.base) },
			btree.Options{NoLocks: true, Degree: 8}),
		groups: newOrdered(func(a, b *group) bool { return a.name < b.name })}
}

func (*stream) kind() string { return "stream" }
func (*stream) len() int     { return 1 } // an empty stream is not deleted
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

// put adds a block, or replaces the one with the same base. An empty block is deleted.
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

// add appends an entry with a new highest ID, and updates lastID and added. fields holds one or
// more name-value pairs, which are copied.
func (s *stream) add(id streamID, fields [][]byte) {
	b, ok := s.blocks.Max()
	switch {
	case !ok || !b.takes(fields):
		if ok && cap(b.data)-len(b.data) > len(b.data)/8 {
			b.data = bytes.Clone(b.data) // drop the spare capacity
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

// block packs consecutive stream entries. Existing bytes are immutable, so copies of a stream share
// them: adding an entry appends, and removing one reallocates.
//
// An entry is three uvarints and its length-prefixed strings. The uvarints are its milliseconds
// since base, its seq, and twice the length of its strings, plus 1 if field names are omitted.
type block struct {
	base, last streamID // of the first and the last entry that it ever had
	length     int      // entries; never 0 in a stream
	added      int      // total entries ever added
	names      []byte   // encoded field names of the first entry, which most entries share
	data       []byte
}

// Block limits, as in Redis. Trimming with "~" removes whole blocks, so changing them needs a new
// feature level.
const (
	blockEntries = 100
	blockBytes   = 4096
)

// blockSize is the approximate overhead of a block.
const blockSize = 160

func (b *block) size() int { return blockSize + len(b.names) + len(b.data) }

func newBlock(id streamID, fields [][]byte) block {
	b := block{base: id}
	for i := 0; i < len(fields); i += 2 {
		b.names = appendBytes(b.names, fields[i])
	}
	return b
}

// takes reports whether an entry fits in the block.
func (b *block) takes(fields [][]byte) bool {
	size := len(b.names) + len(b.data)
	for _, text := range fields {
		size += len(text)
	}
	return b.added < blockEntries && size < blockBytes
}

// add appends an entry. fields has names and values in turn.
func (b *block) add(id streamID, fields [][]byte) {
	names, same := decoder{data: b.names}, 1
	for i := 0; i < len(fields) && same == 1; i += 2 {
		if !bytes.Equal(names.bytes(), fields[i]) {
			same = 0
		}
	}
	if names.failed || len(names.data) > 0 {
		same = 0
	}
	var length [binary.MaxVarintLen64]byte
	size := 0
	for i := same; i < len(fields); i += 1 + same {
		size += binary.PutUvarint(length[:], uint64(len(fields[i]))) + len(fields[i])
	}
	w := encoder{data: b.data}
	w.id(streamID{id.ms - b.base.ms, id.seq})
	w.number(uint64(2*size + same))
	for i := same; i < len(fields); i += 1 + same {
		w.bytes(fields[i])
	}
	b.data, b.last = w.data, id
	b.length++
	b.added++
}

// streamEntry is an entry of a stream. It refers to the bytes of its block.
type streamEntry struct {
	id    streamID
	names []byte // nil: they are among the texts
	texts []byte
}

// at returns the entry at an offset of data, and the offset of the next.
func (b *block) at(offset int) (e streamEntry, next int) {
	d := decoder{data: b.data[offset:]}
	e.id = d.id()
	e.id.ms += b.base.ms
	n := d.number()
	if n%2 == 1 {
		e.names = b.names
	}
	size := int(min(n/2, uint64(len(d.data))))
	e.texts = d.data[:size]
	return e, len(b.data) - len(d.data) + size
}

// each calls fn for each entry. It returns false as soon as fn does.
func (b *block) each(reversed bool, fn func(streamEntry) bool) bool {
	offsets := make([]int, 0, blockEntries)
	for offset := 0; offset < len(b.data); {
		e, next := b.at(offset)
		if reversed {
			offsets = append(offsets, offset)
		} else if !fn(e) {
			return false
		}
		offset = next
	}
	for i := len(offsets) - 1; i >= 0; i-- {
		if e, _ := b.at(offsets[i]); !fn(e) {
			return false
		}
	}
	return true
}

// fields appends the entry's names and values in turn. They may only be read.
func (e streamEntry) fields(to [][]byte) [][]byte {
	names, texts := decoder{data: e.names}, decoder{data: e.texts}
	for len(texts.data) > 0 {
		if e.names != nil {
			to = append(to, names.bytes())
		}
		to = append(to, texts.bytes())
	}
	return to
}

func (b *block) save(w *encoder) {
	w.id(b.base)
	w.id(b.last)
	w.number(uint64(b.length))
	w.number(uint64(b.added))
	w.bytes(b.names)
	w.bytes(b.data)
}

func loadBlock(d *decoder) block {
	return block{d.id(), d.id(), int(d.number()), int(d.number()), bytes.Clone(d.bytes()),
		bytes.Clone(d.bytes())}
}
