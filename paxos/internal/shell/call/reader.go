package call

import (
	"cmp"

	"wirepaxos/internal/splitmix"
	"wirepaxos/paxos"
)

// A caller times its queries at each replica, and chooses its reader by that. PROTOCOL.md, Q22.

const (
	// Queries are slow from slowQueryNs on, until they have stayed below quickQueryNs for spreadNs.
	// Spreading shortens them by up to the number of replicas, which must not end it.
	slowQueryNs  = 2e6
	quickQueryNs = slowQueryNs / 8
	spreadNs     = 10e9

	// A timing lasts for spreadNs, and for so many rounds. So a replica that stays busy delays less
	// than a hundredth of the queries, however rare they are.
	timingRounds = 256
)

// timing is how long queries take at a replica, without the round trip to it. A caller times one
// query in each round: the first that it has sent since it timed the last. So a single delay spoils
// one sample, however many queries are in flight.
type timing struct {
	last paxos.Time // the last sample
	took paxos.Time // the shorter of the last two

	validUntil paxos.Time
	validRound uint64
}

func (c *Caller) isTimed(i int) bool {
	t := &c.peers[i].timing
	return c.now < t.validUntil || c.rounds < t.validRound
}

// queryTime returns how long queries take at a peer, or 0 if that is not known. So a caller whose
// queries are slow tries that peer.
func (c *Caller) queryTime(i int) paxos.Time {
	if !c.isTimed(i) {
		return 0
	}
	return c.peers[i].timing.took
}

// timeQuery notes the first answer to a query, from the peer that it was last sent to. Repeated
// requests count too: a busy replica answers few queries within the timeout.
func (c *Caller) timeQuery(call *Call) {
	if call.askedAt < c.roundBegan {
		return
	}
	p := &c.peers[call.peer]
	sample := max(c.now-call.askedAt-p.rtt, 0)
	var took paxos.Time // a lone sample says nothing about quick queries
	if c.isTimed(call.peer) {
		took = min(sample, p.timing.last)
	} else if c.spreads() { // so that the trial of another replica delays one query
		took = sample
	}
	c.rounds++
	c.roundBegan = c.now
	p.timing = timing{last: sample, took: took, validUntil: c.now + spreadNs,
		validRound: c.rounds + timingRounds}
	staysSlow := c.spreads() && took > quickQueryNs
	if took > slowQueryNs || staysSlow {
		c.slowUntil = c.now + spreadNs
	}
	if c.spreads() {
		c.reader = c.bestReader()
	}
}

// spreads reports whether the caller's queries count as slow.
func (c *Caller) spreads() bool { return c.now < c.slowUntil }

// bestReader returns the nearest replica with queries, or -1. Among near ones it prefers the one
// that answers commands, since the leader never delays its values. But it chooses anew for slow
// queries, and for those that were slow at that replica.
func (c *Caller) bestReader() int {
	nearest := c.lowestRanked(func(i int) paxos.Time {
		if i == c.replyPeer && c.peers[i].rtt <= nearNs {
			return 0
		}
		return min(c.peers[i].rtt, probeNs)
	})
	if nearest >= 0 && (c.spreads() || c.queryTime(nearest) > slowQueryNs) {
		return c.slowReader(c.peers[nearest].rtt + nearNs)
	}
	return nearest
}

// slowReader returns the replica for slow queries. Callers spread those over the followers within a
// round trip, except for followers that take twice as long as another. The leader stays free for
// commands: it answers far callers, and those that have waited too long for a follower.
func (c *Caller) slowReader(maxRTT paxos.Time) int {
	rankFollowers := func(rank func(peer int) paxos.Time) int {
		return c.lowestRanked(func(i int) paxos.Time {
			switch p := &c.peers[i]; {
			case p.rtt > maxRTT:
				return probeNs
			case p.Flags&Leads != 0:
				return probeNs - 1
			}
			return min(rank(i), probeNs-2)
		})
	}
	limit := 2*c.queryTime(rankFollowers(c.queryTime)) + slowQueryNs
	return rankFollowers(func(i int) paxos.Time {
		if c.queryTime(i) > limit {
			return 0
		}
		// Rendezvous hashing: a replica that leaves or returns moves only its own callers.
		return -1 - paxos.Time(splitmix.Mix(c.id+uint64(c.peers[i].Node)*splitmix.Golden)>>2)
	})
}

// lowestRanked returns the serving replica with queries that has the lowest rank, or -1. A rank
// is at most probeNs, so a replica with a penalty comes last.
func (c *Caller) lowestRanked(rank func(peer int) paxos.Time) int {
	best, lowest := -1, paxos.Time(0)
	for i := range c.peers {
		p := &c.peers[i]
		if !p.serves() || p.Flags&Queries == 0 {
			continue
		}
		r := cmp.Or(p.penalty(), rank(i))
		if best < 0 || r < lowest {
			best, lowest = i, r
		}
	}
	return best
}
