package server

import (
	"net"
	"sync"
	"sync/atomic"
	"time"
)

const (
	chunkSize  = 64        // memory overhead of a chunk
	queuedSize = 16        // memory overhead of a queue slot
	joinBytes  = 16 << 10  // small chunks are coalesced into writes of up to this size
	writeBytes = 256 << 10 // large chunks are split into writes of this size, to see progress

	// stallTimeout is how long a write may take before the client counts as not reading.
	stallTimeout = 100 * time.Millisecond
)

// Classes of output. Each has its own limit: see limits.output.
const (
	messageClass = iota // Pub/Sub messages and invalidations
	replyClass
)

// chunk is an encoded message shared by several outboxes, or replies to one client.
type chunk struct {
	data   []byte
	class  int32
	queues atomic.Int32 // reference count
}

// outbox queues the replies that a client's socket did not take, and all output of a client that
// subscribes or tracks keys. Messages come from another goroutine, which never waits for the
// client. The outbox has a goroutine of its own while there is something to write.
type outbox struct {
	// The connection's goroutine owns these.
	open   bool // messages may arrive, so all replies are queued
	behind bool // replies were queued, and may still be there

	mu      sync.Mutex
	queue   []*chunk // includes the chunks being written
	written int      // bytes of queue[0]
	holding bool
	held    []*chunk
	bytes   [2]int // by class
	writes  uint64 // completed writes
	stalled bool   // the current write has exceeded stallTimeout
	writing bool
	closed  bool
	changed sync.Cond // signalled after each write, and when stalled or writing changes
}

// hold delays new messages until the next call of replies: they must follow the reply to a
// SUBSCRIBE, or to the read that they invalidate.
func (o *outbox) hold() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.holding = true
}

// cork delays small messages until their log entry has been applied, so that all messages of the
// entry share one write for each client. The store's lock guards it.
type cork struct {
	conns   []*conn
	entries uint64 // counts the applied log entries
}

func (k *cork) flush() {
	for _, c := range k.conns {
		c.outbox.mu.Lock()
		c.outbox.put(c)
		c.outbox.mu.Unlock()
	}
	k.conns = nil
	k.entries++
}

// message queues a message. k is nil unless the caller is applying a log entry.
func (o *outbox) message(c *conn, p *chunk, k *cork) {
	o.mu.Lock()
	if o.closed {
		o.mu.Unlock()
		return
	}
	o.account(c, p, 1)
	bytes := o.bytes[messageClass]
	switch {
	case o.holding:
		o.held = append(o.held, p)
	case k != nil && bytes < joinBytes:
		if len(o.queue) == 0 { // otherwise it is corked already, or its writer is running
			k.conns = append(k.conns, c)
		}
		o.queue = append(o.queue, p)
	default:
		o.put(c, p)
	}
	o.mu.Unlock()
	c.checkOutput(messageClass, bytes)
}

// account updates the byte counts when a chunk is queued (1) or removed (-1).
func (o *outbox) account(c *conn, p *chunk, sign int) {
	o.bytes[p.class] += sign * len(p.data)
	size := queuedSize
	if n := p.queues.Add(int32(sign)); n == 0 || n == 1 && sign == 1 { // last or first reference
		size += chunkSize + cap(p.data)
	}
	c.server.buffers.output.Add(int64(sign * size))
}

// replies queues b, and releases held messages. An empty b is queued only if flush is set.
func (o *outbox) replies(c *conn, b []byte, flush bool) error {
	o.mu.Lock()
	if !o.closed && (len(b) > 0 || flush) {
		o.addReplies(c, b)
	}
	o.put(c, o.held...)
	o.behind, o.holding, o.held = true, false, nil
	bytes, closed := o.bytes[replyClass], o.closed
	o.mu.Unlock()
	if len(b) > 0 {
		c.checkOutput(replyClass, bytes)
	}
	if bytes > maxBurst {
		closed = o.pace()
	}
	if closed {
		return net.ErrClosed
	}
	return nil
}

// addReplies takes ownership of b. It joins small replies, since each would keep alive the larger
// allocation that it is part of.
func (o *outbox) addReplies(c *conn, b []byte) {
	if n := len(o.queue); n > 0 {
		if last := o.queue[n-1]; last.class == replyClass && len(last.data)+len(b) <= joinBytes {
			o.account(c, last, -1)
			last.data = append(last.data, b...)
			o.account(c, last, 1)
			return
		}
	}
	p := &chunk{data: b, class: replyClass}
	o.account(c, p, 1)
	o.queue = append(o.queue, p)
}

// pace waits while the client is reading a backlog of replies, so that a long pipeline needs little
// memory. It does not wait for a client that has stopped reading: that client may be blocked in
// sending the rest of its pipeline. pace reports whether the outbox is closed.
func (o *outbox) pace() (closed bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.changed.L = &o.mu
	for o.bytes[replyClass] > maxBurst && !o.stalled {
		writes := o.writes
		timer := time.AfterFunc(stallTimeout, func() {
			o.mu.Lock()
			defer o.mu.Unlock()
			o.stalled = o.stalled || o.writes == writes
			o.changed.Broadcast()
		})
		o.changed.Wait()
		timer.Stop()
	}
	return o.closed
}

// isBypassed reports whether replies may go straight to the socket. Only the connection's goroutine
// may call it.
func (o *outbox) isBypassed() bool {
	if o.behind && !o.open {
		o.mu.Lock()
		o.behind = o.writing || o.closed
		o.mu.Unlock()
	}
	return !o.behind && !o.open
}

// put appends to the queue, and starts the writer if there is anything to write.
func (o *outbox) put(c *conn, chunks ...*chunk) {
	o.queue = append(o.queue, chunks...)
	if !o.writing && len(o.queue) > 0 {
		o.writing = true
		go o.write(c)
	}
}

// joinBuffers keeps a fan-out from making garbage: each collection scans every client's stack.
var joinBuffers = sync.Pool{New: func() any { return new([joinBytes]byte) }}

func (o *outbox) write(c *conn) {
	joined := joinBuffers.Get().(*[joinBytes]byte)
	defer joinBuffers.Put(joined)
	o.mu.Lock()
	defer o.mu.Unlock()
	for len(o.queue) > 0 {
		b := o.queue[0].data[o.written:]
		if len(b) < joinBytes {
			b = append(joined[:0], b...)
		}
		for n := 1; n < len(o.queue) && len(b)+len(o.queue[n].data) <= joinBytes; n++ {
			b = append(b, o.queue[n].data...)
		}
		b = b[:min(len(b), writeBytes)]
		o.mu.Unlock()
		c.stats.sent.Add(int64(len(b)))
		err := c.sendAll(b)
		o.mu.Lock()
		if err != nil || o.closed {
			o.drop(c)
		} else {
			o.advance(c, len(b))
		}
	}
	o.queue, o.writing = nil, false
	o.changed.Broadcast()
}

// advance removes the bytes of a completed write.
func (o *outbox) advance(c *conn, bytes int) {
	o.written += bytes
	for len(o.queue) > 0 && o.written >= len(o.queue[0].data) {
		o.written -= len(o.queue[0].data)
		o.account(c, o.queue[0], -1)
		o.queue[0], o.queue = nil, o.queue[1:]
	}
	o.writes++
	o.stalled = false
	o.changed.Broadcast()
}

// close disconnects the client and frees its queue.
func (o *outbox) close(c *conn) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.drop(c)
}

// drop is close for a caller that holds mu.
func (o *outbox) drop(c *conn) {
	if !o.closed {
		c.socket().Close()
	}
	for _, p := range append(o.queue, o.held...) {
		o.account(c, p, -1)
	}
	o.queue, o.held, o.closed = nil, nil, true
}

// backlog is a snapshot of an outbox.
type backlog struct {
	bytes  [2]int // by class
	chunks int
	writes uint64
}

func (b backlog) size() int { return b.bytes[messageClass] + b.bytes[replyClass] }

func (o *outbox) backlog() backlog {
	o.mu.Lock()
	defer o.mu.Unlock()
	return backlog{o.bytes, len(o.queue) + len(o.held), o.writes}
}

// finish waits until the writer goroutine has drained the queue.
func (o *outbox) finish() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.changed.L = &o.mu
	for o.writing {
		o.changed.Wait()
	}
}
