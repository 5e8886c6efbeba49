package store

import (
	"bytes"
	"cmp"
	"iter"
	"strings"

	"github.com/tidwall/btree"
)

// Ticket identifies a blocking command across the cluster. Its low 16 bits are the node ID of the
// client's replica.
type Ticket uint64

// Node returns the replica of the command's client.
func (t Ticket) Node() uint16 { return uint16(t) }

// waiter is a blocking command in the replicated state: see blocking_handoff.go. It never changes,
// since a checkpoint may be reading it.
type waiter struct {
	ticket             Ticket
	order              uint64 // sequence number, set when it blocks and again when it is served
	database, protocol int
	keys               [][]byte // that it waits for; once served, the one that served it
	args               [][]byte // the command for one key, which is at keyAt
	keyAt              int

	reply []byte // empty until it is served
	receipt
}

// receipt records the elements that a served command consumed, so that they can be put back.
type receipt struct {
	taken   [][]byte // elements of a list, scores and members in turn, or ids of a stream
	fromEnd bool
	ends    expiry // of the key
}

func (w *waiter) isServed() bool { return len(w.reply) > 0 }

// size returns the bytes counted towards maxParked. Changing it needs a new feature level.
func (w *waiter) size() int {
	size := treeSize + len(w.reply) + itemSize*len(w.keys)
	for _, texts := range [][][]byte{w.keys, w.args, w.taken} {
		for _, text := range texts {
			size += argBytes + len(text)
		}
	}
	return size
}

type databaseKey struct {
	database int
	key      string
}

// queueEntry is a waiter's position in a queue. A key has a queue for each type and consumer group.
type queueEntry struct {
	databaseKey
	kind, group string
	order       uint64
	ticket      Ticket
}

func (a queueEntry) less(b queueEntry) bool {
	if a.databaseKey != b.databaseKey {
		return a.database < b.database || a.database == b.database && a.key < b.key
	}
	return cmp.Or(strings.Compare(a.kind, b.kind), strings.Compare(a.group, b.group),
		cmp.Compare(a.order, b.order)) < 0
}

// eachEntry calls fn for the waiter's queue entry at each key. A served waiter has none.
func (w *waiter) eachEntry(fn func(queueEntry) (queueEntry, bool)) {
	if w.isServed() {
		return
	}
	kind, group := Lookup(w.args[0]).Awaited(w.args)
	t := queueEntry{kind: kind, order: w.order, ticket: w.ticket}
	if group != nil {
		t.group = *group
	}
	for _, key := range w.keys {
		t.databaseKey = databaseKey{w.database, borrow(key)}
		fn(t)
	}
}

// waiters has the blocking commands of all replicas.
type waiters struct {
	all     *btree.Map[Ticket, *waiter]
	queues  *btree.BTreeG[queueEntry]
	holders *btree.BTreeG[queueEntry] // the served ones with elements to put back, by key
	last    uint64                    // the latest order; 0 while there are no waiters
	bytes   int

	// These last for one entry of the log.
	due      bool          // ready or replaced has something
	ready    []databaseKey // changed keys with waiters, in the order of their first change
	isReady  map[databaseKey]bool
	replaced [Databases]bool // all keys of the database have changed
	spent    work            // on serving
}

func newWaiters() waiters {
	return waiters{all: new(btree.Map[Ticket, *waiter]), queues: newOrdered(queueEntry.less),
		holders: newOrdered(queueEntry.less), isReady: map[databaseKey]bool{}}
}

// add adds a waiter at the tail of its queues.
func (q *waiters) add(w *waiter) {
	q.last++
	w.order = q.last
	q.insert(w)
}

func (q *waiters) insert(w *waiter) {
	q.all.Set(w.ticket, w)
	q.bytes += w.size()
	w.eachEntry(q.queues.Set)
	if len(w.taken) > 0 {
		q.holders.Set(w.holding())
	}
}

// replace exchanges a waiter for another one with its ticket and order.
func (q *waiters) replace(w *waiter) {
	last := q.last
	q.remove(w.ticket)
	q.insert(w)
	q.last = last
}

// remove returns the waiter of a ticket, or nil if there is none.
func (q *waiters) remove(t Ticket) *waiter {
	w, ok := q.all.Delete(t)
	if ok {
		q.bytes -= w.size()
		w.eachEntry(q.queues.Delete)
		q.holders.Delete(w.holding())
	}
	if q.all.Len() == 0 {
		q.last = 0 // checkpoints store it only in waiter records
	}
	return w
}

// next returns the first queue entry of the same key at or after from.
func (q *waiters) next(from queueEntry) (found queueEntry, ok bool) {
	q.queues.Ascend(from, func(t queueEntry) bool {
		found, ok = t, t.databaseKey == from.databaseKey
		return false
	})
	return found, ok
}

// signal notes that a key has changed. All replicas have to call it for the same changes.
func (q *waiters) signal(database int, key string) {
	if q.queues.Len() == 0 {
		return
	}
	t, ok := q.next(queueEntry{databaseKey: databaseKey{database, key}})
	if ok && !q.isReady[t.databaseKey] {
		q.ready, q.isReady[t.databaseKey], q.due = append(q.ready, t.databaseKey), true, true
	}
}

// areFedBy reports whether a common command adds to a key that has waiters.
func (q *waiters) areFedBy(database int, name string, args [][]byte) (fed bool) {
	switch name {
	case "lpush", "rpush", "xadd", "zadd", "zincrby":
		_, fed = q.next(queueEntry{databaseKey: databaseKey{database, borrow(args[1])}})
	}
	return fed
}

// Parked yields each blocked command's ticket and sequence number. The number is 0 for a waiting
// command, and increases in the order of serving.
//
//go:noinline
func (store *Store) Parked() iter.Seq2[Ticket, uint64] {
	s := datasetOf(store)
	return func(yield func(Ticket, uint64) bool) {
		s.waiters.all.Scan(func(t Ticket, w *waiter) bool {
			if w.isServed() {
				return yield(t, w.order)
			}
			return yield(t, 0)
		})
	}
}

func (w *waiter) save(out *encoder, last uint64) {
	fromEnd := uint64(0)
	if w.fromEnd {
		fromEnd = 1
	}
	for _, n := range []uint64{last, uint64(w.ticket), w.order, uint64(w.database),
		uint64(w.protocol), uint64(w.keyAt), fromEnd, uint64(w.ends.deadline),
		uint64(w.ends.unixMs)} {
		out.number(n)
	}
	out.bytes(w.reply)
	out.data = AppendCommands(out.data, [][][]byte{w.keys, w.args, w.taken})
}

func (q *waiters) load(d *decoder) {
	texts := func() (all [][]byte) {
		for n := d.number(); n > 0 && !d.failed; n-- {
			all = append(all, bytes.Clone(d.bytes()))
		}
		return all
	}
	q.last = d.number()
	w := &waiter{ticket: Ticket(d.number()), order: d.number(), database: d.database(),
		protocol: int(d.number()), keyAt: int(d.number())}
	w.fromEnd, w.ends = d.number() != 0, expiry{int64(d.number()), int64(d.number())}
	w.reply, w.keys, w.args, w.taken = bytes.Clone(d.bytes()), texts(), texts(), texts()
	if uint(w.keyAt) >= uint(len(w.args)) || len(w.keys) == 0 || Lookup(w.args[0]) == nil {
		d.failed = true
		return
	}
	q.insert(w)
}
