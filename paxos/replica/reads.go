package replica

import "wirepaxos/paxos"

// reads holds the reads that wait for what was answered before they began. It implements
// node.Reader.
type reads struct {
	waitlist
	applier  *applier
	queue    *queue     // of the commands
	patience paxos.Time // after which a read takes a place among them

	outdated chan struct{} // closed when the learner has stopped for a higher level
	why      error         // of that
}

// Read implements node.Reader.
func (w *reads) Read(now paxos.Time, l *paxos.Learner, out *paxos.Outbox) (due paxos.Time) {
	if err := l.Outdated(); err != nil {
		if w.why == nil {
			w.why = err
			close(w.outdated)
		}
		w.collect()
		w.first, w.last = nil, nil // their callers do not wait
		return never
	}
	if w.queue.jumped.Load() && !l.Frozen() { // else the learner has not got its part of the state
		w.queue.jump(l)
		return now
	}
	if r := w.collect(); r != nil {
		for number := l.Read(now, out); r != nil; r = r.next {
			r.number, r.since = number, now
		}
	}
	if w.first == nil {
		return never
	}
	if readable := l.Readable(); w.first.number <= readable {
		if w.apply(readable); w.first != nil && w.first.number <= readable {
			return now + fillAgainNs // the ring is full
		}
	}
	due = never
	for w.first != nil && now-w.first.since >= w.patience {
		r := w.first
		w.drop()
		w.queue.append(r, r) // add would wake the loop, and that takes a lock
		due = now
	}
	if w.first != nil {
		due = min(due, w.first.since+w.patience)
	}
	return due
}

// apply gives the reads up to a number to the applier, which runs them after everything that was
// delivered so far.
func (w *reads) apply(number uint64) {
	var all *request
	for w.first != nil && w.first.number <= number && w.applier.takes(0) {
		r := w.first
		switch w.drop(); {
		case !r.state.CompareAndSwap(waiting, sent):
		case r.job != nil:
			w.applier.add(&task{fn: r.runReads, short: true})
		default:
			r.also, all = all, r
		}
	}
	if all != nil {
		w.applier.add(all.task)
	}
}
