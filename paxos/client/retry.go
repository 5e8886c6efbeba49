package client

import "wirepaxos/paxos"

// onBusy handles a refusal by the proposer in use: it turns to the leader that this names, or waits
// a little.
func (c *Client) onBusy(m *paxos.Message) {
	c.Counters.Refused++
	if m.From != c.Proposer() {
		return
	}
	c.lastReason, c.refusedAt = m.Reason, c.now
	if c.stopped = m.Reason == paxos.ReasonStopped; c.stopped {
		c.stoppedAt = c.now
	}
	switch m.Reason {
	case paxos.ReasonNotLeader:
		// Two proposers may name each other for a while, so the second redirect in a row is
		// followed after a pause.
		if c.switchProposer(m.Leader) {
			c.resendAt = min(c.resendAt, max(c.now, c.redirected+c.cfg.Retry/8))
			c.redirected, c.nextSwitch = c.now, c.now+2*c.cfg.Retry
		}
	case paxos.ReasonNoLeader:
		c.resendAt = min(c.resendAt, c.now+c.cfg.Retry/8)
	case paxos.ReasonWindowFull:
		c.resendAt = min(c.resendAt, c.now+c.cfg.Retry/2)
	}
}

// onLeader turns to the leader that the learner in use names, and resends everything unanswered:
// the leader before may be dead. It does so only when the name changes: a learner may go on naming
// the leader before, and proposers know better.
func (c *Client) onLeader(m *paxos.Message) {
	if m.Leader == 0 || m.Leader == c.announced || m.From != c.Learner() {
		return
	}
	c.announced = m.Leader
	if c.switchProposer(m.Leader) {
		c.redirected, c.nextSwitch = c.now, c.now+2*c.cfg.Retry
		c.refusedAt, c.resendAt = c.now, c.now
	}
}

// noteAnswer updates the latency, and forgets an earlier refusal. A resent value does not count if
// a later one got through at once: the cluster is not slow, and each retry would put off the next.
func (c *Client) noteAnswer(p *pendingValue, status paxos.Status) {
	if p.sends == 1 || p.submitted >= c.overtaken {
		c.latency += (c.now - p.submitted - c.latency) / 8
	}
	if status != paxos.StatusDelivered {
		return
	}
	c.notRefused()
	if p.sent > c.stoppedAt {
		c.stopped = false
	}
}

// notRefused notes that a value or an open was accepted. If there was no leader before, everything
// else is sent now: until then a single value asked for one.
func (c *Client) notRefused() {
	if c.lastReason == paxos.ReasonNoLeader {
		c.resendAt = c.now
	}
	c.lastReason = paxos.ReasonNone
}

// retryAfter returns the time after which a value is resent: the retry time, or twice the latency
// if that is longer, since resending what is on its way only adds load. An outage raises the
// latency; the bound keeps that short.
func (c *Client) retryAfter() paxos.Time {
	return min(max(c.cfg.Retry, 2*c.latency), c.cfg.Retry<<mostDoublings)
}

// overdue returns the latest sending that has to be repeated now. While answers come, a value that
// no later one has overtaken is only queued (RFC 6298, section 5.3).
func (c *Client) overdue() paxos.Time {
	until := c.now - c.retryAfter()
	if c.answeredAt > until {
		return min(until, c.overtaken-1)
	}
	return until
}

// mostDoublings bounds the time between two sends to 32 retry times.
const mostDoublings = 5

func (c *Client) switchProposer(leader paxos.NodeID) bool {
	for i, id := range c.cfg.Proposers {
		if id == leader && i != c.proposer {
			c.sendBatch() // to the proposer before
			c.proposer = i
			c.Counters.Redirects++
			return true
		}
	}
	return false
}

// tick sends what is due: retries, and the registration with a learner.
func (c *Client) tick() {
	c.watchLearner()
	c.register()
	if c.watermark >= c.renewAt {
		c.renew()
	}
	c.sendWaiting()
	c.sendLost()
	most, again := scanFrames, c.cfg.Retry/16
	if c.lastReason == paxos.ReasonNoLeader {
		most, again = 1, c.cfg.Retry/4 // one value asks whether somebody leads by now
	}
	if c.now >= c.resendAt {
		c.resendAt = never
		if c.scan(c.refusedAt, most) {
			c.resendAt = c.now + again
		}
	} else if c.now >= c.nextScan {
		c.nextScan = c.now + c.cfg.Retry/4
		if c.scan(c.overdue(), most) {
			c.nextScan = c.now + again
		}
	}
}

// onOK handles the learner's answer to a registration.
func (c *Client) onOK(m *paxos.Message) {
	if m.Flags&paxos.FlagClient == 0 || m.From != c.Learner() {
		return
	}
	c.watermark, c.learnerSilent = max(c.watermark, m.Low), c.now
	c.onLeader(m)
	if m.Question != 0 {
		c.sendHi().Question = m.Question
		return
	}
	if c.registered {
		return
	}
	c.registered, c.nextHi = true, c.renewal
	if c.switched { // this learner answers only what is delivered from now on
		c.switched, c.refusedAt, c.resendAt = false, c.now, c.now
	}
}

// watchLearner registers again with the learner in use if nothing was answered for a retry time. A
// living learner answers that at once. If it does not within two retry times, another takes its
// place.
func (c *Client) watchLearner() {
	if c.unanswered+c.opensPending == 0 || c.now-c.noReplySince < c.cfg.Retry {
		return
	}
	switch silent := c.now - c.learnerSilent; {
	case c.registered && silent >= c.cfg.Retry:
		c.registered, c.nextHi, c.learnerSilent = false, c.now, c.now
	case !c.registered && silent >= 2*c.cfg.Retry && len(c.cfg.Learners) > 1:
		c.switchLearner()
	}
}

func (c *Client) switchLearner() {
	c.learner = (c.learner + 1) % len(c.cfg.Learners)
	c.registered, c.nextHi, c.renewal, c.announced = false, c.now, c.now, 0
	c.learnerSilent, c.switched = c.now, true
	c.Counters.Switches++
}

// UseFirstLearner returns to the first of Config.Learners. It is for a caller that knows that this
// one delivers again.
func (c *Client) UseFirstLearner() {
	if c.learner != 0 {
		c.learner = len(c.cfg.Learners) - 1
		c.switchLearner()
	}
}

// sendHi sends a registration to the learner in use.
func (c *Client) sendHi() *paxos.Message {
	m := c.out.Send(paxos.KindHi, c.cfg.Learners[c.learner])
	m.Flags, m.LeaseMs = paxos.FlagClient, uint32(c.cfg.Lease/1e6)
	return m
}

// register registers with the learner in use until it answers, and then renews the lease in time.
func (c *Client) register() {
	if c.now < c.nextHi {
		return
	}
	c.sendHi()
	if c.now >= c.renewal {
		c.registered = false // until it answers again
		c.renewal = c.now + c.cfg.Lease/4
	}
	c.nextHi = c.renewal
	if !c.registered {
		c.nextHi = min(c.renewal, c.now+c.cfg.Retry/4)
	}
}

// Leave closes the sessions, unless Keep is set, and unregisters from the learner.
func (c *Client) Leave(out *paxos.Outbox) {
	c.out = out
	if !c.cfg.Keep {
		c.closeSessions()
	}
	out.Send(paxos.KindDelete, c.cfg.Learners[c.learner]).Flags = paxos.FlagClient
}

// scanFrames is how many frames a scan sends at most, unless it only asks for a leader.
const scanFrames = 512

// scan resends the unanswered values and opens that were last sent at until or before, in about
// most frames. It reports whether there are more. A full outbox ends it too.
func (c *Client) scan(until paxos.Time, most int) (more bool) {
	n, worst := 0, 0
	for s := range c.sessions {
		e := &c.sessions[s]
		if h := &e.own; h.openPending && h.openSent <= until && n < most {
			worst = max(worst, h.openSends)
			n++
			c.sendOpen(e)
		}
		if e.unanswered == 0 || e.generation == 0 {
			continue
		}
		for q := e.oldest; q < e.next && n < most; q++ {
			p := e.at(q)
			if p.sequence == 0 || p.sent > until || p.waits || c.inBackoff(p, until) {
				continue
			}
			worst = max(worst, p.sends)
			c.Counters.Retries++
			n += paxos.SubmitFrames(c.cfg.MTU, p.length)
			if c.send(e, p); c.full {
				n = most
			}
		}
	}
	if worst >= 3 && c.now-c.noReplySince >= 3*c.cfg.Retry && c.now >= c.nextSwitch {
		c.tryOthers()
	}
	return n >= most
}

// tryOthers changes the proposer or the learner, in turn. Each gets time to answer.
func (c *Client) tryOthers() {
	c.nextSwitch = c.now + 2*c.cfg.Retry
	c.turns++
	c.announced = 0 // this is a guess, so follow what the learner says next
	if others := len(c.cfg.Proposers) - 1; others > 0 &&
		(c.turns%2 == 1 || len(c.cfg.Learners) == 1) {
		c.sendBatch()
		c.proposer = (c.proposer + 1) % len(c.cfg.Proposers)
		c.Counters.Redirects++
	} else if len(c.cfg.Learners) > 1 {
		c.switchLearner()
	} else {
		return
	}
	c.refusedAt, c.resendAt = c.now, c.now
}

// Stopped reports whether the last proposer that answered said that the cluster has stopped.
func (c *Client) Stopped() bool { return c.stopped }

// Trouble says why no value is answered; "" if values are, or none is pending.
func (c *Client) Trouble(now paxos.Time) string {
	switch {
	case c.AllLost():
		return c.Lost().Error()
	case c.sessions[0].own.noRoom:
		return c.sessionError(0, paxos.StatusNoRoom).Error()
	case c.unanswered+c.opensPending == 0 || now-c.noReplySince < 10*c.cfg.Retry:
		return ""
	case c.lastReason == paxos.ReasonStopped:
		return "the proposer refuses: cluster stopped: " + c.whyStopped()
	case c.lastReason != paxos.ReasonNone:
		return "the proposer refuses: " + c.lastReason.String()
	case !c.registered && now-c.learnerSilent >= c.cfg.Retry:
		return "the learner does not answer: is it running, and its link up?"
	}
	return "nobody answers: are the proposer and a quorum of acceptors running, and their links up?"
}

func (c *Client) whyStopped() string {
	if c.cfg.NeverRan != nil {
		if dir := c.cfg.NeverRan(); dir != "" {
			return "most acceptors have no identity, and so no vote: start them with --state-dir " +
				dir
		}
	}
	return "most acceptors have no vote: they restarted without their promises, or were started " +
		"without their identities; each of them says which, and what to do"
}

// Proposer returns the proposer in use.
func (c *Client) Proposer() paxos.NodeID { return c.cfg.Proposers[c.proposer] }

// Learner returns the learner in use.
func (c *Client) Learner() paxos.NodeID { return c.cfg.Learners[c.learner] }
