package paxos

import "wirepaxos/paxos/internal/pool"

// byteRing holds the values of a window back to back, each in a record behind a small header. Its
// owner appends records at the head and keeps their positions. Records die in any order, but only
// the room of the oldest ones can be freed: reclaim moves the tail up to the first that lives.
// Instances are stored and trimmed nearly in order, so the tail follows the low watermark.
//
// Messages in an outbox show values in place. So a record that was freed during a step is not
// overwritten before the next one, when those messages are gone: see release.
type byteRing struct {
	buf      []byte
	mask     uint64
	head     uint64 // bytes ever appended, padding included
	tail     uint64 // bytes ever freed
	released uint64 // put may overwrite everything below
	next     uint64 // the head at which to reclaim again

	newest  Instance // of the record that was appended last
	ordered uint64   // from this position on, each record has a higher instance than the one before

	pooled
}

// A record's header: instance u64 (padRecord: filler up to the end of the buffer), length u32,
// pool.Ref u32. Records begin at multiples of 16.
const (
	recordHeader = 16
	offRecordRef = 12
	padRecord    = ^uint64(0)
)

// positionOf finds where an owner keeps the position of an instance's record, so that the ring can
// compare or change it. It returns nil for an instance without a living record.
type positionOf func(i Instance) *uint64

// newByteRing allocates a ring of size bytes, a power of two.
func newByteRing(size int) byteRing {
	if size < 64 || size&(size-1) != 0 {
		panic("paxos: the size of a byte ring must be a power of two of at least 64")
	}
	return byteRing{buf: make([]byte, size), mask: uint64(size - 1)}
}

// recordSize is the room that a value of length bytes takes.
func recordSize(length int) uint64 { return uint64(recordHeader+length+15) &^ 15 }

// fits reports whether there is room to put length bytes now.
func (r *byteRing) fits(length int) bool {
	size := recordSize(length)
	if end := r.untilEnd(); size > end {
		size += end
	}
	return size <= r.free()
}

// free is the number of bytes that put may write now.
func (r *byteRing) free() uint64 { return uint64(len(r.buf)) - (r.head - r.released) }

// used is the number of bytes between the oldest record and the head.
func (r *byteRing) used() uint64 { return r.head - r.tail }

func (r *byteRing) untilEnd() uint64 { return uint64(len(r.buf)) - r.head&r.mask }

// put appends a record and returns its position. The caller has checked that it fits.
func (r *byteRing) put(instance Instance, data []byte) (at uint64) {
	if r.pool.Takes(len(data)) {
		return r.add(instance, data, r.hold(instance, data))
	}
	return r.add(instance, data, 0)
}

// add appends a record for data. With a reference it takes only the length of data.
func (r *byteRing) add(instance Instance, data []byte, ref pool.Ref) (at uint64) {
	size := recordSize(len(data))
	if end := r.untilEnd(); size > end {
		put2(r.buf[r.head&r.mask:], padRecord, end)
		r.head += end
	}
	at = r.head
	if instance <= r.newest {
		r.ordered = at
	}
	r.newest = instance
	pos := at & r.mask
	record := r.buf[pos : pos+size]
	put2(record, uint64(instance), uint64(len(data))|uint64(ref)<<32)
	if ref == 0 {
		copy(record[recordHeader:], data)
	}
	r.head = at + size
	return at
}

// get returns a view of the value at a position. It is good until the record is freed and released.
func (r *byteRing) get(at uint64, length uint32) []byte {
	if ref := r.refAt(at); ref != 0 {
		return r.pool.View(ref, int(length))
	}
	return r.room(at, length)
}

// room returns the bytes behind the header at a position.
func (r *byteRing) room(at uint64, length uint32) []byte {
	pos := at&r.mask + recordHeader
	return r.buf[pos : pos+uint64(length) : pos+uint64(length)]
}

// record reads the header at a position.
func (r *byteRing) record(at uint64) (instance, length uint64) {
	pos := at & r.mask
	return le.Uint64(r.buf[pos:]), uint64(le.Uint32(r.buf[pos+8:]))
}

// release lets put overwrite what was freed. The caller knows that no message shows it any more: a
// step begins, or its messages never show values.
func (r *byteRing) release() { r.released = r.tail }

// clear frees every record.
func (r *byteRing) clear() {
	r.tail = r.head
	for r.holdsAny() {
		r.releaseOldest()
	}
}

// crowded reports whether it is time to reclaim: when half of the ring is used, and then once for
// each 256th of it. The tail lies in memory that no cache holds any more, and visiting it rarely is
// cheaper than record by record.
func (r *byteRing) crowded() bool {
	if r.used() <= uint64(len(r.buf))/2 || r.head < r.next {
		return false
	}
	r.next = r.head + uint64(len(r.buf))/256
	return true
}

// reclaim frees the oldest records up to the first that lives. No record of an instance below low
// does.
func (r *byteRing) reclaim(low Instance, position positionOf) {
	if !r.reclaimBelow(low, position(low)) {
		r.reclaimEach(position)
	}
}

// reclaimBelow frees the records of all instances below low without a look at them, where records
// lie in the order of instances: nearly always. at is the position of low's own record, or nil.
// It reports false, and frees nothing, where it cannot tell how far to go.
func (r *byteRing) reclaimBelow(low Instance, at *uint64) bool {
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

// reclaimEach is reclaim for records in any order.
func (r *byteRing) reclaimEach(position positionOf) {
	for r.tail < r.head {
		instance, length := r.record(r.tail)
		if instance == padRecord {
			r.tail += length
			continue
		}
		if at := position(Instance(instance)); at != nil && *at == r.tail {
			return
		}
		r.tail += recordSize(int(length))
	}
}

// compact moves the living records together at the tail, oldest first, and changes their positions.
// No message may show values of the ring.
//
// No record is overwritten before it moves: records only move down, and all that lies between the
// tail and the old head is no longer than the buffer. Padding moves no record up: one that fitted
// before the end of the buffer also fits at any lower position before that end.
func (r *byteRing) compact(position positionOf) { r.moveTo(r.tail, position) }

// warmBytes is how much of a ring stays in a core's cache.
const warmBytes = 1 << 18

// rewind begins at the start of the buffer again if few records live, and moves those there. A ring
// whose values die young then uses the same warm memory over and over, and never touches the rest.
// No message may show values of the ring.
func (r *byteRing) rewind(low Instance, position positionOf) {
	if r.head < r.next {
		return
	}
	r.reclaim(low, position)
	if offset := r.tail & r.mask; r.used() <= min(offset/8, uint64(len(r.buf))-offset) {
		r.moveTo(r.tail-offset+uint64(len(r.buf)), position)
	}
	r.next = r.head + min(warmBytes, uint64(len(r.buf))/8)
}

// moveTo puts the living records together at a position, which becomes the tail.
func (r *byteRing) moveTo(tail uint64, position positionOf) {
	from, head := r.tail, r.head
	r.tail, r.head, r.ordered = tail, tail, tail
	for from < head {
		instance, length := r.record(from)
		if instance == padRecord {
			from += length
			continue
		}
		if at := position(Instance(instance)); at != nil && *at == from {
			*at = r.add(Instance(instance), r.room(from, uint32(length)), r.refAt(from))
		}
		from += recordSize(int(length))
	}
	r.release()
}
