// Package eventloop serves common commands (store.Common) on the event loop of a replica, so that
// no other thread wakes up.
//
// A connection that keeps sending such commands leaves its goroutine and Go's poller (conn.go,
// socket.go). Each cycle reads a burst from the sockets that have one (loop.go). The bursts share
// one read round (reads.go) and one request (writes.go). A connection returns to its goroutine for
// anything else: another command, a large one, an error, or replies that fill the socket.
//
// So no client can stall the loop. A cycle reads at most 256 KB from 128 sockets, never blocks, and
// applies commands for half a millisecond. A request runs there only if it touches less than 256 KB
// of values. Others run on the replica's goroutine, while the loop continues with consensus.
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

	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/paxos/replica"
)

// Reader is a store.Store that has Indexed set.
type Reader interface {
	ReadShort(to []byte, r *store.Request) ([]byte, store.Outcome)
}

// Loop serves connections on the event loop of a replica. It implements node.Guest.
type Loop struct {
	// The server sets these before the first connection arrives.
	Store   Reader
	Replica *replica.Replica
	Quorum  func() context.Context // ends when the quorum is lost
	Serves  func() bool            // reports whether requests may run now

	epollFD int // watches the connections and wakeFD
	wakeFD  int // eventfd, signalled on new connections and on quorum loss

	mu      sync.Mutex
	arrived []*Conn
	closed  bool
	woken   atomic.Bool // wakeFD is readable; written under mu

	// These belong to the loop.
	quorum context.Context // the context of all requests in flight
	conns  []*Conn         // by descriptor
	count  int             // non-nil entries of conns
	ready  []*Conn         // that may have more to read
	events [maxEvents]unix.EpollEvent
	rounds
	groupCommits
}

// Bounds of a cycle.
const (
	maxEvents  = 128       // sockets that are read
	cycleBytes = 256 << 10 // approximate bytes read
)

// Open returns a loop without connections.
func Open() (*Loop, error) {
	l := &Loop{wakeFD: -1}
	var err error
	l.epollFD, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC)
	if err == nil {
		l.wakeFD, err = unix.Eventfd(0, unix.EFD_NONBLOCK|unix.EFD_CLOEXEC)
		if err == nil {
			err = l.watch(l.wakeFD)
		}
	}
	if err != nil {
		l.Close()
		return nil, fmt.Errorf("cannot open the epoll set for clients: %w", err)
	}
	return l, nil
}

// watch adds a descriptor in edge-triggered mode: a client that sends while it waits for replies
// must not keep the loop awake.
func (l *Loop) watch(fd int) error {
	const events = unix.EPOLLIN | unix.EPOLLPRI | unix.EPOLLRDHUP | unix.EPOLLET
	return unix.EpollCtl(l.epollFD, unix.EPOLL_CTL_ADD, fd,
		&unix.EpollEvent{Events: events, Fd: int32(fd)})
}

// Close releases all connections. The event loop must have stopped.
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
	_, _ = unix.Close(l.epollFD), unix.Close(l.wakeFD)
}

// admit gives the loop a connection whose socket is detached, unless the loop has ended.
func (l *Loop) admit(c *Conn) bool {
	l.mu.Lock()
	open := !l.closed
	if open {
		l.arrived = append(l.arrived, c)
	}
	l.mu.Unlock()
	l.wake()
	return open
}

// wake wakes the loop. Quorum loss may call it after Close, when wakeFD may have been reused.
func (l *Loop) wake() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if !l.closed {
		l.woken.Store(true)
		_, _ = unix.Write(l.wakeFD, []byte{1, 0, 0, 0, 0, 0, 0, 0}) // the count is unused
	}
}

// FD implements node.Guest.
func (l *Loop) FD() int { return l.epollFD }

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
	if l.count == 0 && !l.woken.Load() { // a replica without clients saves the system call
		return 0
	}
	for _, e := range readyEvents(l.epollFD, l.events[:]) {
		if int(e.Fd) == l.wakeFD {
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
		context.AfterFunc(l.quorum, l.wake)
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
	var count [8]byte
	_, _ = unix.Read(l.wakeFD, count[:]) // reset it together with woken
	l.woken.Store(false)
	l.mu.Unlock()
	for _, c := range arrived {
		fd := c.fd
		c.readable, c.marked, c.leaving = false, false, false
		if l.watch(fd) != nil { // on success, epoll also reports data that is already there
			c.back <- struct{}{}
			continue
		}
		l.conns = append(l.conns, make([]*Conn, max(0, fd+1-len(l.conns)))...)
		l.conns[fd] = c
		l.count++
	}
}

// list adds a connection to the ready list if it can make progress.
func (l *Loop) list(c *Conn) {
	if !c.listed && !c.busy && (c.readable || c.leaving) {
		c.listed, l.ready = true, append(l.ready, c)
	}
}

// release gives a connection back to its goroutine. It is neither busy nor listed.
func (l *Loop) release(c *Conn) {
	_ = unix.EpollCtl(l.epollFD, unix.EPOLL_CTL_DEL, c.fd, nil)
	l.conns[c.fd] = nil
	l.count--
	c.back <- struct{}{}
}

// receive reads a connection's pipelined commands, starts them, and returns their size in bytes.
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

// answer writes the replies to n commands. Remaining commands and unsent bytes are left to the
// connection's goroutine. answer takes ownership of replies longer than cycleBytes.
func (l *Loop) answer(c *Conn, n int, replies []byte, now time.Time) {
	sent := 0
	if len(replies) <= cycleBytes {
		sent, _ = send(c.fd, replies) // on error, the goroutine's write fails too
		replies = append([]byte(nil), replies[sent:]...)
	}
	c.leaving = len(replies) > 0 || n < len(c.burst.Commands)
	c.client.Answered(n, sent, slices.Clip(replies), now)
	l.end(c)
}

// fail ends a request after an error. If it was not applied, the goroutine retries it.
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

// giveUp fails the requests in flight when the quorum is lost.
func (l *Loop) giveUp() {
	l.quorum = nil
	l.giveUpWrites()
	l.giveUpReads()
}
