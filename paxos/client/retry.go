package client

import (
	"fmt"
	"slices"

	"wirepaxos/paxos"
)

// onBusy handles a refusal by the proposer in use: it switches to the leader named in it, or waits
// a little.
func (c *Client) onBusy(m *paxos.Message) {
	c.Counters.Refused++
	if m.From != c.Proposer() {
		return
	}
	c.lastReason, c.lastLeader, c.refusedAt = m.Reason, m.Leader, c.now
	c.stopped = m.Reason == paxos.ReasonStopped
	if c.stopped {
		c.stoppedAt = c.now
	}
	switch m.Reason {
	case paxos.ReasonNotLeader:
		// Two proposers may name each other for a while, so the second redirect in a row is
		// followed after a pause.
		if c.switchProposer(m.Leader) {
			c.resendAt = min(c.resendAt, max(c.now, c.redirected+c.cfg.Retry/8))
			c.redirected = c.now
		}
	case paxos.ReasonNoLeader:
		c.resendAt = min(c.resendAt, c.now+c.cfg.Retry/8)
	case paxos.ReasonWindowFull:
		// By then the values that the queue took are answered.
		c.resendAt = min(c.resendAt, c.now+c.retryAfter()/2)
		c.window.refused()
	}
}

// onLeader switches to the leader that the learner in use names, and resends everything unanswered:
// the previous leader may be dead. It does so only when the name changes: a learner may go on
// naming the previous leader, and proposers know better.
func (c *Client) onLeader(m *paxos.Message) {
	if m.Leader == 0 || m.Leader == c.announced && !c.guessed || m.From != c.Learner() {
		return
	}
	elected := false
	if m.Leader != c.announced { // back-off and refusal applied to the previous leader
		elected = c.lastReason == paxos.ReasonNoLeader || c.trying
		c.timeouts.backoff, c.lastReason, c.trying = 0, paxos.ReasonNone, false
		c.search.next, c.search.backoff = c.now, 0
	}
	c.announced, c.guessed = m.Leader, false
	if c.switchProposer(m.Leader) || elected {
		c.redirected, c.refusedAt, c.resendAt = c.now, c.now, c.now
	}
}

// noteAnswer forgets an earlier refusal.
func (c *Client) noteAnswer(p *pendingValue, status paxos.Status) {
	if status != paxos.StatusDelivered {
		return
	}
	c.notRefused()
	if p.sent > c.stoppedAt {
		c.stopped = false
	}
}

// notRefused notes that a value or a session-open request was accepted. While there was no leader,
// only one value was sent, as a probe. All others are sent now.
func (c *Client) notRefused() {
	if c.lastReason == paxos.ReasonNoLeader || c.trying {
		c.resendAt = c.now
	}
	c.lastReason, c.trying = paxos.ReasonNone, false
}

// switchProposer turns to a proposer, and gives it time to answer. It reports false if that one is
// unknown or in use.
func (c *Client) switchProposer(to paxos.NodeID) bool {
	i := slices.Index(c.cfg.Proposers, to)
	if i < 0 || i == c.proposer {
		return false
	}
	c.sendBatch() // to the previous proposer
	c.proposer, c.trying, c.window.unloaded = i, false, 0
	c.Counters.Redirects++
	c.readBudget()
	c.readLinks()
	c.nextSwitch = c.now + 2*c.baseRetry()
	return true
}

// tick sends what is due: retries, and the registration with a learner.
func (c *Client) tick() {
	c.wakeFollowers()
	c.watchLearner()
	c.register()
	if c.watermark >= c.renewAt {
		c.renew()
	}
	c.sendWaiting()
	c.sendLost()
	maxCount, again := scanFrames, c.cfg.Retry/16
	if c.lastReason == paxos.ReasonNoLeader || c.trying {
		maxCount, again = 1, c.cfg.Retry/4 // send a single value, to probe for a leader
	}
	if c.now >= c.resendAt {
		c.resendAt = never
		_, more := c.scan(c.refusedAt, maxCount)
		if more {
			c.resendAt = c.now + again
		}
	} else if c.now >= c.nextScan {
		c.nextScan = c.now + c.cfg.Retry/4
		c.readLinks()
		until := c.overdue()
		late, more := c.scan(until, maxCount)
		if more { // the back-off must not put off the rest
			c.refusedAt, c.resendAt = max(c.refusedAt, until), min(c.resendAt, c.now+again)
		}
		if late {
			c.expire()
		}
	}
}

// onOK handles the learner's answer to a registration.
func (c *Client) onOK(m *paxos.Message) {
	if m.Flags&paxos.FlagClient == 0 {
		return
	}
	if m.From != c.Learner() {
		if c.search.asked.Has(m.From) {
			c.onCandidate(m)
		}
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
	if c.unanswering > 0 { // this learner answers only what is delivered from now on
		c.unanswering, c.refusedAt, c.resendAt = 0, c.now, c.now
	}
}

// watchLearner registers again with the learner in use if nothing was answered for a retry time. A
// live learner answers that at once. If it does not within twice its timeout, another takes its
// place.
func (c *Client) watchLearner() {
	if c.unanswered+c.opensPending == 0 || c.now-c.noReplySince < c.cfg.Retry {
		return
	}
	silent, timeout := c.now-c.learnerSilent, c.learnerTimeout()
	switch {
	case c.registered && silent >= timeout:
		c.registered, c.nextHi, c.learnerSilent = false, c.now, c.now
	case !c.registered && silent >= 2*timeout && len(c.cfg.Learners) > 1:
		c.switchLearner()
	}
}

func (c *Client) switchLearner() {
	c.useLearner((c.learner + 1) % len(c.cfg.Learners))
	c.guessed = true
	c.unanswering++
}

// useLearner registers with the learner at an index of Config.Learners.
func (c *Client) useLearner(place int) {
	c.learner, c.learnerSilent, c.search.asked = place, c.now, 0
	c.registered, c.nextHi, c.renewal = false, c.now, c.now
	c.Counters.Switches++
}

// UseFirstLearner returns to the first of Config.Learners. Call it when that learner is known to
// deliver again.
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
		if c.registered { // count as unregistered until the learner confirms the renewal
			c.registered, c.learnerSilent = false, c.now
		}
		c.renewal = c.now + c.cfg.Lease/4
	}
	c.nextHi = c.renewal
	if !c.registered {
		c.nextHi = min(c.renewal, c.now+c.learnerTimeout()/4)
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

// scanFrames is how many frames a scan sends at most, unless it only probes for a leader.
const scanFrames = 512

// scan resends the unanswered values and session-open requests last sent at or before until. It
// stops after about maxCount frames, or when the outbox or link is full. It reports whether an
// answer is late, and whether there is more to send.
func (c *Client) scan(until paxos.Time, maxCount int) (late, more bool) {
	n := 0
	for s := range c.sessions {
		e := &c.sessions[s]
		if h := &e.own; h.openPending && h.openSent <= until && n < maxCount {
			late = late || h.openSends > 0
			n++
			c.sendOpen(e)
		}
		if e.unanswered == 0 || e.generation == 0 {
			continue
		}
		for q := e.oldest; q < e.next && n < maxCount; q++ {
			p := e.at(q)
			if p.sequence == 0 || p.sent > until || p.waits {
				continue
			}
			if !c.mayResend() {
				return true, true
			}
			late = true
			c.Counters.Retries++
			n += paxos.SubmitFrames(c.cfg.MTU, p.length)
			c.send(e, p)
			if c.full {
				n = maxCount
			}
		}
	}
	return late, n >= maxCount
}

// tryOthers changes the proposer or the learner, in turn. Each gets time to answer.
func (c *Client) tryOthers() {
	c.nextSwitch = c.now + 2*c.baseRetry()
	c.turns++
	c.guessed = true // so follow what the learner says next
	if others := len(c.cfg.Proposers) - 1; others > 0 &&
		(c.turns%2 == 1 || len(c.cfg.Learners) == 1) {
		c.trying = c.switchProposer(c.cfg.Proposers[(c.proposer+1)%len(c.cfg.Proposers)])
	} else if len(c.cfg.Learners) > 1 {
		c.switchLearner()
	} else {
		return
	}
	c.refusedAt, c.resendAt = c.now, c.now
}

// Stopped reports whether the last proposer that answered said that the cluster has stopped.
func (c *Client) Stopped() bool { return c.stopped }

// Trouble returns a health warning if pending values get no answer, or else "".
func (c *Client) Trouble(now paxos.Time) string {
	timeout := max(10*c.cfg.Retry, 2*c.timeouts.path, min(2*c.timeouts.latency, c.retryAfter()))
	switch {
	case c.AllLost():
		return c.Lost().Error()
	case c.sessions[0].own.tableFull:
		return c.sessionError(0, paxos.StatusNoRoom).Error()
	case c.unanswered+c.opensPending == 0 || now-c.noReplySince < timeout:
		return ""
	case c.lastReason == paxos.ReasonStopped:
		return "the proposer refuses: cluster stopped: " + c.whyStopped()
	case c.lastReason == paxos.ReasonNotLeader && c.lastLeader != 0 &&
		!slices.Contains(c.cfg.Proposers, c.lastLeader):
		return fmt.Sprintf("node %d leads, and this client does not know it: restart the client "+
			"with a list or cluster file that has all replicas", c.lastLeader)
	case c.lastReason != paxos.ReasonNone:
		return "the proposer refuses: " + c.lastReason.String()
	case !c.registered && now-c.learnerSilent >= c.learnerTimeout():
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

// SetMembers replaces Config.Proposers, Learners and Replicas. Call it between two steps. The
// client keeps the proposer and the learner in use if they are still there.
func (c *Client) SetMembers(proposers, learners []paxos.NodeID, replicas paxos.NodeSet) {
	proposer, learner := slices.Index(proposers, c.Proposer()), slices.Index(learners, c.Learner())
	c.cfg.Proposers, c.cfg.Learners, c.cfg.Replicas = proposers, learners, replicas
	c.proposer, c.learner = max(0, proposer), max(0, learner)
	c.guessed = true // the learner may have named a leader that was unknown
	if learner < 0 {
		c.useLearner(0)
		c.unanswering++
	}
}
