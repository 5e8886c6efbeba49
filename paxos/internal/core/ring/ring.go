// Package ring stores the values of a role in memory that is allocated once. A Reassembler joins
// fragments, and a Ring keeps complete values by instance until they are trimmed. Both reference
// values in the loop's buffer pool instead of copying them, until EvictStale moves them out.
package ring

import (
	"wirepaxos/paxos/internal/core/pool"
	"wirepaxos/paxos/internal/core/wire"
)

// Ring holds the values of a window back to back, each in a record with a small header. Its owner
// appends records at the head and keeps their positions. Records die in any order, but only the
// oldest can be freed: Reclaim moves the tail to the first live one. Instances are stored and
// trimmed nearly in order, so the tail follows the low watermark.
//
// Messages in an outbox reference values in place. So a record that is freed during a step is not
// overwritten before the next step: see Release.
type Ring struct {
	buf      []byte
	mask     uint64
	head     uint64 // bytes ever appended, padding included
	tail     uint64 // bytes ever freed
	released uint64 // Put may overwrite everything below
	next     uint64 // the head at which to reclaim again

	newest  wire.Instance // of the record that was appended last
	ordered uint64        // records from this position on are sorted by instance

	pooled
}

// A record's header: instance u64 (padRecord: filler up to the end of the buffer), length u32,
// pool.Ref u32. Records begin at multiples of 16.
const (
	recordHeader = 16
	offRecordRef = 12
	padRecord    = ^uint64(0)
)

// PositionFunc returns a pointer to the owner's copy of a record's position, so that the ring can
// compare or update it. It returns nil for an instance without a live record.
type PositionFunc func(i wire.Instance) *uint64

// New allocates a ring of size bytes, a power of two.
func New(size int) Ring { return NewIn(nil, size) }

// NewIn is New with other memory than the heap.
func NewIn(memory pool.Memory, size int) Ring {
	if size < 64 || size&(size-1) != 0 {
		panic("paxos: the size of a byte ring must be a power of two of at least 64")
	}
	return Ring{buf: memory.Bytes(size), mask: uint64(size - 1)}
}

// RecordSize returns the ring space that a value of length bytes takes.
func RecordSize(length int) uint64 { return uint64(recordHeader+length+15) &^ 15 }

// Fits reports whether Put can store length bytes now.
func (r *Ring) Fits(length int) bool {
	size := RecordSize(length)
	if end := r.untilEnd(); size > end {
		size += end
	}
	return size <= r.Free()
}

// Free returns the number of bytes that Put may write now.
func (r *Ring) Free() uint64 { return uint64(len(r.buf)) - (r.head - r.released) }

// Used is the number of bytes between the oldest record and the head.
func (r *Ring) Used() uint64 { return r.head - r.tail }

// Size returns the capacity in bytes.
func (r *Ring) Size() uint64 { return uint64(len(r.buf)) }

func (r *Ring) untilEnd() uint64 { return uint64(len(r.buf)) - r.head&r.mask }

// Put appends a record and returns its position. The caller has checked that it fits.
func (r *Ring) Put(instance wire.Instance, data []byte) (at uint64) {
	if r.pool.Takes(len(data)) {
		return r.add(instance, data, r.hold(instance, data))
	}
	return r.add(instance, data, 0)
}

// add appends a record for data. With a pool reference it reserves the space but copies nothing.
func (r *Ring) add(instance wire.Instance, data []byte, ref pool.Ref) (at uint64) {
	size := RecordSize(len(data))
	if end := r.untilEnd(); size > end {
		wire.Put2(r.buf[r.head&r.mask:], padRecord, end)
		r.head += end
	}
	at = r.head
	if instance <= r.newest {
		r.ordered = at
	}
	r.newest = instance
	pos := at & r.mask
	record := r.buf[pos : pos+size]
	wire.Put2(record, uint64(instance), uint64(len(data))|uint64(ref)<<32)
	if ref == 0 {
		copy(record[recordHeader:], data)
	}
	r.head = at + size
	return at
}

// Get returns the value at a position, in place. It is valid until the record is freed and
// released.
func (r *Ring) Get(at uint64, length uint32) []byte {
	if ref := r.refAt(at); ref != 0 {
		return r.pool.View(ref, int(length))
	}
	return r.payload(at, length)
}

// payload returns the bytes after the header at a position.
func (r *Ring) payload(at uint64, length uint32) []byte {
	pos := at&r.mask + recordHeader
	return r.buf[pos : pos+uint64(length) : pos+uint64(length)]
}

// record reads the header at a position.
func (r *Ring) record(at uint64) (instance, length uint64) {
	pos := at & r.mask
	return le.Uint64(r.buf[pos:]), uint64(le.Uint32(r.buf[pos+8:]))
}

// Release lets Put overwrite freed records. No message may reference them any more.
func (r *Ring) Release() { r.released = r.tail }

// Clear frees every record.
func (r *Ring) Clear() {
	r.tail = r.head
	for r.holdsAny() {
		r.releaseOldest()
	}
}

// End returns the position after the newest record.
func (r *Ring) End() uint64 { return r.head }

// FreeTo frees the records before a position that End returned.
func (r *Ring) FreeTo(end uint64) { r.tail = end }

// Reclaim frees the oldest records up to the first live one. All instances below low are dead.
func (r *Ring) Reclaim(low wire.Instance, position PositionFunc) {
	if !r.reclaimBelow(low, position(low)) {
		r.reclaimEach(position)
	}
}

// reclaimBelow is the fast path for records in instance order: it frees all below low without
// reading them. at is the position of low's record, or nil. It reports false, and frees nothing, if
// it cannot tell where to stop.
func (r *Ring) reclaimBelow(low wire.Instance, at *uint64) bool {
	switch {
	case r.tail < r.ordered:
		return false
	case at != nil:
		r.tail = *at
	case r.newest < low:
		r.tail = r.head
	default:
		return false // later instances have records, somewhere
	}
	return true
}

// reclaimEach is the slow path, for records in any order.
func (r *Ring) reclaimEach(position PositionFunc) {
	for r.tail < r.head {
		instance, length := r.record(r.tail)
		if instance == padRecord {
			r.tail += length
			continue
		}
		if at := position(wire.Instance(instance)); at != nil && *at == r.tail {
			return
		}
		r.tail += RecordSize(int(length))
	}
}

// Compact packs the live records at the tail, oldest first, and updates their positions. No message
// may reference the ring.
//
// No record is overwritten before it moves: records only move down, and the span from the tail to
// the old head is no longer than the buffer. Padding moves no record up: one that fitted before the
// end of the buffer also fits at any lower position.
func (r *Ring) Compact(position PositionFunc) { r.moveTo(r.tail, position) }

// warmBytes is how much of a ring stays in a core's cache.
const warmBytes = 1 << 18

// Rewind reclaims at intervals, and moves the live records to the start of the buffer if they are
// few. A ring of short-lived values thus reuses cached memory and never touches the rest. No
// message may reference the ring.
func (r *Ring) Rewind(low wire.Instance, position PositionFunc) {
	if r.head >= r.next {
		r.rewind(low, position)
	}
}

func (r *Ring) rewind(low wire.Instance, position PositionFunc) {
	r.Reclaim(low, position)
	if offset := r.tail & r.mask; r.Used() <= min(offset/8, uint64(len(r.buf))-offset) {
		r.moveTo(r.tail-offset+uint64(len(r.buf)), position)
	}
	interval := uint64(len(r.buf)) / 8
	if r.Used() > uint64(len(r.buf))/2 { // dead records must not make a filling ring refuse values
		interval = uint64(len(r.buf)) / 256
	}
	r.next = r.head + min(warmBytes, interval)
}

// Grow doubles the ring's size, and updates the positions of its live records. No message may
// reference the ring.
func (r *Ring) Grow(memory pool.Memory, position PositionFunc) {
	old := *r
	r.buf = memory.Bytes(2 * len(old.buf))
	r.mask = uint64(len(r.buf) - 1)
	r.pack(&old, old.head, position)
}

// moveTo packs the live records at a position, which becomes the tail.
func (r *Ring) moveTo(tail uint64, position PositionFunc) { r.pack(r, tail, position) }

// pack is moveTo for the records of a source, which may be r.
func (r *Ring) pack(source *Ring, tail uint64, position PositionFunc) {
	from, head := source.tail, source.head
	r.tail, r.head, r.ordered = tail, tail, tail
	for from < head {
		instance, length := source.record(from)
		if instance == padRecord {
			from += length
			continue
		}
		if at := position(wire.Instance(instance)); at != nil && *at == from {
			value := source.payload(from, uint32(length))
			*at = r.add(wire.Instance(instance), value, source.refAt(from))
		}
		from += RecordSize(int(length))
	}
	r.Release()
}
