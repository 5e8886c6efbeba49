package call

import (
	"cmp"
	"slices"

	"wirepaxos/internal/splitmix"
	"wirepaxos/paxos"
)

// A query has no effect, so a Caller may repeat it anywhere. But a slow one would stall each
// replica that gets it, so it stays with one that sends receipts. And two runs may give different
// results, so the caller takes all of a result from one. PROTOCOL.md, "Queries".

const (
	// maxFetchTimeouts is how often a fetch times out before its query begins again.
	maxFetchTimeouts = 4
	// maxSilentTimeouts is how often a query times out without a receipt before it moves on.
	maxSilentTimeouts = 3

	// Queries are slow from slowQueryNs on, until they have stayed below quickQueryNs for spreadNs.
	// Spreading shortens them by up to the number of replicas, which must not end it.
	slowQueryNs  = 2e6
	quickQueryNs = slowQueryNs / 8
	spreadNs     = 10e9
)

// needs returns the flags of a replica that can take a query.
func (c *Caller) needs(call *Call) Flags {
	if len(call.Data) > c.Largest() {
		return Queries | Parts
	}
	return Queries
}

// bestReader returns the nearest replica with some flags, or -1. Among near ones it prefers the one
// that answers commands, since the leader never delays its values. But callers spread slow queries
// over the followers that are about as near. The leader stays free for commands: it answers far
// callers, and those that have waited too long for a follower.
func (c *Caller) bestReader(needs Flags) int {
	nearest := c.lowestRanked(needs, func(i int) paxos.Time {
		if i == c.replyPeer && c.peers[i].rtt <= nearNs {
			return 0
		}
		return min(c.peers[i].rtt, probeNs)
	})
	if nearest < 0 || c.now >= c.slowUntil {
		return nearest
	}
	return c.lowestRanked(needs, func(i int) paxos.Time {
		switch p := &c.peers[i]; {
		case p.rtt > c.peers[nearest].rtt+nearNs:
			return probeNs
		case p.Flags&Leads != 0:
			return 0
		default: // rendezvous hashing: a replica that leaves or returns moves only its own callers
			return -1 - paxos.Time(splitmix.Mix(c.id+uint64(p.Node)*splitmix.Golden)>>2)
		}
	})
}

// lowestRanked returns the serving replica with some flags that has the lowest rank, or -1. A rank
// is at most probeNs, so a replica with a penalty comes last.
func (c *Caller) lowestRanked(needs Flags, rank func(peer int) paxos.Time) int {
	best, lowest := -1, paxos.Time(0)
	for i := range c.peers {
		p := &c.peers[i]
		if !p.serves() || p.Flags&needs != needs {
			continue
		}
		r := cmp.Or(p.penalty(), rank(i))
		if best < 0 || r < lowest {
			best, lowest = i, r
		}
	}
	return best
}

// noteQueryTime records for how long queries take at a replica, without the round trip to it.
func (c *Caller) noteQueryTime(took paxos.Time) {
	wasSlow := c.now < c.slowUntil
	staysSlow := wasSlow && took > quickQueryNs
	if took > slowQueryNs || staysSlow {
		c.slowUntil = c.now + spreadNs
	}
	if !wasSlow && c.now < c.slowUntil {
		c.reader = c.bestReader(Queries)
	}
}

// expectsReader reports whether a peer may soon take a query: it has the flags and does not serve
// yet, or its first answer is on the way.
func (c *Caller) expectsReader(needs Flags) bool {
	return slices.ContainsFunc(c.peers[:], func(p peer) bool {
		return p.listed && !p.silent && !p.spare && (!p.ready || p.Flags&needs == needs)
	})
}

// readerOf returns the peer for a query's next request, or -1. It drops a partial result whose
// replica is gone.
func (c *Caller) readerOf(call *Call) int {
	for i := 0; len(call.Result) > 0 && call.timeouts < maxFetchTimeouts && i < MaxPeers; i++ {
		if p := &c.peers[i]; p.aead != nil && p.Node == call.source {
			return i
		}
	}
	call.Result = nil
	p := &c.peers[call.peer]
	if call.pinned && p.aead != nil && p.Flags&(Queries|Parts) == Queries|Parts {
		if call.timeouts < maxSilentTimeouts {
			return call.peer
		}
		c.suspect(call.peer)
	}
	to := c.reader
	if needs := c.needs(call); needs != Queries {
		to = c.bestReader(needs)
	}
	call.pinned = to >= 0
	call.held = false
	call.timeouts = 0
	call.uploaded = call.uploaded && to == call.peer
	return to
}

// takeReceipt keeps a query with its replica, or moves it on at once if a better one is known.
func (l *lane) takeReceipt(call *Call, a *Answer, peer int) {
	c := l.c
	if peer != call.peer || call.inFlightBytes == 0 {
		return
	}
	if l.kind == Command {
		if a.Status == declined {
			l.takeDecline(call, a.Sequence)
		}
		return
	}
	call.held, call.timeouts = a.Status == held, 0
	if call.held {
		return
	}
	if to := c.bestReader(c.needs(call)); to >= 0 && to != peer && c.peers[to].Flags&Stalled == 0 {
		c.suspect(peer)
		call.pinned, l.backoff = false, 0
		l.restart(a.Sequence)
	}
}

// continuesQuery reports whether an answer continues or ends a query. It asks again for a result
// that the replica does not have.
func (l *lane) continuesQuery(call *Call, a *Answer, from paxos.NodeID) bool {
	switch {
	case len(call.Result) > 0 && from != call.source:
	case a.Status == Expired:
		l.restart(a.Sequence)
	case a.Status == Lost && !call.retried: // alone, and under a new sequence, it may fit
		call.retried, l.span = true, 1
		l.again(call, a.Sequence)
	default:
		return true
	}
	return false
}
