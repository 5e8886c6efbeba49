package client

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// Step begins a step, handles a burst of messages, and sends what is due.
func (c *Client) Step(now paxos.Time, in []paxos.Message, out *paxos.Outbox) {
	c.Begin(now, out)
	for i := range in {
		m := &in[i]
		switch m.Kind {
		case wire.KindReply:
			c.onReply(m)
		case wire.KindSession:
			c.onSession(m)
		case wire.KindBusy:
			c.onBusy(m)
		case wire.KindOK:
			c.onOK(m)
		}
	}
	c.tick()
}

// Deadline returns when the next Step is due if nothing arrives.
func (c *Client) Deadline() paxos.Time {
	due := min(c.lease.nextHi, c.retries.resendAt, c.flights.due)
	if c.unanswered+c.opensPending == 0 { // a scan would find nothing
		return due
	}
	return min(due, c.retries.nextScan, c.wakeDue())
}

// onReply handles the outcomes that a learner reports. Outcomes for another session generation are
// not about this client's values.
func (c *Client) onReply(m *paxos.Message) {
	c.lease.heard, c.retries.nextWake = c.now, c.now+2*c.cfg.LeaderTimeout
	if m.Instance >= c.watermark { // else the learner lags, and only a new answer is progress
		c.retries.noReplySince = c.now
	}
	c.sample.weight, c.sample.total = -1, 0
	c.onLeader(m)
	c.watermark = max(c.watermark, m.Instance)
	for r, rest, ok := wire.NextReplyRange(m.Data); ok; r, rest, ok = wire.NextReplyRange(rest) {
		s, mine := c.byID[r.Client]
		if !mine {
			continue
		}
		e := &c.sessions[s]
		if r.Generation != e.generation {
			c.Counters.Late += uint64(r.Count)
			continue
		}
		if r.Status == paxos.StatusUnknown || r.Status == paxos.StatusFenced {
			c.loseSession(s, r.Status)
			continue
		}
		e.own.usedAt = max(e.own.usedAt, m.Instance)
		for sequence := r.First; sequence < r.First+uint64(r.Count); sequence++ {
			c.answer(s, sequence, r.Status)
		}
	}
	s := &c.sample
	if s.weight >= 0 && c.timeouts.latency.Admit(c.now, c.now-s.sent) {
		c.timeouts.sample(c.now - s.sent)
		c.window.adapt(c.now-s.sent, s)
		c.seekLearner()
	}
}

// sample is a latency sample from a Reply. It covers only values that were not retransmitted.
type sample struct {
	sent   paxos.Time // of the last one
	weight int        // of the last one; -1: there is none
	total  int        // weight of all
}

// answer finishes a value if it is unanswered.
func (c *Client) answer(s int, sequence uint64, status paxos.Status) {
	e := &c.sessions[s]
	p := e.at(sequence)
	if sequence < e.oldest || p.sequence != sequence {
		c.Counters.Late++
		return
	}
	c.retries.noReplySince = c.now
	if status == paxos.StatusDelivered {
		c.notRefused()
		c.route.delivered(p.sent)
	}
	if p.sends == 1 {
		c.timeouts.answeredAt, c.timeouts.overtaken = c.now, max(c.timeouts.overtaken, p.sent)
		c.sample = sample{p.sent, int(p.weight), c.sample.total + int(p.weight)}
	}
	if p.length <= c.oneFrame || p.long {
		c.flights.answered(p)
	}
	c.finish(s, p, status)
}

// finish frees the entry of a value and reports its outcome.
func (c *Client) finish(s int, p *pendingValue, status paxos.Status) {
	e := &c.sessions[s]
	c.leaveFlight(e, p)
	o := &c.outcome // field by field: a literal would be copied
	o.Session = s
	o.Sequence = p.sequence
	o.Status = status
	o.Submitted = p.submitted
	o.Sends = p.sends
	p.sequence = 0
	if p.ref != 0 {
		c.cfg.Pool.Release(p.ref)
	}
	e.unanswered--
	e.cells[e.unanswered] = p.cell
	c.unanswered--
	for e.oldest < e.next && e.at(e.oldest).sequence == 0 {
		e.oldest++
	}
	if status == paxos.StatusDelivered {
		c.Counters.Delivered++
	} else {
		c.Counters.Failed++
	}
	if c.cfg.Done != nil {
		c.cfg.Done(c.now, o)
	}
}
