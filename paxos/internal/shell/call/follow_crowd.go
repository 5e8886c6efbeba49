package call

import "wirepaxos/paxos"

const (
	// turnNs is how much each further follower of a Caller may delay a reply.
	turnNs = 200_000
	// Timeouts double that, up to maxCrowdNs for all, until calmNs have passed without one.
	maxCrowdNs, calmNs = probeNs / 2, 5 * probeNs
	maxCrowdBackoff    = 8
)

// crowd is the backoff that the followers of a Caller share. Their replies wait in the same queues,
// so each repeated request or probe delays all of them further.
type crowd struct {
	backoff  int
	raisedAt paxos.Time
}

// delay returns what so many followers add to the timeout of each.
func (c *crowd) delay(now paxos.Time, followers int) paxos.Time {
	turns := paxos.Time(followers-1) * turnNs
	if now-c.raisedAt > calmNs {
		return turns
	}
	return max(turns, min(turns<<c.backoff, maxCrowdNs))
}

// noteTimeout reports whether a follower's timeout is the first of its round trip.
func (c *crowd) noteTimeout(now paxos.Time, followers int, retry paxos.Time) (isFirst bool) {
	since := now - c.raisedAt
	if since < retry+c.delay(now, followers) {
		return false
	}
	if since > calmNs {
		c.backoff = 0
	}
	c.backoff = min(c.backoff+1, maxCrowdBackoff)
	c.raisedAt = now
	return true
}
