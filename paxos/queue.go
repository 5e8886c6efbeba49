package paxos

import "fmt"

// queue holds the values of clients that wait for an instance, back to back as in a batch.
type queue struct {
	buf        []byte
	head, tail int    // buf[tail:head] waits and begins with a full header
	added      uint64 // bytes that were ever put

	// Of the batch that peek returned last: where its last full header is, and how many short ones
	// follow that.
	full, nexts int

	// Batches of this step that have their room in buf, but are not copied there yet. Most get an
	// instance before the step ends. Those from borrowed[first] on still wait.
	borrowed []borrowedBatch
	first    int
}

type borrowedBatch struct {
	at    int // in buf
	batch []byte
}

const maxBorrowed = 128

func newQueue(size int) queue {
	return queue{buf: make([]byte, size), borrowed: make([]borrowedBatch, 0, maxBorrowed)}
}

// checkQueueBytes panics unless a queue of n bytes has room for the largest batch besides another
// one that waits.
func checkQueueBytes(n, largest int) {
	if n < 2*largest {
		panic(fmt.Sprintf("paxos: a queue of %d bytes, want at least %d: two of the largest batches",
			n, 2*largest))
	}
}

func (q *queue) empty() bool { return q.tail == q.head }

// put appends a valid batch, or reports false if it does not fit. It moves the waiting bytes to the
// front only when they fill less than half of the queue: a full queue must not move them all for
// every batch.
func (q *queue) put(batch []byte) bool {
	if len(batch) > len(q.buf)-q.head {
		if q.tail < len(q.buf)/2 {
			return false
		}
		q.copyBorrowed()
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

// borrow is put without the copy. The batch must stay valid until copyBorrowed.
func (q *queue) borrow(batch []byte) bool {
	if len(batch) > len(q.buf)-q.head || len(q.borrowed) == maxBorrowed {
		return q.put(batch)
	}
	q.borrowed = append(q.borrowed, borrowedBatch{q.head, batch})
	q.buf[q.head+offValueNode] = batch[offValueNode] // for isNext
	q.head += len(batch)
	q.added += uint64(len(batch))
	return true
}

// copyBorrowed copies the borrowed batches that still wait.
func (q *queue) copyBorrowed() {
	for ; q.first < len(q.borrowed); q.first++ {
		copy(q.buf[q.borrowed[q.first].at:], q.borrowed[q.first].batch)
	}
	q.borrowed, q.first = q.borrowed[:0], 0
}

// peekBorrowed returns the oldest batch if it is borrowed and can have an instance as it is.
// Otherwise it copies the batches that peek may join, and returns where these end. A batch that
// fills half an instance is not joined with others: that would cost more than it saves.
func (q *queue) peekBorrowed(limit int, several bool) (batch []byte, end int) {
	for ; q.first < len(q.borrowed); q.first++ {
		b := q.borrowed[q.first]
		fits := several && len(b.batch) <= limit || valueSize(b.batch) == len(b.batch)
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

// taken returns how many of the bytes that were added have left the queue.
func (q *queue) taken() uint64 { return q.added - uint64(q.head-q.tail) }

// peek returns a view of the oldest value, and if several is set, of as many more as fit in limit
// bytes with it.
func (q *queue) peek(limit int, several bool) []byte {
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
		size := valueSize(q.buf[at:])
		if n > 0 && n+size > limit {
			break
		}
		if q.nexts++; !isNext(q.buf[at:]) {
			q.full, q.nexts = at, 0
		}
		n += size
		if !several {
			break
		}
	}
	return q.buf[q.tail : q.tail+n : q.tail+n]
}

// remove removes the n bytes that peek has just returned.
func (q *queue) remove(n int) {
	if q.first < len(q.borrowed) && q.borrowed[q.first].at == q.tail {
		q.first++
	}
	if q.tail += n; q.tail < q.head && isNext(q.buf[q.tail:]) {
		q.expandHeader()
	}
	if q.tail == q.head {
		q.clear()
	}
}

// expandHeader gives the first waiting value a full header, because the value that its short one
// builds on was removed. It fits where that value's header was.
func (q *queue) expandHeader() {
	last := q.buf[q.full : q.full+valueHeaderSize]
	client, generation := le.Uint64(last[offValueClient:]), le.Uint32(last[offValueGeneration:])
	sequence, node := le.Uint64(last[offValueSequence:]), last[offValueNode]
	length := le.Uint32(q.buf[q.tail:]) & maxValueLength
	q.tail -= valueHeaderSize - nextHeaderSize
	b := q.buf[q.tail : q.tail+valueHeaderSize]
	le.PutUint32(b[offValueLength:], length|uint32(node)<<24)
	le.PutUint32(b[offValueGeneration:], generation)
	le.PutUint64(b[offValueClient:], client)
	// The sequence and its distance to the oldest one grow alike.
	le.PutUint64(b[offValueSequence:], sequence+uint64(q.nexts+1)*(1+1<<48))
}

func (q *queue) clear() { q.head, q.tail = 0, 0 }
