package client

import (
	"slices"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// Among three replicas a follower is the first to know that a value is chosen: the Accept comes
// with the leader's vote, and its own is the second. So its answer takes three hops, and the
// leader's four. PROTOCOL.md, "Three hops".

// search is the client's search for a learner that answers sooner.
type search struct {
	asked     paxos.NodeSet  // candidates that have not answered their short registration
	watermark paxos.Instance // Client.watermark when the search began
	next      paxos.Time     // earliest time of the next search
	backoff   uint           // doublings of the time between two searches
	minimum   paxos.Time     // minimum latency since the client left the leader; 0: it never did
}

const (
	maxSearchBackoff = 13    // 82 s by default
	rttNoiseNs       = 250e3 // round trips on one LAN differ by this much
)

// seekLearner runs after each latency sample. If the learner in use is the leader, it probes the
// followers. If the learner in use is a slow follower, it probes the leader.
func (c *Client) seekLearner() {
	s, leader := &c.search, c.route.announced
	s.minimum = min(s.minimum, c.timeouts.latency.Smoothed())
	if c.now < s.next || !c.cfg.Replicas.Has(leader) {
		return
	}
	switch {
	case c.Learner() == leader:
		s.asked = c.cfg.Replicas &^ paxos.SetOf(leader)
	case c.followerIsSlow():
		s.asked = paxos.SetOf(leader)
	default:
		return
	}
	if c.now-s.next > max(c.cfg.Retry<<s.backoff, c.cfg.Lease/4) { // the last choice has lasted
		s.backoff = 0
	}
	s.watermark, s.next = c.watermark, c.now+max(c.cfg.Retry<<s.backoff, c.retryAfter())
	s.backoff = min(s.backoff+1, maxSearchBackoff)
	for rest := s.asked; rest != 0; rest &= rest - 1 {
		c.registerBriefly(rest.Least())
	}
}

// followerIsSlow reports whether a learner on another host answers much later than before.
func (c *Client) followerIsSlow() bool {
	return c.timeouts.latency.Smoothed() > 2*c.search.minimum+c.cfg.Retry &&
		c.link(c.Learner()).RTT > 0
}

// registerBriefly registers with a lease just long enough for the values in flight. It also cuts a
// longer lease short. A Delete would bar this incarnation from registering there again.
func (c *Client) registerBriefly(learner paxos.NodeID) *paxos.Message {
	m := c.out.Send(wire.KindHi, learner)
	m.Flags, m.LeaseMs = wire.FlagClient|wire.FlagLast, uint32(c.retryAfter()/1e6)+1
	return m
}

// onCandidate switches to a probed learner that is up to date and near enough. The old and the new
// learner both reply for a moment, so no reply is missed.
func (c *Client) onCandidate(m *paxos.Message) {
	s := &c.search
	if m.Question != 0 {
		c.registerBriefly(m.From).Question = m.Question
		return
	}
	s.asked &^= paxos.SetOf(m.From)
	place := slices.Index(c.lease.nodes, m.From)
	if place < 0 || m.Leader != c.route.announced || m.Low < s.watermark {
		return
	}
	if m.From != m.Leader {
		if !c.isNear(m.From) {
			return
		}
		s.minimum = c.timeouts.latency.Smoothed()
	}
	c.registerBriefly(c.Learner())
	c.useLearner(place)
}

// isNear reports whether a follower is no farther away than the leader, and cannot answer later.
// The leader's path to it is unknown, but no longer than the path through this client.
func (c *Client) isNear(follower paxos.NodeID) bool {
	l, f := c.link(c.route.announced), c.link(follower)
	if l.RTT == 0 || f.RTT == 0 {
		return f == c.link(c.cfg.Node) // it has no link either: it is on this host
	}
	toLeader, toFollower := l.RTT-l.QueueDelay, min(f.RTT-f.QueueDelay, f.Recent)
	return toFollower <= min(toLeader, c.timeouts.latency.Smoothed()-toLeader)+toLeader/8+rttNoiseNs
}
