package link

// The queues of a peer, in the order in which they are served.
const (
	lostData = iota
	newData
)

// Push reserves space for a message of size bytes that has to wait, or nil if the queue is full.
// The caller fills it.
func (p *Peer) Push(size int) []byte { return p.push(newData, size) }

// PushFirst is Push for a message that shall leave before new data.
func (p *Peer) PushFirst(size int) []byte { return p.push(lostData, size) }

func (p *Peer) push(to, size int) []byte {
	m := p.queues[to].push(size)
	if m == nil {
		p.Counters.QueueFull++
	}
	p.Queued += len(m)
	p.wake(p.sendDeadline())
	return m
}

// Next returns the queued message that may leave now, or nil.
func (p *Peer) Next(now int64) []byte {
	if now < p.sendDeadline() {
		return nil
	}
	q := &p.queues[p.serving()]
	m, _ := q.entry(q.unsent)
	return m
}

func (p *Peer) serving() int {
	q := &p.queues[lostData]
	if q.unsent != q.head {
		return lostData
	}
	return newData
}

// Take notes that the message from Next is in the frame that Sent reports next.
func (p *Peer) Take() { p.take(0) }

// Skip drops the message from Next. Its bytes stay valid until the next call of Sent.
func (p *Peer) Skip() { p.take(skipped) }

func (p *Peer) take(mark uint32) {
	from := p.serving()
	q := &p.queues[from]
	m, end := q.entry(q.unsent)
	le.PutUint32(q.buf[end-len(m)-entryHeader:], uint32(len(m))|mark)
	q.unsent = end
	p.Queued -= len(m)
	p.flight.kept[from]++
}

// queue is a ring of messages. Each has a header with its length; a length of 0 means that the ring
// wraps around. An empty ring starts again, so a short queue stays in the cache.
type queue struct {
	buf    []byte
	tail   int // the oldest message
	unsent int // the first that was not taken
	head   int // equal to tail only if the ring is empty
}

const (
	entryHeader = 4
	skipped     = 1 << 31 // in the header
)

func (q *queue) push(size int) []byte {
	if q.head == q.tail {
		q.tail = 0
		q.unsent = 0
		q.head = 0
	}
	need := entryHeader + size
	switch {
	case q.head < q.tail && q.tail-q.head > need:
	case q.head >= q.tail && len(q.buf)-q.head >= need+entryHeader:
	case q.head >= q.tail && q.tail > need:
		le.PutUint32(q.buf[q.head:], 0)
		q.head = 0
	default:
		return nil
	}
	le.PutUint32(q.buf[q.head:], uint32(size))
	q.head += need
	return q.buf[q.head-size : q.head]
}

// entry returns the message at a position, and the position of the next.
func (q *queue) entry(at int) (m []byte, end int) {
	if le.Uint32(q.buf[at:]) == 0 {
		at = 0
	}
	end = at + entryHeader + int(le.Uint32(q.buf[at:])&^skipped)
	return q.buf[at+entryHeader : end], end
}

// holds reports whether the ring has messages that were taken and not released.
func (q *queue) holds() bool { return q.tail != q.unsent }

// oldest returns the oldest message, or nil if it was skipped.
func (q *queue) oldest() []byte {
	m, end := q.entry(q.tail)
	if le.Uint32(q.buf[end-len(m)-entryHeader:])&skipped != 0 {
		return nil
	}
	return m
}

// release frees the oldest message.
func (q *queue) release() { _, q.tail = q.entry(q.tail) }
