package call

import (
	"slices"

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
)

// expectsReader reports whether a peer may soon take a query: it has queries and does not serve
// yet, or its first answer is on the way.
func (c *Caller) expectsReader() bool {
	return slices.ContainsFunc(c.peers[:], func(p peer) bool {
		return p.listed && !p.silent && !p.spare && (!p.ready || p.Flags&Queries != 0)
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
	call.Result = call.Result[:0]
	p := &c.peers[call.peer]
	if call.pinned && p.aead != nil && p.Flags&Queries != 0 {
		if call.timeouts < maxSilentTimeouts {
			return call.peer
		}
		c.suspect(call.peer)
	}
	to := c.reader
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
	if to := c.bestReader(); to >= 0 && to != peer && c.peers[to].Flags&Stalled == 0 {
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
