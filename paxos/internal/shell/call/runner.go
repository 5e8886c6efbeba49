package call

import (
	"slices"
	"sync/atomic"
)

// maxDeferred bounds the queries that wait for space. Further ones are dropped: callers retry.
const maxDeferred = 4096

// Runner runs one replica's queries on the applier, each once. While the Store is full of results,
// new queries wait in the order of their arrival. The Server declines them meanwhile.
type Runner struct {
	Store  *Store
	Query  func(data []byte) (Status, []byte) // returns Result or Failed
	Answer func(Answer)                       // passes an answer on to Server.Answer

	// table has an entry for each lane of a caller, and is not replicated. It may forget an entry
	// at any time, since a query may run twice.
	table Table

	deferred []deferredQuery
	keys     map[uint64]bool // of deferred
	waits    atomic.Bool     // there are deferred queries, and no Resume is on its way
}

type deferredQuery struct {
	head   Head
	record Record
}

// Begin begins a value with queries. Run gets its records.
func (q *Runner) Begin(h Head) {
	t := &q.table
	t.Begin(Head{Caller: h.Caller ^ uint64(h.Answerer), Oldest: h.Oldest, Since: t.horizon}, 0)
	t.head = h
}

// Run answers a record, now or in a later Resume.
func (q *Runner) Run(r Record) {
	canRunNow := len(q.deferred) == 0 && q.Store.hasSpace()
	if canRunNow || !q.isNew(r) {
		q.Answer(q.answerTo(r))
		return
	}
	h := q.table.head
	key := keyOf(h.Caller, r.sequence(&h))
	if q.keys[key] || len(q.deferred) == maxDeferred {
		return
	}
	if len(q.deferred) == 0 {
		q.keys = map[uint64]bool{}
		q.waits.Store(true)
	}
	q.keys[key], q.deferred = true, append(q.deferred, deferredQuery{h, slices.Clone(r)})
}

func (q *Runner) isNew(r Record) bool {
	return r.Data()[0] != 0 && q.table.current.isNew(r.sequence(&q.table.head))
}

// Resumable reports whether a query waits although there is space now. It runs on the loop.
func (q *Runner) Resumable() bool { return q.waits.Load() && q.Store.hasSpace() }

// Schedule says, after Resumable, that the applier will call Resume once. It runs on the loop.
func (q *Runner) Schedule() { q.waits.Store(false) }

// Resume runs the first query that waits for space. Call it between two values.
func (q *Runner) Resume() {
	d := q.deferred[0]
	q.deferred[0], q.deferred = deferredQuery{}, q.deferred[1:]
	delete(q.keys, keyOf(d.head.Caller, d.record.sequence(&d.head)))
	q.Begin(d.head)
	a := q.answerTo(d.record)
	q.waits.Store(len(q.deferred) > 0)
	q.Answer(a) // it wakes the loop, which then sees waits
}

// answerTo runs a query if it is new. The answer is Expired if the replica has no such query.
func (q *Runner) answerTo(r Record) Answer {
	caller, sequence := q.table.head.Caller, r.sequence(&q.table.head)
	key, data := keyOf(caller, sequence), r.Data()
	if data[0] == recordUploaded && q.isNew(r) {
		u := q.Store.borrow(key)
		if u == nil {
			return Answer{Caller: caller, Sequence: sequence, Status: Expired}
		}
		defer u.key.Store(key)
		data = slices.Clip(u.item.data)
	}
	a := q.table.Apply(r, func([]byte) (Status, []byte) {
		q.Store.running.Store(key)
		defer q.Store.running.Store(0)
		status, result := q.Query(data)
		switch {
		case len(result) > maxResult:
			return Lost, nil
		case q.Store.keeps(result):
			q.Store.put(caller, sequence, result, &q.Store.queryBytes)
			return stored, nil
		}
		return status, result
	})
	if a.Status == 0 {
		a.Status = Expired
	}
	return a
}
