package replica

import (
	"sync/atomic"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/shell/call"
)

// MaxQuery is the size of the largest query in bytes.
const MaxQuery = call.MaxQuery

// QueryMachine is a Machine that remote clients can read without the log: see Client.Query.
type QueryMachine interface {
	Machine
	// Query returns the result of a read-only request. It runs on one replica, between two calls of
	// Apply, and possibly more than once. It must not change the state, and must accept any bytes.
	// query is valid until it returns, and the replica copies the result. The IsShort of a
	// ShortMachine gets queries too, if they arrive in one frame.
	//
	// If Query panics, the replica logs that and goes on, and the client gets an error. So release
	// locks with defer.
	Query(query []byte) []byte
}

// A replica's side of Client.Query. A frame of queries waits on the loop for its read index. Then
// it goes into the applier's ring, behind everything that was delivered.

// quorumTimeouts is how many timeouts of a read may pass without an answer from a quorum, before
// callers go elsewhere. A wait for disks counts as one, since other replicas would wait as long.
const quorumTimeouts = 5

// queries is the loop's state for frames that wait for a read index.
type queries struct {
	waiting      waitlist
	unansweredAt paxos.Time // from then on the replica hears no quorum; 0: no answer is missing
	frozen       bool       // the learner is frozen, so the feeder may belong to Restore

	// An accepted value may never be chosen, so a read index may stay out of reach. Then a no-op
	// goes through the log. It serves the frames that had arrived before it.
	barrierAt paxos.Time   // when the last one was queued
	passed    atomic.Int64 // barrierAt of the last one that was applied
}

// Query implements call.Callee.
func (c *callee) Query(value []byte, current bool) {
	if current && !c.frozen {
		c.putQueries(value)
	} else if r := c.copyOf(value); r != nil {
		c.waiting.push(r)
	}
}

// putQueries reports false if the ring is half full: the rest is for the log.
func (c *callee) putQueries(value []byte) bool {
	a := c.applier
	if !a.feeder.takes(ringBytes / 2 / growth) {
		return false
	}
	a.feeder.put(record{kind: recordQueryHead, value: value[:call.HeadSize]})
	for rest := value[call.HeadSize:]; len(rest) > 0; {
		var r call.Record
		r, rest = call.Cut(rest)
		a.feeder.put(record{kind: recordQuery, value: r})
	}
	a.feeder.announce(true)
	c.expected = a.share.shared
	return true
}

// resumeQueries has the applier run a query that has waited for space, if there is some now.
func (c *callee) resumeQueries() {
	a := c.applier
	if a.callers.runner.Resumable() && !c.frozen && a.feeder.takes(ringBytes/2/growth) {
		a.callers.runner.Schedule()
		a.feeder.put(record{kind: recordQuery})
		a.feeder.announce(false)
	}
}

// stepQueries is reads.Read for queries. All frames that arrive together share a read index.
func (c *callee) stepQueries(now paxos.Time, l *paxos.Learner, out *paxos.Outbox,
	timeout paxos.Time) (due paxos.Time) {
	if r := c.waiting.collect(); r != nil {
		for number := l.Read(now, out); r != nil; r = r.next {
			r.number, r.since = number, now
		}
	}
	c.unansweredAt = 0
	if c.waiting.first == nil || c.frozen {
		return never
	}
	readable, passed := l.Readable(), c.passed.Load()
	for r := c.waiting.first; r != nil; r = c.waiting.first {
		if r.number > readable && r.since >= passed {
			at := fallbackAt(now, l, r, timeout)
			if r.number > l.ReadAnswered() {
				c.unansweredAt = at + (quorumTimeouts-1)*timeout
			}
			return min(c.awaitBarrier(now, at, passed), now+timeout)
		}
		if !c.putQueries(r.value) {
			return now + fillAgainNs
		}
		c.waiting.drop()
		c.free.push(r)
	}
	return never
}

// awaitBarrier queues a barrier at a deadline, unless one is on its way.
func (c *callee) awaitBarrier(now, deadline, passed paxos.Time) (due paxos.Time) {
	switch {
	case c.barrierAt > passed:
		return never
	case now < deadline:
		return deadline
	}
	q := c.applier.queue
	r := newRead(func() {
		c.passed.Store(now)
		q.prompt()
	})
	c.barrierAt, r.internal = now, true
	q.append(r, r) // add would wake the loop, and that takes a lock
	return now
}

// applyQuery runs a record of putQueries.
func (a *applier) applyQuery(kind recordKind, value []byte) {
	c := &a.callers
	a.progress.publish(0)
	switch {
	case a.halted():
	case kind == recordQueryHead:
		c.runner.Begin(call.HeadOf(value))
	case len(value) == 0:
		c.runner.Resume()
	default:
		c.runner.Run(value)
	}
}

// isShortQuery is isShortCall for a query. One for which IsShort panics is not short.
func (a *applier) isShortQuery(r call.Record) bool {
	defer a.survive()
	return len(r) > 0 && a.isShortCommand(r.Data())
}

func (a *applier) executeQuery(value []byte) (status call.Status, result []byte) {
	status = call.Failed
	defer a.survive()
	result = a.callers.machine.Query(value[kindSize:])
	if value[0] == kindPositioned {
		result = a.events.withPosition(result)
	}
	return call.Result, result
}

// survive ends the panic of a query, which has changed no state. If this replica died, the client
// would take the query to the next one.
func (a *applier) survive() {
	if why := recover(); why != nil && a.callers.panicked != nil {
		a.callers.panicked(why)
	}
}
