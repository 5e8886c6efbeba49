package wal

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
)

// A block that cannot be read proves no damage: the disk may work again in a minute. So a start
// overwrites nothing because of it. FORMAT.md, "Files that cannot be read", has the rules.

// Unreadable returns a DamageError for the first block that the disk could not read, or else nil.
func (r *Recovery) Unreadable() error {
	if len(r.unusable) == 0 {
		return nil
	}
	first := slices.MinFunc(slices.Collect(maps.Keys(r.unusable)), func(a, b place) int {
		return cmp.Or(cmp.Compare(a.segment, b.segment), cmp.Compare(a.block, b.block))
	})
	return &DamageError{File: nameOf(r.store, int(first.segment)), Segment: int(first.segment),
		Offset: first.offset(), Unreadable: true}
}

// Reread returns a function that tries these blocks again, and returns nil if the disk reads any of
// them now. The function may run while the log is written, and keeps no memory of r alive.
func (r *Recovery) Reread() func() error {
	store := r.store
	size := r.cfg.Segment
	cause := r.Unreadable()
	blocks := map[uint32][]place{}
	for at := range r.unusable {
		blocks[at.segment] = append(blocks[at.segment], at)
	}
	return func() error {
		buf := alignedBytes(size)
		isRead := func(at place) bool { return !bytes.HasPrefix(buf[at.offset():], unreadable) }
		for _, n := range slices.Sorted(maps.Keys(blocks)) {
			if store.Read(int(n), buf) == nil && slices.ContainsFunc(blocks[n], isRead) {
				return nil
			}
		}
		return cause
	}
}

// Paused reports whether the log has written nothing since Recovery.Reset, because the acceptor's
// votes may still be there in blocks that cannot be read. Nothing may be appended meanwhile.
func (l *Log) Paused() bool { return l.asked.pause.Load() }

// Resume ends that pause, and so gives those votes up. The caller must then wake the writer.
func (l *Log) Resume() { l.asked.pause.Store(false) }
