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
}

func newQueue(size int) queue { return queue{buf: make([]byte, size)} }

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

// taken returns how many of the bytes that were added have left the queue.
func (q *queue) taken() uint64 { return q.added - uint64(q.head-q.tail) }

// peek returns a view of the oldest value, and if several is set, of as many more as fit in limit
// bytes with it.
func (q *queue) peek(limit int, several bool) []byte {
	n := 0
	for n < q.head-q.tail {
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
