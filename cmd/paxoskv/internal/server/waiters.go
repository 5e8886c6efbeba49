package server

import (
	"container/list"
	"math/rand/v2"
	"sync"
	"sync/atomic"

	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/internal/wait"
)

// waiters tracks the blocking commands of this replica's clients that consume elements. They wait
// in the store, which serves them: see store.Park. If it has no room, or below feature level 6,
// they wait in local queues instead, and are retried when a key changes.
type waiters struct {
	store  *store.Store
	peek   func(func()) // runs a function with the store's lock held
	count  atomic.Int64 // clients that are blocked
	queued atomic.Int64 // waiters in queues
	parks  atomic.Bool  // a command has blocked in the store, so the next likely will too

	mu      sync.Mutex
	last    store.Ticket
	tickets map[store.Ticket]*waiter
	queues  map[databaseKey]map[interest]*list.List // of *waiter, the oldest first
}

type databaseKey struct {
	database int
	key      string
}

// interest is the value type and consumer group that a command waits for.
type interest struct{ kind, group string }

type waiter struct {
	interest
	ticket   store.Ticket
	places   map[databaseKey]*list.Element // nil: it is in no queue
	ready    chan struct{}                 // a key may have something for it
	unparked chan struct{}                 // see store.Store.Unparked
}

// attach connects the waiters of a node with its store.
func (s *waiters) attach(to *store.Store, node uint16, peek func(func())) {
	s.peek = peek
	s.store, s.last = to, store.Ticket(rand.Uint64()<<16|uint64(node)) // differs after a restart
	s.tickets, s.queues = map[store.Ticket]*waiter{}, map[databaseKey]map[interest]*list.List{}
	to.Ready, to.AllReady, to.Unparked = s.ready, s.allReady, s.unparked
}

// add returns the waiter for a command. The caller has to remove it.
func (s *waiters) add(command *store.Command, args [][]byte) *waiter {
	w := &waiter{ready: make(chan struct{}, 1), unparked: make(chan struct{}, 1)}
	kind, group := command.Awaited(args)
	w.kind = kind
	if group != nil {
		w.group = *group
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.last += 1 << 16
	w.ticket, s.tickets[s.last] = s.last, w
	return w
}

func (s *waiters) remove(w *waiter) {
	s.dequeue(w)
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.tickets, w.ticket)
}

// enqueue puts a waiter at the end of the queues of some keys, unless it is in them.
func (s *waiters) enqueue(w *waiter, database int, keys [][]byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if w.places != nil {
		return
	}
	s.queued.Add(1)
	w.places = make(map[databaseKey]*list.Element, len(keys))
	for _, key := range keys {
		p := databaseKey{database, string(key)}
		if s.queues[p] == nil {
			s.queues[p] = map[interest]*list.List{}
		}
		if s.queues[p][w.interest] == nil {
			s.queues[p][w.interest] = list.New()
		}
		if w.places[p] == nil {
			w.places[p] = s.queues[p][w.interest].PushBack(w)
		}
	}
}

// dequeue takes a waiter out of its queues, and wakes its successors at keys that still have
// elements. A successor woken for an empty key could overtake older waiters at its other keys.
func (s *waiters) dequeue(w *waiter) {
	s.mu.Lock()
	headed := s.unlink(w)
	s.mu.Unlock()
	if len(headed) == 0 {
		return
	}
	s.peek(func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		for _, p := range headed {
			queue := s.queues[p][w.interest]
			if queue != nil && s.canServe(p, w.interest) {
				wait.Wake(queue.Front().Value.(*waiter).ready)
			}
		}
	})
}

// unlink takes a waiter out of its queues, and returns the keys at which it was the first of
// several consumers. The caller holds mu.
func (s *waiters) unlink(w *waiter) (headed []databaseKey) {
	if w.places == nil {
		return nil
	}
	for p, at := range w.places {
		queue := s.queues[p][w.interest]
		if at == queue.Front() && at.Next() != nil {
			headed = append(headed, p)
		}
		queue.Remove(at)
		if queue.Len() == 0 {
			delete(s.queues[p], w.interest)
		}
		if len(s.queues[p]) == 0 {
			delete(s.queues, p)
		}
	}
	w.places = nil
	s.queued.Add(-1)
	return headed
}

func (s *waiters) ready(database int, key string) {
	if s.queued.Load() == 0 {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.wakeAt(databaseKey{database, key})
}

func (s *waiters) allReady(database int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for p := range s.queues {
		if p.database == database {
			s.wakeAt(p)
		}
	}
}

// wakeAt wakes the head of each queue that a key can serve. The caller holds mu and the store's
// lock.
func (s *waiters) wakeAt(p databaseKey) {
	for wanted, queue := range s.queues[p] {
		if s.canServe(p, wanted) {
			wait.Wake(queue.Front().Value.(*waiter).ready)
		}
	}
}

// canServe reports whether a key has something for a waiter. The caller holds the store's lock.
func (s *waiters) canServe(p databaseKey, wanted interest) bool {
	if wanted.kind == "stream" {
		return s.store.Unread(p.database, p.key, wanted.group, 1) > 0
	}
	kind, _ := s.store.Elements(p.database, p.key)
	return kind == wanted.kind
}

func (s *waiters) unparked(t store.Ticket) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if w := s.tickets[t]; w != nil {
		wait.Wake(w.unparked)
	}
}

// uncollected is the oldest reply that the store keeps for a replica.
type uncollected struct {
	ticket store.Ticket
	order  uint64
	polls  int // consecutive scans that found it
}

// abandoned returns the blocked commands that nobody will collect: local ones without a client, and
// all commands of a replica whose oldest reply has stayed for more than maxPolls calls. Pass oldest
// to the next call. The caller holds the store's lock.
func (s *waiters) abandoned(before map[uint16]uncollected, maxPolls int) (tickets []store.Ticket,
	oldest map[uint16]uncollected) {
	s.mu.Lock()
	defer s.mu.Unlock()
	oldest = map[uint16]uncollected{}
	for t, order := range s.store.Parked() {
		if first, ok := oldest[t.Node()]; order != 0 && (!ok || order < first.order) {
			first = uncollected{t, order, 1}
			if before[t.Node()].ticket == t {
				first.polls += before[t.Node()].polls
			}
			oldest[t.Node()] = first
		}
	}
	for t := range s.store.Parked() {
		if oldest[t.Node()].polls > maxPolls || t.Node() == s.last.Node() && s.tickets[t] == nil {
			tickets = append(tickets, t)
		}
	}
	return tickets, oldest
}
