package client

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// An idle leader pauses its heartbeats, so followers would notice its death late. A client that
// waits tells them by an empty Submit. PROTOCOL.md, "An idle cluster".

// wakeDue returns when to wake the followers. A recent reply postpones this, since it shows that
// the leader is active.
func (c *Client) wakeDue() paxos.Time {
	if c.cfg.LeaderTimeout == 0 || c.unanswered+c.opensPending == 0 {
		return never
	}
	return max(c.retries.noReplySince+c.cfg.Retry, c.retries.nextWake)
}

func (c *Client) wakeFollowers() {
	if c.now < c.wakeDue() {
		return
	}
	waited := c.now - c.retries.noReplySince
	c.retries.nextWake = c.now + max(c.baseRetry(), min(waited, c.retryAfter()))
	for _, id := range c.route.nodes {
		if id != c.Proposer() {
			c.out.Send(wire.KindSubmit, id).Leader = c.Learner()
		}
	}
}
