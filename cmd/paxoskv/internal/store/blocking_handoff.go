package store

import (
	"bytes"
	"math"
	"slices"
	"time"
)

// From feature level 6 on, a blocking command that consumes elements waits in the replicated state:
//
//  1. If a Park request finds no data, its command is queued as a waiter, and there is no reply.
//  2. After each command, script or transaction, the waiters on the changed keys are served in FIFO
//     order. The store keeps their replies, and calls Store.Unparked.
//  3. The client's replica fetches the reply with Collect, and only then answers.
//  4. If the client or its replica is gone, Cancel gives back what was taken
//     (blocking_giveback.go).
//
// So nobody can take an element from a waiter, and a waiter that has died loses none.
//
// Tickets are encoded as the Watches of a non-atomic request, which lower feature levels ignore.
// The two names below are not in the command table, so clients and scripts cannot call them.
const (
	collectCommand = "paxoskv:collect"
	cancelCommand  = "paxoskv:cancel"
)

// maxParked bounds the bytes of blocked commands. With their replies they may take twice as much.
// With maxmemory the bound may be lower: see fitBudget.
const maxParked = 128 << 20

// Park returns the request that runs a blocking command. Without data the command blocks in the
// store, and there is no reply. If the store cannot queue it, the reply is null: see Store.Ready.
func Park(t Ticket, args [][]byte) *Request { return ticketed(args, t) }

// Collect returns the request that removes a blocked command from the store. The result holds the
// command's reply if the command was served, and no reply otherwise.
func Collect(t Ticket) *Request { return ticketed([][]byte{[]byte(collectCommand)}, t) }

// Cancel returns the request that removes blocked commands and puts back their elements. It has no
// reply. Cancelling a live client's command is safe, since its replica retries it.
func Cancel(all ...Ticket) *Request { return ticketed([][]byte{[]byte(cancelCommand)}, all...) }

func ticketed(args [][]byte, tickets ...Ticket) *Request {
	r := &Request{Protocol: 2, Commands: [][][]byte{args}}
	for _, t := range tickets {
		r.Watches = append(r.Watches, Watch{Version: uint64(t)})
	}
	return r
}

// runTicketed runs a request of Park, Collect or Cancel.
func (c *call) runTicketed() {
	args, ticket := c.request.Commands[0], Ticket(c.request.Watches[0].Version)
	switch string(args[0]) {
	case collectCommand:
		if w := c.waiters.remove(ticket); w != nil {
			c.out.Buffer = append(c.out.Buffer, w.reply...)
		}
	case cancelCommand:
		c.cancel(c.request.Watches)
	default:
		start := len(c.out.Buffer)
		if c.run(args) == nil && IsNull(c.out.Buffer[start:]) && c.park(ticket) {
			c.out.Buffer = c.out.Buffer[:start]
		}
	}
}

// park queues the current command, which found no data, as a waiter. It reports whether it could.
func (c *call) park(ticket Ticket) bool {
	_, isTaken := c.waiters.all.Get(ticket)
	if isTaken || c.command.Flags&Writes == 0 || !c.command.Waits(c.args) {
		return false
	}
	keys, args, forever := c.command.Sources(c.args), c.args, []byte("0")
	w := &waiter{ticket: ticket, database: c.database, protocol: c.out.Protocol,
		keys: slices.Clone(keys), keyAt: 1}
	switch {
	case c.command.readsStreams():
		w.keyAt = len(args) - 2*len(keys)
		w.args = slices.Concat(args[:w.keyAt], [][]byte{nil, []byte(">")})
	case c.command.Flags&Movable != 0:
		w.keyAt = 3
		w.args = append([][]byte{args[0], forever, []byte("1"), nil}, args[3+len(keys):]...)
	default:
		w.args = append([][]byte{args[0], nil}, args[1+len(keys):]...)
		w.args[len(w.args)-1] = forever
	}
	if c.waiters.bytes+w.size() > c.granted.parked {
		return false
	}
	for _, texts := range [][][]byte{w.keys, w.args} {
		for i := range texts {
			texts[i] = bytes.Clone(texts[i])
		}
	}
	c.waiters.add(w)
	return true
}

// serveWaiters serves the waiters of the keys that have changed. It runs between two commands, and
// leaves the current request unchanged.
func (s *dataset) serveWaiters(wall time.Duration) {
	outer, request, c, q := s.call, s.request, &s.call, &s.waiters
	s.request, s.call = Request{Waited: true, Wall: wall}, call{dataset: s, mayGrow: true}
	for database, replaced := range q.replaced {
		if replaced {
			first := queueEntry{databaseKey: databaseKey{database: database}}
			q.queues.Ascend(first, func(t queueEntry) bool {
				if t.database == database {
					q.spent.steps += entrySteps
					q.signal(database, t.key)
				}
				return t.database == database
			})
		}
	}
	for i := 0; i < len(q.ready); i++ { // a move adds its destination
		c.serveKey(q.ready[i])
		delete(q.isReady, q.ready[i])
	}
	q.ready, q.replaced, q.due = nil, [Databases]bool{}, false
	s.call, s.request = outer, request
}

// serveKey serves each queue of a key while the key has data for it. Once the log entry exceeds its
// work or memory limit, the remaining waiters are released instead, and retry individually.
func (c *call) serveKey(at databaseKey) {
	q := &c.waiters
	for t, ok := q.next(queueEntry{databaseKey: at}); ok; t, ok = q.next(t) {
		switch {
		case q.spent.exceeds(c.granted.little()) || q.bytes > 2*c.granted.parked:
			q.remove(t.ticket)
			c.unparked(t.ticket)
		case c.canServe(t):
			c.serve(*q.remove(t.ticket), []byte(at.key))
			c.unparked(t.ticket)
		default:
			t.order = math.MaxUint64 // on to the next queue
		}
		q.spent = q.spent.plus(c.spent)
	}
}

// canServe reports whether a waiter would get a reply from a key. That may be an error.
func (c *call) canServe(t queueEntry) bool {
	c.meter = meter{limit: unlimited, spent: work{steps: entrySteps + len(t.key)}}
	found := c.databases[t.database].keys.get(t.key)
	fits := found.exists() && c.alive(found) && found.kind() == t.kind
	if t.kind != "stream" {
		return fits
	}
	if !fits {
		return true
	}
	s := found.entry().value.(*stream)
	g := s.group(t.group)
	return g == nil || c.hasNew(s, g)
}

// serve runs a waiter's command on one key, and keeps the reply.
func (c *call) serve(w waiter, key []byte) {
	w.keys, w.args = [][]byte{key}, slices.Clone(w.args)
	w.args[w.keyAt] = key
	c.database, c.out, c.receipt = w.database, Replies{Protocol: w.protocol, payer: c}, &w.receipt
	if found := c.slot(key); found.exists() {
		w.ends = found.expiry()
	}
	c.refill()
	_ = c.run(w.args) // any error is already in the reply
	w.reply = c.out.Buffer
	c.waiters.add(&w)
}

func (s *dataset) unparked(t Ticket) {
	if s.Unparked != nil {
		s.Unparked(t)
	}
}

// notifyRestored wakes blocked clients after Restore. before lists the old state's waiters.
func (s *dataset) notifyRestored(before []Ticket) {
	for _, t := range before {
		if w, ok := s.waiters.all.Get(t); !ok || w.isServed() {
			s.unparked(t)
		}
	}
	s.readers.failAll()
	for i := 0; i < Databases && s.AllReady != nil; i++ {
		s.AllReady(i)
	}
}
