package server

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"wirepaxos/cmd/paxoskv/store"
)

// waiters knows the clients of this replica that wait for an element, by key. The first has waited
// for the longest time.
type waiters struct {
	count atomic.Int64
	mu    sync.Mutex
	keys  map[queue][]*waiter
}

// queue is where clients wait. Those that read a stream have one of their own.
type queue struct {
	place
	forStream bool
}

type place struct {
	database int
	key      string
}

type waiter struct {
	places []queue
	kind   string        // of values that it can take from
	group  *string       // the consumer group as which it reads; nil: none
	called bool          // wake was sent
	wake   chan struct{} // one of the keys has an element
}

func (s *waiters) add(w *waiter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.keys == nil {
		s.keys = map[queue][]*waiter{}
	}
	for _, p := range w.places {
		s.keys[p] = append(s.keys[p], w)
	}
	s.count.Add(1)
}

// remove returns whether others should look: they may wait for an element that w was called for.
func (s *waiters) remove(w *waiter) (others bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, p := range w.places {
		rest := slices.DeleteFunc(s.keys[p], func(other *waiter) bool { return other == w })
		if s.keys[p] = rest; len(rest) == 0 {
			delete(s.keys, p)
		}
		others = others || len(rest) > 0
	}
	s.count.Add(-1)
	return others && w.called && (w.kind != "stream" || w.group != nil) // XREAD takes nothing
}

// ready wakes the clients for which a key has something. Its caller has the store.
func (s *Server) ready(database int, key string) {
	if s.waiters.count.Load() == 0 {
		return
	}
	s.waiters.mu.Lock()
	defer s.waiters.mu.Unlock()
	s.readyElements(place{database, key})
	s.readyStream(place{database, key})
}

// allReady is ready for all keys of a database.
func (s *Server) allReady(database int) {
	s.waiters.mu.Lock()
	defer s.waiters.mu.Unlock()
	for q := range s.waiters.keys {
		if q.database == database && q.forStream {
			s.readyStream(q.place)
		} else if q.database == database {
			s.readyElements(q.place)
		}
	}
}

// readyElements wakes as many clients as a key has elements.
func (s *Server) readyElements(p place) {
	kind, elements := s.Store.Elements(p.database, p.key)
	for _, w := range s.waiters.keys[queue{p, false}] {
		if elements == 0 {
			return
		}
		if w.kind != kind {
			continue
		}
		elements--
		w.call()
	}
}

// readyStream wakes all clients that wait in XREAD, and of each group as many as it has new
// entries.
func (s *Server) readyStream(p place) {
	kind, _ := s.Store.Elements(p.database, p.key)
	readers := s.waiters.keys[queue{p, true}]
	unread := map[string]int{} // by group
	for _, w := range readers {
		if w.group == nil {
			if kind == w.kind {
				w.call()
			}
			continue
		}
		n, known := unread[*w.group]
		if !known {
			n = s.Store.Unread(p.database, p.key, *w.group, len(readers))
		}
		if unread[*w.group] = n - 1; n > 0 {
			w.call()
		}
	}
}

func (w *waiter) call() {
	w.called = true
	select {
	case w.wake <- struct{}{}:
	default: // it looks soon
	}
}

// block runs a command that waits until a key has an element. In the log it does not wait: it runs
// again when there is one, while the client is still there.
func (c *conn) block(command *store.Command, args [][]byte) {
	args = slices.Clone(args)
	for i := range args {
		args[i] = bytes.Clone(args[i]) // more is read meanwhile
	}
	if err := c.pin(command, args); err != nil {
		c.reply(func() { c.out.Error(err.Error()) })
		return
	}
	w := &waiter{wake: make(chan struct{}, 1)}
	w.kind, w.group = command.Awaited(args)
	for _, key := range command.Keys(args) {
		p := queue{place{c.database, string(key)}, w.kind == "stream"}
		if !slices.Contains(w.places, p) {
			w.places = append(w.places, p)
		}
	}
	c.waiters.add(w)
	defer func() {
		if c.waiters.remove(w) {
			c.replica.Peek(func() {
				for _, p := range w.places {
					c.ready(p.database, p.key)
				}
			})
		}
	}()
	r := store.Request{Commands: [][][]byte{args}}
	run := func() ([]byte, error) {
		result, err := c.request(&r, command.Flags&store.Reads != 0)
		return result.Replies, err
	}
	result, err := run()
	if err == nil && isNull(result) {
		timeout, _ := command.Timeout(args)
		r.Waited = true
		result, err = c.await(w, timeout, result, run)
	}
	c.reply(func() {
		if err != nil {
			c.out.Error(err.Error())
		}
		c.out.Buffer = append(c.out.Buffer, result...)
	})
}

// pin replaces the ids "$" of XREAD by what they stand for now.
func (c *conn) pin(command *store.Command, args [][]byte) error {
	isLast := func(arg []byte) bool { return string(arg) == "$" }
	if command.Name != "xread" || !slices.ContainsFunc(args, isLast) {
		return nil
	}
	pin := func() { c.Store.Pin(c.database, args) }
	if c.stale && c.mayReadStale() {
		c.replica.Peek(pin)
		return nil
	}
	return c.read(pin)
}

// isNull reports whether a reply says that there is nothing.
func isNull(reply []byte) bool {
	switch string(reply) {
	case "$-1\r\n", "*-1\r\n", "_\r\n":
		return true
	}
	return false
}

// unblocking is how another client ends the wait of this one.
type unblocking int

const (
	asTimeout unblocking = iota
	asError
)

// await runs a request each time that a key has an element, until it finds one. It returns nothing
// if the time is over.
func (c *conn) await(w *waiter, timeout time.Duration, nothing []byte,
	run func() ([]byte, error)) ([]byte, error) {
	if c.write() != nil { // what came before in the burst
		c.closing = true
		return nil, nil
	}
	c.show()
	select {
	case <-c.unblocked: // too late for an earlier wait
	default:
	}
	gone, stop := c.listen()
	defer stop()
	c.blocked.Store(true)
	defer c.blocked.Store(false)
	var over <-chan time.Time
	if timeout > 0 {
		over = time.After(timeout)
	}
	for {
		select {
		case <-gone:
			c.closing = true
			return nil, nil
		case how := <-c.unblocked:
			if how == asError {
				return nil, errors.New("UNBLOCKED client unblocked via CLIENT UNBLOCK")
			}
			return nothing, nil
		case <-over:
			return nothing, nil
		case <-w.wake:
		}
		select {
		case <-gone:
			continue
		default:
		}
		if result, err := run(); err != nil || !isNull(result) {
			return result, err
		}
	}
}

// listen reads what the client sends meanwhile, to learn when it goes. One that sends too much
// before it has its reply counts as gone. stop ends that.
func (c *conn) listen() (gone chan struct{}, stop func()) {
	gone, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		for c.in.end-c.in.start < largestFrame {
			if err := c.in.fill(); errors.Is(err, os.ErrDeadlineExceeded) {
				return
			} else if err != nil {
				break
			}
		}
		close(gone)
	}()
	return gone, func() {
		_ = c.SetReadDeadline(time.Unix(1, 0))
		<-ended
		_ = c.SetReadDeadline(time.Time{})
	}
}

func unblockHere(s *Server, _ *conn, args [][]byte) ([]string, error) {
	if len(args) > 4 {
		return nil, errSubcommand(args)
	}
	how := asTimeout
	if len(args) == 4 {
		switch word(args[3]) {
		case "timeout":
		case "error":
			how = asError
		default:
			return nil, errors.New("ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR")
		}
	}
	id, err := strconv.ParseInt(string(args[2]), 10, 64)
	if err != nil {
		return nil, errNotInteger
	}
	other := s.clients.get(uint64(id))
	if other == nil || !other.blocked.Load() {
		return []string{"0"}, nil
	}
	select {
	case other.unblocked <- how:
	default:
	}
	return []string{"1"}, nil
}
