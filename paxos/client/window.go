package client

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/wire"
)

// Two limits apply backpressure. Values that exceed them wait in the ring of their session, and
// leave in order.
//
//   - The budget of the link to the proposer protects the network.
//   - A limit on unanswered values protects the leader's queue, and the rings of links that have
//     no window. It follows the latency of values: it grows while they wait in no queue, and
//     shrinks if they wait long or the leader refuses them.

const (
	defaultLimit = 1 << 20 // a quarter of what a port's ring or the leader's queue holds
	minLimit     = 1 << 16
	maxLimit     = 1 << 26
	minValues    = 3 // the limit admits at least this many values
	// fragmentWeight makes 256 fragments the default limit where frames are short.
	fragmentWeight = defaultLimit / 256
	// maxQueueNs is how long values may wait in queues before the limit falls below the default
	// one.
	maxQueueNs = 100e6
)

type window struct {
	inFlight int // the weight of unanswered values, each counted once however often it was sent
	waiting  int // values that were never sent
	turn     int // the session whose values are sent next

	budget   int        // bytes that the link to the proposer still takes in this step
	limit    int        // of inFlight, unless one value takes more
	unloaded paxos.Time // minimum latency; 0: not measured
}

// readBudget reads the send budget of the link to the proposer in use. An unresponsive proposer
// gets no limit: the link drops the excess, and retries lead to another proposer.
func (c *Client) readBudget() {
	c.window.budget = link.Unlimited
	l := c.link(c.Proposer())
	if !l.Silent {
		c.window.budget = l.Budget()
	}
	c.whole = max(c.oneFrame, l.Batch-paxos.ValueOverhead-wire.TimeSize)
}

// mayResend reports whether the link takes a retry. Retries may queue a window's worth, so that new
// values cannot starve them.
func (c *Client) mayResend() bool { return c.window.budget+c.link(c.Proposer()).Window > 0 }

// adapt moves the limit by the latency of values that were sent once, as TCP Vegas does. A path may
// become longer, so it measures the unloaded latency again under light load and at the minimum
// limit.
func (w *window) adapt(latency paxos.Time, s *sample) {
	if w.waiting == 0 && w.inFlight < minLimit/4 {
		w.unloaded = latency
	} else {
		w.move(latency, s)
	}
}

func (w *window) move(latency paxos.Time, s *sample) {
	if w.unloaded == 0 || latency < w.unloaded {
		w.unloaded = latency
	}
	queued, minimum := latency-w.unloaded*5/4, max(minLimit, minValues*s.weight)
	switch {
	case queued > maxQueueNs && w.limit <= minimum:
		w.unloaded = 0
	case queued > maxQueueNs:
		w.limit = max(w.limit-s.total/2, minimum)
	case queued > 0 && w.limit > defaultLimit:
		w.limit = max(w.limit-s.total/4, defaultLimit)
	case w.limit < defaultLimit:
		w.limit = min(w.limit+s.total/2, defaultLimit)
	case queued <= 0 && w.waiting > 0 && w.inFlight+s.total > w.limit/2:
		w.limit = min(w.limit+s.total/4, maxLimit)
	}
}

// refused halves the limit, since the leader's queue is full.
func (w *window) refused() { w.limit = min(w.limit, max(w.inFlight/2, minLimit)) }

// weight returns how much of the limit a value takes.
func (c *Client) weight(p *pendingValue) int {
	if p.length <= c.whole {
		return p.length
	}
	return wire.SubmitFrames(c.cfg.MTU, p.length) * max(c.cfg.MTU, fragmentWeight)
}

// admit reports whether a value that was never sent may leave. It has to wait if it exceeds a
// limit, or if others wait.
func (c *Client) admit(e *session, p *pendingValue) bool {
	w, weight := &c.window, c.weight(p)
	overtakes := w.waiting > 0 && !p.waits
	overflows := w.inFlight > 0 && w.inFlight+weight > w.limit
	if overtakes || w.budget <= 0 || overflows {
		c.deferSend(e, p)
		return false
	}
	c.endWaiting(e, p)
	w.take(p, weight)
	return true
}

// admitAtOnce is the fast path of admit, short enough to be inlined.
func (c *Client) admitAtOnce(p *pendingValue) bool {
	w := &c.window
	if p.length > c.whole || w.waiting > 0 || w.budget <= 0 || w.inFlight+p.length > w.limit {
		return false
	}
	w.take(p, p.length)
	return true
}

func (w *window) take(p *pendingValue, weight int) {
	w.inFlight += weight
	p.admitted, p.weight = true, int32(weight)
}

func (c *Client) deferSend(e *session, p *pendingValue) {
	if p.waits {
		return
	}
	if e.waiting == 0 || p.sequence < e.firstWaiting {
		e.firstWaiting = p.sequence
	}
	p.waits = true
	e.waiting++
	c.window.waiting++
}

func (c *Client) endWaiting(e *session, p *pendingValue) {
	if p.waits {
		p.waits = false
		e.waiting--
		c.window.waiting--
	}
}

// putBack defers a new value that did not fit the outbox.
func (c *Client) putBack(e *session, p *pendingValue) {
	c.leaveFlight(e, p)
	c.deferSend(e, p)
}

// leaveFlight removes a value from the in-flight and waiting counts.
func (c *Client) leaveFlight(e *session, p *pendingValue) {
	c.endWaiting(e, p)
	c.window.inFlight -= int(p.weight)
	p.admitted, p.weight = false, 0
}

// sendWaiting sends waiting values while the limits allow: the oldest of each session in turn.
func (c *Client) sendWaiting() {
	w := &c.window
	for w.waiting > 0 && !c.full {
		if e := &c.sessions[w.turn]; e.waiting > 0 {
			for !e.at(e.firstWaiting).waits {
				e.firstWaiting++
			}
			p := e.at(e.firstWaiting)
			c.send(e, p)
			if p.waits {
				return // it goes first next time
			}
		}
		w.turn++
		if w.turn == len(c.sessions) {
			w.turn = 0
		}
	}
}

// sendLarge sends a value in fragments. If the outbox is full, a new value waits, and one that was
// sent before is left to the retry.
func (c *Client) sendLarge(e *session, p *pendingValue) {
	batch := c.largeBatch(p)
	if batch == nil {
		if p.sends == 0 {
			c.putBack(e, p)
		}
		return
	}
	v := paxos.Value{
		Client: e.id, Sequence: p.sequence, Oldest: e.oldest, Generation: e.generation,
		Node: c.cfg.Node, Data: c.value(p),
	}
	paxos.PutValue(batch, 0, &v)
	before := len(c.out.Now)
	mtu := c.cfg.MTU + c.whole - c.oneFrame
	c.out.SendParts(c.Proposer(), mtu, &v, batch, p.sends)
	for i := range c.out.Now[before:] {
		c.out.Now[before+i].Leader = c.Learner()
	}
	p.sends++
}
