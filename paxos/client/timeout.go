package client

import (
	"cmp"
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/link"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/rtt"
)

// timeouts says how long the client waits for answers. Config.Retry is the lower bound. The links'
// timeouts give an estimate before the first answer. The measured latency of values also covers
// queues, disks, and the leader's own links.
type timeouts struct {
	path    paxos.Time    // timeout of the links on a value's path
	repair  paxos.Time    // the same if one of them retransmits lost frames; else 0
	latency rtt.Estimator // of values that were sent once
	backoff uint          // doublings since the last sample (RFC 6298, section 5)
	expired paxos.Time    // when a retry was due last

	answeredAt paxos.Time // time of the last answer to a value that was not retransmitted
	overtaken  paxos.Time // what was sent up to then should have been answered
}

const (
	maxDoublings = 5 // of the retry time, unless the links need longer
	maxBackoff   = 8
	maxPathNs    = 1500e6
)

// plausible caps a link's timeout by the latency of values. A stall inflates the timeout for a long
// time, since a quiet link is seldom measured.
func (t *timeouts) plausible(d paxos.Time, backoff uint) paxos.Time {
	return min(d, cmp.Or(8*t.latency.Smoothed()<<backoff, d), maxPathNs)
}

// readLinks updates the timeouts from the links to the proposer and the learner.
func (c *Client) readLinks() {
	t, proposer := &c.timeouts, c.link(c.Proposer())
	if proposer.RTT == 0 { // it may be local
		proposer = c.quorumLink()
	}
	t.path, t.repair = 0, 0
	for _, l := range [...]*link.State{proposer, c.link(c.Learner())} {
		timeout := min(l.Timeout(), 8*l.FarPTO(), maxPathNs)
		t.path = max(t.path, timeout)
		if l.Repeats || l.PeerRepeats {
			t.repair = max(t.repair, t.plausible(timeout, 0))
		}
	}
}

func (c *Client) link(to paxos.NodeID) *link.State { return c.cfg.Links.Of(uint16(to)) }

// quorumLink returns the link to the replica that completes a majority.
func (c *Client) quorumLink() *link.State {
	answering := make([]*link.State, 0, paxos.MaxNodes)
	for _, id := range c.route.nodes {
		l := c.link(id)
		if !l.Silent {
			answering = append(answering, l)
		}
	}
	if len(answering) <= len(c.route.nodes)/2 {
		return c.link(c.Proposer())
	}
	slices.SortFunc(answering, func(a, b *link.State) int { return int(a.PTO - b.PTO) })
	return answering[len(c.route.nodes)/2]
}

// sample records the latency of a value that was sent once.
func (t *timeouts) sample(latency paxos.Time) {
	t.latency.Add(latency)
	t.backoff = 0
}

// baseRetry returns the retry time of the links in use.
func (c *Client) baseRetry() paxos.Time {
	return max(c.cfg.Retry, c.timeouts.plausible(c.timeouts.path, 0))
}

// retryAfter returns the time after which a value is resent. Resending a value that is on its way
// only adds load. A stall raises the latency; the upper bound keeps that short.
func (c *Client) retryAfter() paxos.Time {
	t := &c.timeouts
	limit := max(c.cfg.Retry<<maxDoublings, 2*t.path)
	return min(max(c.baseRetry(), 2*t.latency.Smoothed())<<t.backoff, limit)
}

// overdue returns the send time up to which values must be retried now. While answers arrive, a
// value counts as queued, not lost, until a later value is answered (RFC 6298, section 5.3).
func (c *Client) overdue() paxos.Time {
	until := c.now - c.retryAfter()
	if c.timeouts.answeredAt > until {
		return min(until, c.timeouts.overtaken-1)
	}
	return until
}

// isSlow reports whether the answer to a value is probably just late: the links to the proposer and
// the learner have lost nothing, and no later value was answered. A value can still be dropped
// behind a link, so that holds only for its first attempt, and for a leader timeout beyond the
// retry time.
func (c *Client) isSlow(p *pendingValue) bool {
	t := &c.timeouts
	if p.sends != 1 || p.sent < t.overtaken || p.sent <= c.retries.refusedAt ||
		c.now-max(p.sent, t.answeredAt) >= c.cfg.LeaderTimeout+c.retryAfter() {
		return false
	}
	for _, id := range [...]paxos.NodeID{c.Proposer(), c.Learner()} {
		if id != c.cfg.Node && !c.link(id).Intact(c.now, p.sent) {
			return false
		}
	}
	return true
}

// askLinks has the links make sure that they have lost nothing, in place of a retry.
func (c *Client) askLinks() {
	outbox.AskLink(c.out, c.Proposer())
	outbox.AskLink(c.out, c.Learner())
}

// expire backs off after a retry. If an earlier retry brought no answer either, it tries other
// nodes.
func (c *Client) expire() {
	t := &c.timeouts
	if t.expired > c.retries.noReplySince && c.now-c.retries.noReplySince >= 3*c.baseRetry() &&
		c.now >= c.retries.nextSwitch {
		c.tryOthers()
	}
	t.expired, t.backoff = c.now, min(t.backoff+1, maxBackoff)
}

// learnerTimeout returns how long the learner in use may take to answer a registration. Without a
// measured round trip, it doubles each time that all learners were tried in vain.
func (c *Client) learnerTimeout() paxos.Time {
	l := c.link(c.Learner())
	if l.RTT > 0 {
		return max(c.cfg.Retry, c.timeouts.plausible(l.FarPTO(), c.timeouts.backoff))
	}
	return c.cfg.Retry << min(c.lease.unanswering/len(c.lease.nodes), maxDoublings)
}
