package server

import "sync"

// largestOutbox is how many bytes may wait for a client that is slow to read its messages. One that
// has more to come is cut off: others must not wait for it.
const largestOutbox = 32 << 20

// outbox has what is to be written to a client that has subscribed. Messages come from another
// goroutine, which never waits for the client. The outbox has a goroutine of its own while there is
// something to write.
type outbox struct {
	open bool // belongs to the connection's goroutine: replies go through here too

	mu      sync.Mutex
	waiting []byte
	holding bool   // the client has subscribed, and has not got the reply yet
	held    []byte // messages that came since
	writer  chan struct{}
	writing bool
	taken   sync.Cond // the writer has taken what was waiting
}

// hold keeps messages until the next replies: they must come after the reply to SUBSCRIBE.
func (o *outbox) hold() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.open, o.holding = true, true
}

func (o *outbox) message(c *conn, b []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.waiting)+len(o.held)+len(b) > largestOutbox {
		c.Conn.Close()
		return
	}
	if o.holding {
		o.held = append(o.held, b...)
	} else {
		o.put(c, b)
	}
}

// replies waits while the client is slow to read, as a write to the connection does.
func (o *outbox) replies(c *conn, b []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.taken.L = &o.mu
	for len(o.waiting) > largestBurst {
		o.taken.Wait()
	}
	o.put(c, b)
	o.put(c, o.held)
	o.holding, o.held = false, nil
}

func (o *outbox) put(c *conn, b []byte) {
	o.waiting = append(o.waiting, b...)
	if !o.writing {
		o.writing, o.writer = true, make(chan struct{})
		go o.write(c, o.writer)
	}
}

func (o *outbox) write(c *conn, ended chan struct{}) {
	defer close(ended)
	for {
		o.mu.Lock()
		b := o.waiting
		o.waiting, o.writing = nil, len(b) > 0
		o.taken.Signal()
		o.mu.Unlock()
		if len(b) == 0 {
			return
		}
		c.sent.Add(int64(len(b)))
		if _, err := c.Write(b); err != nil {
			c.Conn.Close() // later writes fail too
		}
	}
}

// size returns how many bytes wait.
func (o *outbox) size() int {
	o.mu.Lock()
	defer o.mu.Unlock()
	return len(o.waiting) + len(o.held)
}

// finish waits until all is written.
func (o *outbox) finish() {
	o.mu.Lock()
	ended := o.writer
	o.mu.Unlock()
	if ended != nil {
		<-ended
	}
}
