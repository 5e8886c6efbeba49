package store

import (
	"bytes"
	"encoding/binary"
)

// block has neighbouring entries of a stream, packed. Its bytes never change, so copies of a stream
// share them: an entry is added behind them, and removed by making new ones.
//
// An entry is three uvarints and its texts: its milliseconds since base, its seq, and twice the
// length of its texts, plus 1 if they lack the names. Each text is behind its length.
type block struct {
	base, last streamID // of the first and the last entry that it ever had
	length     int      // entries; never 0 in a stream
	added      int      // entries that it ever had
	names      []byte   // of the fields of its first entry, as texts: most entries have the same
	data       []byte
}

// A block is full at Redis's limits. Trimming with "~" removes whole blocks, so these are rules of
// the log.
const (
	blockEntries = 100
	blockBytes   = 4096
)

// blockSize is about what a block takes besides its bytes.
const blockSize = 160

func (b *block) size() int { return blockSize + len(b.names) + len(b.data) }

func newBlock(id streamID, fields [][]byte) block {
	b := block{base: id}
	for i := 0; i < len(fields); i += 2 {
		b.names = appendBytes(b.names, fields[i])
	}
	return b
}

// takes reports whether there is room for an entry.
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

// each calls fn for the entries, until fn returns false. It reports whether fn never did.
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
