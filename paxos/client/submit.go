package client

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// Begin begins a step. Values that are submitted until End leave with it.
func (c *Client) Begin(now paxos.Time, out *paxos.Outbox) {
	c.now = now
	c.out = out
	c.full = false
	c.readBudget()
}

// End ends a step: it sends the open batch.
func (c *Client) End() { c.sendBatch() }

// Submit copies a value of session s, to be sent in this step or once the session is open. It
// reports false, and does nothing, if the session has Outstanding unanswered values, runs too far
// ahead of the oldest, or is lost. Call it between Begin or Step and End, or from Done.
func (c *Client) Submit(s int, value []byte) bool {
	e := &c.sessions[s]
	if e.unanswered >= c.cfg.Outstanding || e.next-e.oldest >= uint64(len(e.ring)) ||
		len(value) > c.cfg.MaxValue {
		return false
	}
	if e.own.lost != 0 || e.next > wire.MaxSequence {
		return false
	}
	p := e.at(e.next)
	*p = pendingValue{sequence: e.next, submitted: c.now, length: len(value)}
	p.cell = e.cells[e.unanswered]
	e.next++
	e.unanswered++
	c.unanswered++
	if c.unanswered == 1 {
		c.retries.noReplySince = c.now
	}
	c.Counters.Submitted++
	if c.cfg.Pool.Takes(len(value)) && c.cfg.Pool.HasSpare() && e.generation != 0 {
		c.submitLong(e, p, value)
		return true
	}
	copy(c.cell(p), value)
	if e.generation != 0 {
		c.send(e, p)
	}
	return true
}

// Open returns how many values of session s are unanswered.
func (c *Client) Open(s int) int { return c.sessions[s].unanswered }

// Waits reports whether backpressure holds a value of session s back. Later values wait behind it.
func (c *Client) Waits(s int, sequence uint64) bool {
	p := c.sessions[s].at(sequence)
	return p.sequence == sequence && p.waits
}

// SubmittedAt returns when a value of session s was submitted, and whether it is unanswered.
func (c *Client) SubmittedAt(s int, sequence uint64) (at paxos.Time, unanswered bool) {
	e := &c.sessions[s]
	if sequence < e.oldest || sequence >= e.next || e.at(sequence).sequence != sequence {
		return 0, false
	}
	return e.at(sequence).submitted, true
}

// at returns the entry of a sequence in the ring.
func (e *session) at(sequence uint64) *pendingValue { return &e.ring[e.slotOf(sequence)] }

func (e *session) slotOf(sequence uint64) int {
	return int((sequence + e.shift) & uint64(len(e.ring)-1))
}

// send sends a value, unless it has to wait: in the open batch, or in fragments if it is large.
func (c *Client) send(e *session, p *pendingValue) {
	if !p.admitted && !c.admitAtOnce(p) && !c.admit(e, p) {
		return
	}
	p.sent = c.now
	c.window.budget -= p.length
	if p.length > c.oneFrame {
		if p.sends > 0 || p.length > c.whole { // the leader drops repeated retries only in parts
			c.sendLarge(e, p)
			return
		}
		p.long = true
	}
	p.sends++
	c.flights.add(c.now, e.index, p.sequence)
	v := &c.scratch
	v.Client = e.id
	v.Sequence = p.sequence
	v.Oldest = e.oldest
	v.Generation = e.generation
	v.Node = c.cfg.Node
	v.Data = c.cell(p)[:p.length]
	if c.cfg.Pool.Takes(p.length) {
		v.Data = c.value(p)
	}
	c.appendValue(v)
}

// openBatch is the Submit that takes the values of this step.
type openBatch struct {
	bytes []byte      // in the outbox or the pool
	size  int         // in use
	last  paxos.Value // without its data
}

// appendValue writes a value into the open batch. The next sequence of the same session has a short
// form.
func (c *Client) appendValue(v *paxos.Value) {
	b := &c.batch
	last := &c.batch.last
	need := paxos.ValueOverhead + len(v.Data)
	if b.size > 0 && v.Follows(last) && len(b.bytes)-b.size >= need {
		b.size = wire.PutNext(b.bytes, b.size, v.Data)
		last.Sequence++
		return
	}
	if len(b.bytes)-b.size < need {
		c.sendBatch()
		size := c.whole + paxos.ValueOverhead // leaves space in an Accept for a timestamp
		if c.cfg.OneValue {
			size = need
		}
		b.bytes = c.newBatch(size, len(v.Data))
		if b.bytes == nil {
			c.unsend(v)
			return
		}
	}
	b.size = wire.PutValue(b.bytes, b.size, v)
	// field by field: a literal would be copied
	last.Client = v.Client
	last.Sequence = v.Sequence
	last.Oldest = v.Oldest
	last.Generation = v.Generation
	last.Kind = v.Kind
}

// unsend marks a value as not sent, since the outbox is full: one of the next steps sends it.
func (c *Client) unsend(v *paxos.Value) {
	c.full = true
	e := &c.sessions[c.byID[v.Client]]
	switch v.Kind {
	case paxos.ValueOpen:
		e.own.openSent = longAgo
	case paxos.ValueData:
		p := e.at(v.Sequence)
		p.sent = 0
		p.sends--
		if p.sends == 0 {
			c.putBack(e, p)
		}
	}
}

func (c *Client) sendBatch() {
	b := &c.batch
	if b.size > 0 {
		m := c.out.Send(wire.KindSubmit, c.Proposer())
		m.Data, m.Leader = b.bytes[:b.size:b.size], c.Learner()
	}
	b.bytes, b.size = nil, 0
}
