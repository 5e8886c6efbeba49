package eventloop

import (
	"io"
	"net"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/cmd/paxoskv/internal/store"
)

// Client is the server's side of a connection. The loop owns it during Conn.Offer, and may return
// it with commands that were not applied or not parsed, and with replies that were not written.
type Client interface {
	// Receive calls Conn.Read once and parses a burst. It reports false if the client needs its
	// goroutine. Otherwise a burst with commands begins a request, which lasts until End.
	Receive(b *Burst, now time.Time) bool
	// Answered completes the first n commands. sent counts reply bytes written; rest is unwritten.
	Answered(n, sent int, rest []byte, now time.Time)
	// Abort ends the client without a reply: its commands may or may not have been applied.
	Abort()
	End()
}

// Burst is the commands of one read.
type Burst struct {
	store.Request
	ReadOnly bool
	Terse    bool // all replies are small: see store.Common
}

// Conn is a TCP connection that can move between its goroutine and the loop.
type Conn struct {
	socket
	client  Client
	back    chan struct{} // signalled when the loop releases the connection
	streak  int           // bursts in a row that the loop could have served
	backoff uint          // consecutive stays on the loop that were shorter than goodStay

	// While it is on the loop.
	burst    Burst
	received int  // bytes of the last read
	bursts   int  // served during this stay
	readable bool // the socket may have more
	marked   bool // EOF or urgent data has arrived, so a short read may leave data behind
	listed   bool // in Loop.ready
	busy     bool // a request is in flight
	leaving  bool // release it after that request
}

// NewConn wraps the connection of a client.
func NewConn(tcp *net.TCPConn, client Client) *Conn {
	return &Conn{socket: socket{local: tcp.LocalAddr(), remote: tcp.RemoteAddr(), polled: tcp},
		client: client, back: make(chan struct{}, 1)}
}

// Moving to the loop costs several system calls. So a connection moves only after minStreak
// eligible bursts, and the threshold doubles after each stay of fewer than goodStay bursts.
const (
	minStreak  = 2
	goodStay   = 8
	maxBackoff = 9
)

// Offer hands the connection to the loop after a streak of eligible bursts, and returns true once
// it is back. Call it between bursts. eligible says that the loop could have served the last one.
func (c *Conn) Offer(l *Loop, eligible bool) bool {
	c.streak++
	if !eligible {
		c.streak = 0
	}
	if c.streak <= minStreak<<c.backoff || !l.Serves() || !c.detach() {
		return false
	}
	c.bursts = 0
	if l.admit(c) {
		<-c.back
	}
	c.attach()
	c.streak, c.backoff = 0, min(c.backoff+1, maxBackoff)
	if c.bursts >= goodStay {
		c.backoff = 0
	}
	return true
}

// Read does not wait while the connection is on the loop: it may return nothing.
func (c *Conn) Read(b []byte) (int, error) {
	if c.polled != nil {
		return c.polled.Read(b)
	}
	n, err := receive(c.fd, b)
	c.received, c.readable = n, n > 0 && (c.marked || n == len(b))
	switch {
	case err == unix.EAGAIN:
		err = nil
	case n == 0 && err == nil:
		err = io.EOF
	}
	return n, err
}
