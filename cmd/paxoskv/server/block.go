package server

import (
	"bytes"
	"errors"
	"os"
	"slices"
	"strconv"
	"strings"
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
	keys  map[place][]*waiter
}

type place struct {
	database int
	key      string
}

type waiter struct {
	places []place
	kind   string        // of values that it can take from
	called bool          // wake was sent
	wake   chan struct{} // one of the keys has an element
}

func (s *waiters) add(w *waiter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.keys == nil {
		s.keys = map[place][]*waiter{}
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
	return others && w.called
}

// ready wakes as many clients as a key has elements. It runs between two requests.
func (s *Server) ready(database int, key string) {
	if s.waiters.count.Load() == 0 {
		return
	}
	s.waiters.mu.Lock()
	defer s.waiters.mu.Unlock()
	kind, elements := s.Store.Elements(database, key)
	for _, w := range s.waiters.keys[place{database, key}] {
		if elements == 0 {
			return
		}
		if w.kind != kind {
			continue
		}
		elements--
		w.called = true
		select {
		case w.wake <- struct{}{}:
		default: // it looks soon
		}
	}
}

// block runs a command that waits until a key has an element. In the log it does not wait: it runs
// again when there is one, while the client is still there.
func (c *conn) block(command *store.Command, args [][]byte) {
	args = slices.Clone(args)
	for i := range args {
		args[i] = bytes.Clone(args[i]) // more is read meanwhile
	}
	w := &waiter{kind: "list", wake: make(chan struct{}, 1)}
	if strings.HasPrefix(command.Name, "bz") {
		w.kind = "zset"
	}
	for _, key := range command.Keys(args) {
		if p := (place{c.database, string(key)}); !slices.Contains(w.places, p) {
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
	result, err := c.request(&r, false)
	if err == nil && isNull(result) {
		timeout, _ := command.Timeout(args)
		r.Waited = true
		result, err = c.await(w, timeout, result, &r)
	}
	c.reply(func() {
		if err != nil {
			c.out.Error(err.Error())
		}
		c.out.Buffer = append(c.out.Buffer, result...)
	})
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
	r *store.Request) ([]byte, error) {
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
		if result, err := c.request(r, false); err != nil || !isNull(result) {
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
