package server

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

	"wirepaxos/paxos/replica"
)

// front serves common commands on the loop of the replica. It implements node.Guest.
type front struct {
	*Server
	set  int // epoll: the sockets of the lodgers, and bell
	bell int // eventfd: there are arrivals, or the quorum is lost

	mu      sync.Mutex
	arrived []*conn
	closed  bool
	rung    atomic.Bool // bell is readable; it changes under mu

	// These belong to the loop.
	reach   *reach  // in which all present requests began
	lodgers []*conn // by descriptor
	lodged  int     // how many there are
	ready   []*conn // that may have more to read
	events  [mostEvents]unix.EpollEvent
	wall    time.Time // of this cycle
	rounds
	groups
}

// Bounds of a cycle.
const (
	mostEvents = 128       // sockets that are read
	cycleBytes = 256 << 10 // that are read, about
)

// openFront lets the server serve on the loop. The result is the replica's Guest.
func (s *Server) openFront() (*front, error) {
	f := &front{Server: s, bell: -1}
	var err error
	if f.set, err = unix.EpollCreate1(unix.EPOLL_CLOEXEC); err == nil {
		if f.bell, err = unix.Eventfd(0, unix.EFD_NONBLOCK|unix.EFD_CLOEXEC); err == nil {
			err = f.watch(f.bell)
		}
	}
	if err != nil {
		f.close()
		return nil, fmt.Errorf("cannot open the epoll set for clients: %w", err)
	}
	s.front = f
	return f, nil
}

// watch reports each arrival at a descriptor once: a client that sends while it waits for replies
// must not keep the loop awake.
func (f *front) watch(fd int) error {
	const events = unix.EPOLLIN | unix.EPOLLPRI | unix.EPOLLRDHUP | unix.EPOLLET
	return unix.EpollCtl(f.set, unix.EPOLL_CTL_ADD, fd,
		&unix.EpollEvent{Events: events, Fd: int32(fd)})
}

// close gives all connections back. The loop has ended.
func (f *front) close() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
	for _, c := range append(f.lodgers, f.arrived...) {
		if c != nil {
			c.waiting, c.closing = nil, true
			c.back <- struct{}{}
		}
	}
	_, _ = unix.Close(f.set), unix.Close(f.bell)
}

// admit gives the loop a connection whose socket is detached, unless the loop has ended.
func (f *front) admit(c *conn) bool {
	f.mu.Lock()
	open := !f.closed
	if open {
		f.arrived = append(f.arrived, c)
	}
	f.mu.Unlock()
	f.ring()
	return open
}

func (f *front) ring() {
	f.mu.Lock()
	defer f.mu.Unlock()
	if !f.closed {
		f.rung.Store(true)
		_, _ = unix.Write(f.bell, []byte{1, 0, 0, 0, 0, 0, 0, 0}) // nobody needs the sum
	}
}

// FD implements node.Guest.
func (f *front) FD() int { return f.set }

// Deadline implements node.Guest.
func (f *front) Deadline() int64 {
	if len(f.ready) > 0 {
		return 0
	}
	return math.MaxInt64
}

// Cycle implements node.Guest. It reads a burst from each socket that has one, and starts requests.
func (f *front) Cycle(int64) (work int) {
	if f.reach != nil && f.reach.Err() != nil {
		f.giveUp()
	}
	if f.lodged == 0 && !f.rung.Load() { // a replica without clients saves the system call
		return 0
	}
	for _, e := range readyEvents(f.set, f.events[:]) {
		if int(e.Fd) == f.bell {
			f.welcome()
		} else if c := f.lodgers[e.Fd]; c != nil {
			c.readable, c.marked = true, c.marked || e.Events&^unix.EPOLLIN != 0
			f.list(c)
		}
	}
	if len(f.ready) == 0 {
		return 0
	}
	if f.reach == nil {
		f.reach = f.quorum.state.Load()
		context.AfterFunc(f.reach, f.ring)
	}
	f.wall = time.Now()
	serves := f.reach.Err() == nil && f.takesCommon()
	for bytes := 0; work < min(len(f.ready), mostEvents) && bytes < cycleBytes; work++ {
		c := f.ready[work]
		if c.listed = false; serves && !c.leaving {
			bytes += f.receive(c)
		} else {
			f.release(c)
		}
	}
	left := copy(f.ready, f.ready[work:])
	clear(f.ready[left:])
	f.ready = f.ready[:left]
	f.startReads()
	f.startWrites()
	return work
}

func (f *front) welcome() {
	f.mu.Lock()
	arrived := f.arrived
	f.arrived = nil
	var rings [8]byte
	_, _ = unix.Read(f.bell, rings[:]) // so the set has no event left that rung does not tell of
	f.rung.Store(false)
	f.mu.Unlock()
	for _, c := range arrived {
		fd := c.plain.fd
		c.readable, c.marked, c.leaving = false, false, false
		if f.watch(fd) != nil { // else an event follows if something has come already
			c.back <- struct{}{}
			continue
		}
		f.lodgers = append(f.lodgers, make([]*conn, max(0, fd+1-len(f.lodgers)))...)
		f.lodgers[fd] = c
		f.lodged++
	}
}

// list has a connection looked at, if it can go on.
func (f *front) list(c *conn) {
	if !c.listed && !c.busy && (c.readable || c.leaving) {
		c.listed, f.ready = true, append(f.ready, c)
	}
}

// release gives a connection back to its goroutine. It is neither busy nor listed.
func (f *front) release(c *conn) {
	_ = unix.EpollCtl(f.set, unix.EPOLL_CTL_DEL, c.plain.fd, nil)
	f.lodgers[c.plain.fd] = nil
	f.lodged--
	c.back <- struct{}{}
}

// receive reads a burst, starts its request, and returns its size.
func (f *front) receive(c *conn) (bytes int) {
	rest := c.in.end - c.in.start
	err := c.in.fill()
	if err == unix.EAGAIN {
		c.readable = false
		return 0
	}
	bytes, c.readable = c.in.end-rest, c.marked || c.in.filled
	common := err == nil && c.parse()
	f.commands.Add(int64(len(c.waiting)))
	switch {
	case !common:
		f.release(c)
	case len(c.waiting) == 0:
		f.list(c)
	default:
		c.bursts++
		c.showAt(f.wall)
		c.busy, c.turn = true, f.disks.begin()
		if c.reading {
			f.addRead(c)
		} else {
			f.submit(c)
		}
	}
	return bytes
}

// answer writes replies. What the socket does not take at once is for the goroutine. The caller
// gives up the memory of more than cycleBytes.
func (f *front) answer(c *conn, replies []byte) {
	f.quorum.answered.Add(1)
	f.onLoop.Add(int64(len(c.waiting)))
	c.clearWaiting()
	if len(replies) <= cycleBytes {
		written, _ := c.plain.Write(replies) // the goroutine gets an error again
		f.sent.Add(int64(written))
		replies = slices.Clone(replies[written:])
	}
	if len(replies) > 0 {
		c.out.Buffer, c.leaving = slices.Clip(replies), true
	}
	f.end(c)
}

// fail ends a request as conn.request does. One that was not applied is the goroutine's to try.
func (f *front) fail(c *conn, err error) {
	if !errors.Is(err, replica.ErrNotApplied) {
		c.clearWaiting()
		c.closing = true
	}
	f.decline(c)
}

// decline ends a request that the loop cannot answer.
func (f *front) decline(c *conn) {
	c.leaving = true
	f.end(c)
}

func (f *front) end(c *conn) {
	c.busy = false
	f.disks.end(c.turn)
	f.list(c)
}

// giveUp ends the requests that are under way when the quorum is lost.
func (f *front) giveUp() {
	f.reach = nil
	f.giveUpWrites()
	f.giveUpReads()
}
