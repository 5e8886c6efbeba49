// Package eventloop serves common commands (store.Common) on the event loop of a replica, so that
// no other thread wakes up.
//
// A connection that keeps sending such commands leaves its goroutine and Go's poller (conn.go,
// socket.go). Each cycle reads a burst from the sockets that have one (loop.go). The bursts share
// one read round (reads.go) and one request (writes.go). A connection returns to its goroutine for
// anything else: another command, a large one, an error, or replies that fill the socket.
//
// So no client holds the loop. A cycle reads 256 KB from 128 sockets at most, never waits for one,
// and applies commands for half a millisecond. A request runs there only if it touches less than
// 256 KB of values. Any other runs on the replica's goroutine, while the loop votes on.
package eventloop

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/cmd/paxoskv/store"
	"wirepaxos/paxos/replica"
)

// Loop serves connections on the event loop of a replica. It implements node.Guest.
type Loop struct {
	// The server sets these before the first connection arrives.
	Store   *store.Store // Indexed
	Replica *replica.Replica
	Quorum  func() context.Context // ends when the quorum is lost
	Serves  func() bool            // nothing keeps requests from running

	set  int // epoll: the sockets of the conns, and bell
	bell int // eventfd: there are arrivals, or the quorum is lost

	mu      sync.Mutex
	arrived []*Conn
	closed  bool
	rung    atomic.Bool // bell is readable; it changes under mu

	// These belong to the loop.
	quorum context.Context // in which all present requests began
	conns  []*Conn         // by descriptor
	count  int             // how many there are
	ready  []*Conn         // that may have more to read
	events [maxEvents]unix.EpollEvent
	rounds
	groups
}

// Bounds of a cycle.
const (
	maxEvents  = 128       // sockets that are read
	cycleBytes = 256 << 10 // that are read, about
)

// Open returns a loop without connections.
func Open() (*Loop, error) {
	l := &Loop{bell: -1}
	var err error
	if l.set, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC); err == nil {
		if l.bell, err = unix.Eventfd(0, unix.EFD_NONBLOCK|unix.EFD_CLOEXEC); err == nil {
			err = l.watch(l.bell)
		}
	}
	if err != nil {
		l.Close()
		return nil, fmt.Errorf("cannot open the epoll set for clients: %w", err)
	}
	return l, nil
}

// watch reports each arrival at a descriptor once: a client that sends while it waits for replies
// must not keep the loop awake.
func (l *Loop) watch(fd int) error {
	const events = unix.EPOLLIN | unix.EPOLLPRI | unix.EPOLLRDHUP | unix.EPOLLET
	return unix.EpollCtl(l.set, unix.EPOLL_CTL_ADD, fd,
		&unix.EpollEvent{Events: events, Fd: int32(fd)})
}

// Close gives all connections back. The loop has ended.
func (l *Loop) Close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.closed = true
	for _, c := range append(l.conns, l.arrived...) {
		if c != nil {
			c.client.Abort()
			c.back <- struct{}{}
		}
	}
	_, _ = unix.Close(l.set), unix.Close(l.bell)
}

// admit gives the loop a connection whose socket is detached, unless the loop has ended.
func (l *Loop) admit(c *Conn) bool {
	l.mu.Lock()
	open := !l.closed
	if open {
		l.arrived = append(l.arrived, c)
	}
	l.mu.Unlock()
	l.ring()
	return open
}

// ring wakes the loop. A lost quorum may call it after Close, when bell may be another file.
func (l *Loop) ring() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed {
		l.rung.Store(true)
		_, _ = unix.Write(l.bell, []byte{1, 0, 0, 0, 0, 0, 0, 0}) // nobody needs the sum
	}
}

// FD implements node.Guest.
func (l *Loop) FD() int { return l.set }

// Deadline implements node.Guest.
func (l *Loop) Deadline() int64 {
	if len(l.ready) > 0 {
		return 0
	}
	return math.MaxInt64
}

// Cycle implements node.Guest. It reads a burst from each socket that has one, and starts requests.
func (l *Loop) Cycle(int64) (work int) {
	if l.quorum != nil && l.quorum.Err() != nil {
		l.giveUp()
	}
	if l.count == 0 && !l.rung.Load() { // a replica without clients saves the system call
		return 0
	}
	for _, e := range readyEvents(l.set, l.events[:]) {
		if int(e.Fd) == l.bell {
			l.register()
		} else if c := l.conns[e.Fd]; c != nil {
			c.readable, c.marked = true, c.marked || e.Events&^unix.EPOLLIN != 0
			l.list(c)
		}
	}
	if len(l.ready) == 0 {
		return 0
	}
	if l.quorum == nil {
		l.quorum = l.Quorum()
		context.AfterFunc(l.quorum, l.ring)
	}
	now := time.Now()
	serves := l.quorum.Err() == nil && l.Serves()
	for bytes := 0; work < min(len(l.ready), maxEvents) && bytes < cycleBytes; work++ {
		c := l.ready[work]
		c.listed = false
		if serves && !c.leaving {
			bytes += l.receive(c, now)
		} else {
			l.release(c)
		}
	}
	left := copy(l.ready, l.ready[work:])
	clear(l.ready[left:])
	l.ready = l.ready[:left]
	l.startReads()
	l.startWrites()
	return work
}

func (l *Loop) register() {
	l.mu.Lock()
	arrived := l.arrived
	l.arrived = nil
	var rings [8]byte
	_, _ = unix.Read(l.bell, rings[:]) // so the set has no event left that rung does not tell of
	l.rung.Store(false)
	l.mu.Unlock()
	for _, c := range arrived {
		fd := c.fd
		c.readable, c.marked, c.leaving = false, false, false
		if l.watch(fd) != nil { // else an event follows if something has come already
			c.back <- struct{}{}
			continue
		}
		l.conns = append(l.conns, make([]*Conn, max(0, fd+1-len(l.conns)))...)
		l.conns[fd] = c
		l.count++
	}
}

// list has a connection looked at, if it can go on.
func (l *Loop) list(c *Conn) {
	if !c.listed && !c.busy && (c.readable || c.leaving) {
		c.listed, l.ready = true, append(l.ready, c)
	}
}

// release gives a connection back to its goroutine. It is neither busy nor listed.
func (l *Loop) release(c *Conn) {
	_ = unix.EpollCtl(l.set, unix.EPOLL_CTL_DEL, c.fd, nil)
	l.conns[c.fd] = nil
	l.count--
	c.back <- struct{}{}
}

// receive reads a burst, starts its request, and returns its size.
func (l *Loop) receive(c *Conn, now time.Time) (bytes int) {
	switch {
	case !c.client.Receive(&c.burst, now):
		bytes = c.received
		l.release(c)
		return bytes
	case len(c.burst.Commands) == 0:
		l.list(c)
	case c.burst.ReadOnly:
		c.busy = true
		l.addRead(c)
	default:
		c.busy = true
		l.submit(c)
	}
	return c.received
}

// answer writes the replies to n commands. The goroutine gets the other commands, and the bytes
// that the socket does not take at once. The caller gives up the memory of more than cycleBytes.
func (l *Loop) answer(c *Conn, n int, replies []byte) {
	sent := 0
	if len(replies) <= cycleBytes {
		sent, _ = send(c.fd, replies) // the goroutine gets an error again
		replies = append([]byte(nil), replies[sent:]...)
	}
	c.leaving = len(replies) > 0 || n < len(c.burst.Commands)
	c.client.Answered(n, sent, slices.Clip(replies))
	l.end(c)
}

// fail ends a request after an error. One that was not applied is the goroutine's to try.
func (l *Loop) fail(c *Conn, err error) {
	if !errors.Is(err, replica.ErrNotApplied) {
		c.client.Abort()
	}
	l.decline(c)
}

// decline ends a request that the loop cannot answer.
func (l *Loop) decline(c *Conn) {
	c.leaving = true
	l.end(c)
}

func (l *Loop) end(c *Conn) {
	c.busy = false
	c.bursts++
	c.client.End()
	l.list(c)
}

// giveUp ends the requests that are under way when the quorum is lost.
func (l *Loop) giveUp() {
	l.quorum = nil
	l.giveUpWrites()
	l.giveUpReads()
}
