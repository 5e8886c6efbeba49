package client

import "wirepaxos/paxos"

// A few large values fill every ring on the way. What does not fit there is lost, and what does is
// answered so late that it is sent again. So the client bounds what it has in flight. Other values
// wait in the ring of their session, and leave in order as answers make room.

const (
	// mostBytes is the most that is in flight, unless one value takes more: a quarter of what a
	// port's ring or socket holds.
	mostBytes = 1 << 20
	// mostFragments bounds the frames of large values where frames are short.
	mostFragments = 256
)

type window struct {
	inFlight int // the weight of unanswered values, each counted once however often it was sent
	waiting  int // values that were never sent
	turn     int // the session whose values are sent next
}

// weight returns how much of mostBytes a value takes.
func (c *Client) weight(p *pendingValue) int {
	if p.length <= c.oneFrame {
		return p.length
	}
	return paxos.SubmitFrames(c.cfg.MTU, p.length) * max(c.cfg.MTU, mostBytes/mostFragments)
}

// admit reports whether a value that was never sent may leave. It has to wait if there is no room,
// or if others wait.
func (c *Client) admit(e *session, p *pendingValue) bool {
	w, weight := &c.window, c.weight(p)
	if w.waiting > 0 && !p.waits || w.inFlight > 0 && w.inFlight+weight > mostBytes {
		c.deferSend(e, p)
		return false
	}
	c.endWaiting(e, p)
	w.take(p, weight)
	return true
}

// admitAtOnce is the usual case of admit, short enough to be inlined.
func (c *Client) admitAtOnce(p *pendingValue) bool {
	if p.length > c.oneFrame || c.window.waiting > 0 || c.window.inFlight+p.length > mostBytes {
		return false
	}
	c.window.take(p, p.length)
	return true
}

func (w *window) take(p *pendingValue, weight int) {
	w.inFlight += weight
	p.flies, p.weight = true, int32(weight)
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

// putBack lets a new value wait for which the outbox had no room.
func (c *Client) putBack(e *session, p *pendingValue) {
	c.leaveFlight(e, p)
	c.deferSend(e, p)
}

// leaveFlight frees the room that a value has or waits for.
func (c *Client) leaveFlight(e *session, p *pendingValue) {
	c.endWaiting(e, p)
	c.window.inFlight -= int(p.weight)
	p.flies, p.weight = false, 0
}

// sendWaiting sends waiting values while there is room in flight: the oldest of each session in
// turn.
func (c *Client) sendWaiting() {
	w := &c.window
	for w.waiting > 0 && !c.full {
		if e := &c.sessions[w.turn]; e.waiting > 0 {
			for !e.at(e.firstWaiting).waits {
				e.firstWaiting++
			}
			p := e.at(e.firstWaiting)
			if c.send(e, p); p.waits {
				return // it is first once there is room
			}
		}
		if w.turn++; w.turn == len(c.sessions) {
			w.turn = 0
		}
	}
}

// sendLarge sends a value in fragments. If the outbox has no room, a new value waits, and one that
// was sent before is left to the retry.
func (c *Client) sendLarge(e *session, p *pendingValue) {
	batch := c.out.Bytes(paxos.ValueOverhead + p.length)
	if batch == nil {
		if p.sends == 0 {
			c.putBack(e, p)
		}
		return
	}
	v := paxos.Value{
		Client: e.id, Sequence: p.sequence, Oldest: e.oldest, Generation: e.generation,
		Node: c.cfg.Node, Data: c.cell(e, p.sequence)[:p.length],
	}
	paxos.PutValue(batch, 0, &v)
	before := len(c.out.Now)
	c.out.SendParts(c.Proposer(), c.cfg.MTU, &v, batch, p.sends)
	for i := range c.out.Now[before:] {
		c.out.Now[before+i].Leader = c.Learner()
	}
	p.sends++
}

// inBackoff reports whether it is too early to resend a large value, in a scan for what was sent up
// to until. Each resend doubles the time to the next, up to the bound. A refused value is resent at
// once.
func (c *Client) inBackoff(p *pendingValue, until paxos.Time) bool {
	if p.length <= c.oneFrame || until >= c.now-c.cfg.Retry/2 || p.sent <= c.refusedAt {
		return false
	}
	return p.sent > c.now-c.cfg.Retry<<min(p.sends-1, mostDoublings)
}
