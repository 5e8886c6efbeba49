package paxos

import "fmt"

// clients is the values that clients sent and that wait for an instance.
type clients struct {
	queue   queue
	submits fragments     // large values that have not arrived as a whole
	recent  recent        // large values that need no second copy
	backlog bool          // values were waiting when this step began
	waiting []waitingName // small values that were queued behind a backlog, placed as in recent
}

// onSubmit queues all values of a batch or none. It answers Busy if it queues none. With borrow,
// the batch is long and stays valid during this step.
func (p *Proposer) onSubmit(from NodeID, batch []byte, borrow bool, out *Outbox) (queued bool) {
	values, ok := countValues(batch, from, LargestValue(p.cfg.MTU, p.cfg.MaxValue))
	reason := ReasonNone
	switch {
	case !ok, p.cfg.Confined.Has(from) && !inOwnSessions(batch, from):
		reason = ReasonMalformed
	case values == 0:
		return false
	case p.stopped:
		reason = ReasonStopped
	case p.phase != leading:
		reason = p.whyNotLeading()
	case p.backlog && p.allWait(batch):
		p.Counters.Copies += uint64(values)
		return false
	case borrow && !p.queue.borrow(batch), !borrow && !p.queue.put(batch):
		reason = ReasonWindowFull
	}
	if reason != ReasonNone {
		var first Value
		if _, ok := NextValue(batch, &first); !ok {
			first = Value{}
		}
		p.busy(from, &first, reason, out)
		return false
	}
	p.Counters.Submitted += uint64(values)
	if p.backlog {
		p.noteWaiting(batch)
	}
	return true
}

// countValues returns the number of values in a batch, and reports whether all of them can be read,
// are such as clients may send, have the sender's node for the reply, and have at most the given
// number of bytes.
func countValues(batch []byte, from NodeID, most int) (n int, ok bool) {
	var v Value
	for ; len(batch) > 0; n++ {
		if batch, ok = NextValue(batch, &v); !ok || len(v.Data) > most || v.Kind > ValueClose ||
			v.Node != from {
			return n, false
		}
	}
	return n, true
}

// inOwnSessions reports whether the sender opened the sessions of all values in a batch that can be
// read.
func inOwnSessions(batch []byte, from NodeID) bool {
	var v Value
	for len(batch) > 0 {
		if batch, _ = NextValue(batch, &v); v.Client.Node() != from {
			return false
		}
	}
	return true
}

// onSubmitPart keeps a fragment of a value, and queues the value once it is complete. If the value
// is refused, only its first fragment is answered.
func (p *Proposer) onSubmitPart(now Time, m *Message, out *Outbox) {
	first := Value{Client: m.Client, Sequence: m.Sequence}
	name := submitName(m.From, m.Client, m.Sequence, m.Generation)
	reason := ReasonNone
	switch {
	case int(m.Total) > valueHeaderSize+LargestValue(p.cfg.MTU, p.cfg.MaxValue):
		reason = ReasonMalformed
	case p.stopped:
		reason = ReasonStopped
	case p.phase != leading:
		reason = p.whyNotLeading()
	}
	if reason != ReasonNone {
		if m.Offset == 0 {
			p.busy(m.From, &first, reason, out)
		}
		return
	}
	if p.inProgress(now, m.From, name) {
		p.Counters.Copies++
		return
	}
	batch, done := p.submits.add(now, name, m)
	if !done {
		return
	}
	var v Value
	if rest, ok := NextValue(batch, &v); !ok || len(rest) > 0 ||
		submitName(v.Node, v.Client, v.Sequence, v.Generation) != name {
		p.busy(m.From, &first, ReasonMalformed, out)
		return
	}
	if p.onSubmit(m.From, batch, p.cfg.Pool.Contains(batch), out) && len(batch) > p.room {
		p.recent.queued(name)
	}
}

func (e *election) whyNotLeading() Reason {
	if e.redirect() == 0 {
		return ReasonNoLeader
	}
	return ReasonNotLeader
}

// refuseQueued empties the queue when the proposer stops leading. It answers Busy once to each node
// with a value in it, so that none waits in vain.
func (p *Proposer) refuseQueued(out *Outbox) {
	var told NodeSet
	var v Value
	p.queue.copyBorrowed()
	for rest := p.queue.buf[p.queue.tail:p.queue.head]; len(rest) > 0; {
		var ok bool
		if rest, ok = NextValue(rest, &v); !ok {
			panic(fmt.Sprintf("paxos: proposer %d queued a value that cannot be read", p.cfg.ID))
		}
		if !told.Has(v.Node) {
			told |= SetOf(v.Node)
			p.busy(v.Node, &v, p.whyNotLeading(), out)
		}
	}
	p.queue.clear()
	p.recent.clear()
}

// busy refuses values; first is the first of them.
func (p *Proposer) busy(to NodeID, first *Value, reason Reason, out *Outbox) {
	p.Counters.Busy++
	b := out.send(KindBusy, to)
	b.Reason, b.Leader, b.Ballot = reason, p.redirect(), p.known
	b.Client, b.Sequence = first.Client, first.Sequence
}
