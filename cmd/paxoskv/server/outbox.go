package server

import (
	"slices"
	"sync"
	"sync/atomic"
)

// A slow subscriber causes no backpressure: above these limits it is disconnected.
const (
	maxOutbox   = 32 << 20  // bytes of messages for one client
	maxOutboxes = 128 << 20 // for all clients; a message for several counts once

	chunkSize  = 64       // memory overhead of a chunk
	queuedSize = 16       // memory overhead of a queue slot
	joinBytes  = 16 << 10 // small chunks are coalesced into writes of up to this size
)

// chunk is an encoded message shared by several outboxes, or the replies to one burst.
type chunk struct {
	data   []byte
	queues atomic.Int32 // reference count
}

// outbox queues the output of a client that subscribes or tracks keys. Messages come from another
// goroutine, which never waits for the client. The outbox has a goroutine of its own while there is
// something to write.
type outbox struct {
	open bool // replies are queued here too; owned by the connection's goroutine

	mu      sync.Mutex
	queue   []*chunk // includes the chunks being written
	reply   *chunk   // the queued chunk that holds replies, or nil
	holding bool
	held    []*chunk
	bytes   int // of messages
	writing bool
	closed  bool
	changed sync.Cond // signalled when reply or writing changes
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
type cork struct{ conns []*conn }

func (k *cork) flush() {
	for _, c := range k.conns {
		c.outbox.mu.Lock()
		c.outbox.put(c)
		c.outbox.mu.Unlock()
	}
	k.conns = nil
}

// message queues a message. k is nil unless the caller is applying a log entry.
func (o *outbox) message(c *conn, p *chunk, k *cork) {
	o.mu.Lock()
	switch {
	case o.closed:
	case o.bytes+len(p.data) > maxOutbox:
		o.drop(c)
	case o.holding:
		o.account(c, p, 1)
		o.held = append(o.held, p)
	case k != nil && o.bytes+len(p.data) < joinBytes:
		if len(o.queue) == 0 { // otherwise it is corked already, or its writer is running
			k.conns = append(k.conns, c)
		}
		o.account(c, p, 1)
		o.queue = append(o.queue, p)
	default:
		o.account(c, p, 1)
		o.put(c, p)
	}
	o.mu.Unlock()
	if c.hub.queued.Load() > maxOutboxes {
		c.hub.shed(c.clients.list())
	}
}

// shed disconnects the clients with the longest queues. It frees a quarter of maxOutboxes, so it
// rarely runs.
func (h *hub) shed(all []*conn) {
	sizes := map[*conn]int{}
	for _, c := range all {
		sizes[c] = c.outbox.size()
	}
	slices.SortFunc(all, func(a, b *conn) int { return sizes[b] - sizes[a] })
	for _, c := range all {
		if sizes[c] > 0 && h.queued.Load() > maxOutboxes/4*3 {
			c.outbox.close(c)
		}
	}
}

// account updates the byte counts when a message is queued (1) or a chunk is removed (-1).
func (o *outbox) account(c *conn, p *chunk, sign int) {
	if p == o.reply {
		o.reply = nil
		o.changed.Broadcast()
		return
	}
	o.bytes += sign * len(p.data)
	size := queuedSize
	if n := p.queues.Add(int32(sign)); n == 0 || n == 1 && sign == 1 { // last or first reference
		size += chunkSize + cap(p.data)
	}
	c.hub.queued.Add(int64(sign * size))
}

// replies queues b, which may be empty, and releases held messages. For backpressure it first waits
// until the previous replies are written.
func (o *outbox) replies(c *conn, b []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.changed.L = &o.mu
	for len(b) > 0 && o.reply != nil {
		o.changed.Wait()
	}
	if len(b) > 0 && !o.closed {
		o.reply = &chunk{data: b}
		o.put(c, o.reply)
	}
	o.put(c, o.held...)
	o.holding, o.held = false, nil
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
		b, n := o.queue[0].data, 1
		if len(b) < joinBytes {
			b = append(joined[:0], b...)
		}
		for ; n < len(o.queue) && len(b)+len(o.queue[n].data) <= joinBytes; n++ {
			b = append(b, o.queue[n].data...)
		}
		o.mu.Unlock()
		c.stats.sent.Add(int64(len(b)))
		_, err := c.Write(b)
		o.mu.Lock()
		if err != nil || o.closed {
			o.drop(c)
		} else {
			o.pop(c, n)
		}
	}
	o.queue, o.writing = nil, false
	o.changed.Broadcast()
}

func (o *outbox) pop(c *conn, n int) {
	for _, p := range o.queue[:n] {
		o.account(c, p, -1)
	}
	clear(o.queue[:n])
	o.queue = o.queue[n:]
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
		c.socket().Close() // TLS would wait to write its alert
	}
	o.queue, o.held, o.closed = append(o.queue, o.held...), nil, true
	o.pop(c, len(o.queue))
}

// size returns the number of queued message bytes.
func (o *outbox) size() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.bytes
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
