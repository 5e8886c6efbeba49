package client

import (
	"fmt"
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// retries says when unanswered values are sent again, and when other nodes are tried.
type retries struct {
	nextScan     paxos.Time
	refusedAt    paxos.Time // what was sent up to then is refused or lost
	resendAt     paxos.Time // when to resend that
	noReplySince paxos.Time // the last useful reply, or the first unanswered value's submission
	nextSwitch   paxos.Time // no other proposer or learner is tried before
	nextWake     paxos.Time // followers are not woken before
	turns        int        // calls of tryOthers
}

// resendAll makes this step resend everything unanswered.
func (r *retries) resendAll(now paxos.Time) { r.refusedAt, r.resendAt = now, now }

// resendBy brings the next resend forward.
func (r *retries) resendBy(t paxos.Time) { r.resendAt = min(r.resendAt, t) }

// onBusy handles a refusal by the proposer in use: it switches to the leader named in it, or waits
// a little.
func (c *Client) onBusy(m *paxos.Message) {
	c.Counters.Refused++
	if m.From != c.Proposer() {
		return
	}
	c.route.refused(c.now, m)
	c.retries.refusedAt = c.now
	switch m.Reason {
	case wire.ReasonNotLeader:
		// Two proposers may name each other for a while, so the second redirect in a row is
		// followed after a pause.
		if c.switchProposer(m.Leader) {
			c.retries.resendBy(max(c.now, c.route.redirected+c.cfg.Retry/8))
			c.route.redirected = c.now
		}
	case wire.ReasonNoLeader:
		c.retries.resendBy(c.now + c.cfg.Retry/8)
		if c.hasWaitedForElection() {
			c.tryOthers()
		}
	case wire.ReasonWindowFull:
		// By then the values that the queue took are answered.
		c.retries.resendBy(c.now + c.retryAfter()/2)
		c.window.refused()
	}
}

// hasWaitedForElection reports whether the nodes in use have had the time of an election to answer.
// A proposer that still knows no leader may be cut off from one. Its refusals come too often for a
// retry to expire.
func (c *Client) hasWaitedForElection() bool {
	since := max(c.retries.noReplySince, c.retries.nextSwitch)
	return c.now-since >= 2*max(c.cfg.LeaderTimeout, c.baseRetry())
}

// onLeader switches to the leader that the learner in use names, and resends everything unanswered:
// the previous leader may be dead.
func (c *Client) onLeader(m *paxos.Message) {
	if m.Leader == 0 || m.From != c.Learner() {
		return
	}
	follow, changed := c.route.announce(m.Leader)
	elected := changed && c.route.accepted()
	if changed { // the back-off applied to the previous leader
		c.timeouts.backoff = 0
		c.search.next = c.now
		c.search.backoff = 0
	}
	switched := follow && c.switchProposer(m.Leader)
	if switched || elected {
		c.route.redirected = c.now
		c.retries.resendAll(c.now)
	}
}

// notRefused notes that a value or a session-open request was accepted. While there was no leader,
// only one value was sent, as a probe. All others are sent now.
func (c *Client) notRefused() {
	if c.route.accepted() {
		c.retries.resendAt = c.now
	}
}

// switchProposer turns to a proposer, and gives it time to answer. It reports false if that one is
// unknown or in use.
func (c *Client) switchProposer(to paxos.NodeID) bool {
	if !c.route.isOther(to) {
		return false
	}
	c.sendBatch() // to the previous proposer
	c.route.use(to)
	c.window.unloaded = 0
	c.Counters.Redirects++
	c.readBudget()
	c.readLinks()
	c.retries.nextSwitch = c.now + 2*c.baseRetry()
	return true
}

// tick sends what is due: retries, and the registration with a learner.
func (c *Client) tick() {
	c.wakeFollowers()
	c.watchLearner()
	if c.now >= c.lease.nextHi {
		c.sendHi()
		c.lease.sent(c.now, c.learnerTimeout())
	}
	if c.watermark >= c.renewAt {
		c.renew()
	}
	c.sendWaiting()
	c.sendLost()
	maxCount, again := scanFrames, c.cfg.Retry/16
	if c.route.probing() {
		maxCount, again = 1, c.cfg.Retry/4 // send a single value, to probe for a leader
	}
	if c.now >= c.retries.resendAt {
		c.retries.resendAt = never
		_, more := c.scan(c.retries.refusedAt, maxCount)
		if more {
			c.retries.resendAt = c.now + again
		}
	} else if c.now >= c.retries.nextScan {
		c.retries.nextScan = c.now + c.cfg.Retry/4
		c.readLinks()
		until := c.overdue()
		late, more := c.scan(until, maxCount)
		if more { // the back-off must not put off the rest
			c.retries.refusedAt = max(c.retries.refusedAt, until)
			c.retries.resendBy(c.now + again)
		}
		if late {
			c.expire()
		}
	}
}

// onOK handles the learner's answer to a registration.
func (c *Client) onOK(m *paxos.Message) {
	if m.Flags&wire.FlagClient == 0 {
		return
	}
	if m.From != c.Learner() {
		if c.search.asked.Has(m.From) {
			c.onCandidate(m)
		}
		return
	}
	c.watermark, c.lease.heard = max(c.watermark, m.Low), c.now
	c.onLeader(m)
	if m.Question != 0 {
		c.sendHi().Question = m.Question
	} else if c.lease.confirm() {
		c.retries.resendAll(c.now)
	}
}

// watchLearner replaces a dead learner, once nothing was answered for a retry time.
func (c *Client) watchLearner() {
	if c.unanswered+c.opensPending > 0 && c.now-c.retries.noReplySince >= c.cfg.Retry &&
		c.lease.isDead(c.now, c.learnerTimeout()) && len(c.lease.nodes) > 1 {
		c.giveUpLearner(c.lease.at + 1)
	}
}

// giveUpLearner replaces the learner in use, whose replies may have been lost.
func (c *Client) giveUpLearner(next int) {
	c.lease.left |= paxos.SetOf(c.Learner())
	c.useLearner(next % len(c.lease.nodes))
	c.route.guessed = true
	c.lease.unanswering++
}

// useLearner registers with the learner at an index of Config.Learners.
func (c *Client) useLearner(place int) {
	c.lease.use(c.now, place)
	c.search.asked = 0
	c.Counters.Switches++
}

// UseFirstLearner returns to the first of Config.Learners. Call it when that learner is known to
// deliver again. The others would reply to each value for the rest of their leases, so it cuts
// those short.
func (c *Client) UseFirstLearner() {
	if c.lease.at != 0 {
		c.giveUpLearner(0)
	}
	for rest := c.lease.left &^ paxos.SetOf(c.Learner()); rest != 0; rest &= rest - 1 {
		c.registerBriefly(rest.Least())
	}
	c.lease.left = 0
}

// sendHi sends a registration to the learner in use.
func (c *Client) sendHi() *paxos.Message {
	m := c.out.Send(wire.KindHi, c.Learner())
	m.Flags, m.LeaseMs = wire.FlagClient, uint32(c.cfg.Lease/1e6)
	return m
}

// Leave closes the sessions, unless Keep is set, and unregisters from the learner.
func (c *Client) Leave(out *paxos.Outbox) {
	c.out = out
	if !c.cfg.Keep {
		c.closeSessions()
	}
	out.Send(wire.KindDelete, c.Learner()).Flags = wire.FlagClient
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
			if c.isSlow(p) {
				c.askLinks()
				continue
			}
			if !c.mayResend() {
				return true, true
			}
			late = true
			c.Counters.Retries++
			n += wire.SubmitFrames(c.cfg.MTU, p.length)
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
	c.retries.nextSwitch = c.now + 2*c.baseRetry()
	c.retries.turns++
	c.route.guessed = true // so follow what the learner says next
	if len(c.route.nodes) > 1 && (c.retries.turns%2 == 1 || len(c.lease.nodes) == 1) {
		c.route.trying = c.switchProposer(c.route.next())
	} else if len(c.lease.nodes) > 1 {
		c.giveUpLearner(c.lease.at + 1)
	} else {
		return
	}
	c.retries.resendAll(c.now)
}

// Stopped reports whether the last proposer that answered said that the cluster has stopped.
func (c *Client) Stopped() bool { return c.route.stopped }

// Trouble returns a health warning if pending values get no answer, or else "".
func (c *Client) Trouble(now paxos.Time) string {
	timeout := max(10*c.cfg.Retry, 2*c.timeouts.path, min(2*c.timeouts.latency.Smoothed(),
		c.retryAfter()))
	switch {
	case c.AllLost():
		return c.Lost().Error()
	case c.sessions[0].own.tableFull:
		return c.sessionError(0, paxos.StatusNoRoom).Error()
	case c.unanswered+c.opensPending == 0 || now-c.retries.noReplySince < timeout:
		return ""
	case c.route.reason == wire.ReasonStopped:
		return "the proposer refuses: cluster stopped: " + c.whyStopped()
	case c.route.reason == wire.ReasonNotLeader && c.route.named != 0 &&
		!slices.Contains(c.route.nodes, c.route.named):
		return fmt.Sprintf("node %d leads, and this client does not know it: restart the client "+
			"with a list or cluster file that has all replicas", c.route.named)
	case c.route.reason == wire.ReasonNotLeader:
		return "no leader answers, so the cluster may have lost its quorum"
	case c.route.reason == wire.ReasonNoLeader:
		return "no leader is elected yet; retry"
	case c.route.reason != wire.ReasonNone:
		return "the proposer refuses: " + c.route.reason.String()
	case !c.lease.registered && now-c.lease.heard >= c.learnerTimeout():
		return "the learner does not answer: start it, or check its link. If it runs, " +
			"`wirepaxos admin status` on its machine says why"
	}
	return "nobody answers: check that the proposer and a quorum of acceptors run, and their links"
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
func (c *Client) Proposer() paxos.NodeID { return c.route.node() }

// Learner returns the learner in use.
func (c *Client) Learner() paxos.NodeID { return c.lease.node() }

// SetMembers replaces Config.Proposers, Learners and Replicas. Call it between two steps. The
// client keeps the proposer and the learner in use if they are still there.
func (c *Client) SetMembers(proposers, learners []paxos.NodeID, replicas paxos.NodeSet) {
	c.cfg.Replicas = replicas
	c.route.relist(proposers)
	if !c.lease.relist(learners) {
		c.giveUpLearner(0)
	}
}
