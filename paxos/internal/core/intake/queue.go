// Package intake holds submitted values until the leader proposes them. CountValues validates a
// batch, Dedup recognizes retries, and Queue merges values into the batch of an instance. A full
// Queue is the backpressure that clients see as Busy.
package intake

import (
	"fmt"

	"wirepaxos/paxos/internal/core/wire"
)

// Queue holds the values of clients that wait for an instance, back to back as in a batch.
type Queue struct {
	buf        []byte
	head, tail int    // buf[tail:head] waits and begins with a full header
	added      uint64 // bytes that were ever put

	// For the batch of the last Peek: the offset of its last full header, and the number of short
	// headers after that.
	full, nexts int

	// Batches of this step that have space reserved in buf but are not copied yet. Most get an
	// instance before the step ends. borrowed[first:] are still queued.
	borrowed []borrowedBatch
	first    int
}

type borrowedBatch struct {
	at    int // in buf
	batch []byte
}

const maxBorrowed = 128

func NewQueue(memory []byte) Queue {
	return Queue{buf: memory, borrowed: make([]borrowedBatch, 0, maxBorrowed)}
}

// CheckQueueBytes panics unless a queue of n bytes holds two of the largest batches.
func CheckQueueBytes(n, largest int) {
	if n < 2*largest {
		panic(fmt.Sprintf("paxos: a queue of %d bytes, want at least %d: two of the largest batches",
			n, 2*largest))
	}
}

func (q *Queue) Empty() bool { return q.tail == q.head }

// Size returns the number of queued bytes.
func (q *Queue) Size() int { return q.head - q.tail }

// Put appends a valid batch, or reports false if it does not fit. It moves the waiting bytes to the
// front only when they fill less than half of the queue: a full queue must not move them all for
// every batch.
func (q *Queue) Put(batch []byte) bool {
	if len(batch) > len(q.buf)-q.head {
		if q.tail < len(q.buf)/2 {
			return false
		}
		q.CopyBorrowed()
		copy(q.buf, q.buf[q.tail:q.head])
		q.head, q.tail = q.head-q.tail, 0
		if len(batch) > len(q.buf)-q.head {
			return false
		}
	}
	q.head += copy(q.buf[q.head:], batch)
	q.added += uint64(len(batch))
	return true
}

// Borrow is Put without the copy. The batch must stay valid until CopyBorrowed.
func (q *Queue) Borrow(batch []byte) bool {
	if len(batch) > len(q.buf)-q.head || len(q.borrowed) == maxBorrowed {
		return q.Put(batch)
	}
	q.borrowed = append(q.borrowed, borrowedBatch{q.head, batch})
	q.buf[q.head+wire.OffValueNode] = batch[wire.OffValueNode] // for HasShortHeader
	q.head += len(batch)
	q.added += uint64(len(batch))
	return true
}

// CopyBorrowed copies the borrowed batches that still wait.
func (q *Queue) CopyBorrowed() {
	for ; q.first < len(q.borrowed); q.first++ {
		copy(q.buf[q.borrowed[q.first].at:], q.borrowed[q.first].batch)
	}
	q.borrowed, q.first = q.borrowed[:0], 0
}

// peekBorrowed returns the oldest batch if it is borrowed and can be proposed as it is. Otherwise
// it copies the batches that Peek may merge, and returns their end. A batch that fills half an
// instance is not merged: the copy would cost more than it saves.
func (q *Queue) peekBorrowed(limit int, several bool) (batch []byte, end int) {
	for ; q.first < len(q.borrowed); q.first++ {
		b := q.borrowed[q.first]
		shares := several && len(b.batch) <= limit
		fits := shares || wire.ValueSize(b.batch) == len(b.batch)
		alone := fits && (!several || len(b.batch) > limit/2 || len(b.batch) == q.head-q.tail)
		switch {
		case alone && b.at == q.tail:
			return b.batch, 0
		case alone || b.at >= q.tail+limit:
			return nil, b.at
		}
		copy(q.buf[b.at:], b.batch)
	}
	return nil, q.head
}

// Taken returns how many of the bytes that were added have left the queue.
func (q *Queue) Taken() uint64 { return q.added - uint64(q.head-q.tail) }

// All returns a view of all queued values, as one batch.
func (q *Queue) All() []byte {
	q.CopyBorrowed()
	return q.buf[q.tail:q.head]
}

// Peek returns a view of the oldest value, and if several is set, of as many more as fit in limit
// bytes with it.
func (q *Queue) Peek(limit int, several bool) []byte {
	n, end := 0, q.head
	if q.first < len(q.borrowed) {
		var batch []byte
		batch, end = q.peekBorrowed(limit, several)
		if batch != nil {
			return batch
		}
	}
	for n < end-q.tail {
		at := q.tail + n
		size := wire.ValueSize(q.buf[at:])
		if n > 0 && n+size > limit {
			break
		}
		q.nexts++
		if !wire.HasShortHeader(q.buf[at:]) {
			q.full, q.nexts = at, 0
		}
		n += size
		if !several {
			break
		}
	}
	return q.buf[q.tail : q.tail+n : q.tail+n]
}

// Remove removes the n bytes that Peek has just returned.
func (q *Queue) Remove(n int) {
	if q.first < len(q.borrowed) && q.borrowed[q.first].at == q.tail {
		q.first++
	}
	q.tail += n
	if q.tail < q.head && wire.HasShortHeader(q.buf[q.tail:]) {
		q.expandHeader()
	}
	if q.tail == q.head {
		q.Clear()
	}
}

// expandHeader gives the first queued value a full header, because its short header depended on a
// value that was removed. The full header fits into the removed value's space.
func (q *Queue) expandHeader() {
	from := q.tail - (wire.ValueHeaderSize - wire.ShortHeaderSize)
	wire.ExpandHeader(q.buf[from:], q.buf[q.full:], q.nexts+1)
	q.tail = from
}

func (q *Queue) Clear() { q.head, q.tail = 0, 0 }
