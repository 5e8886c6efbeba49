package call

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/longframe"
)

// A frame of several packets costs less for each byte, but one lost packet loses all of it. So a
// caller bounds the frames of both directions by a share of the bytes that have lately arrived
// between two losses, as a link does. PROTOCOL.md, "Calls".

const (
	// frameShare is the share up to which calls or answers fill a frame. At 1 % of loss that is one
	// packet.
	frameShare = 128
	// wholeShare is the share up to which a single call stays whole, since its parts cost more.
	wholeShare = 32
	// lastShare is the share up to which a command that was left whole is sent whole.
	lastShare = 4

	maxClean = frameShare * MaxLongValue

	// windowShare bounds a frame by this share of the window, so that several are in flight.
	windowShare = 4
	// loadShare bounds it by this share of the open calls, for lossyNs after a loss.
	loadShare = 8
	// flowShare is windowShare for a flow.
	flowShare = 16
)

// lengths is what a caller knows about the loss on its paths.
type lengths struct {
	clean  int        // bytes that have lately arrived between two losses
	lostAt paxos.Time // 0: never
}

func (l *lengths) noteArrival(bytes int) { l.clean = min(l.clean+bytes, maxClean) }

// noteLoss halves the count, once for all that one lost frame had.
func (l *lengths) noteLoss(now paxos.Time) {
	if now != l.lostAt {
		l.clean /= 2
		l.lostAt = now
	}
}

func (l *lengths) isLossy(now paxos.Time) bool { return l.lostAt != 0 && now-l.lostAt < lossyNs }

// longBody returns the length of the longest body for a peer, which may be -1, that is within
// some bytes. It is that of one packet unless two are within them.
func (c *Caller) longBody(peer, bytes int) int {
	if peer < 0 || bytes < 2*c.limit || c.peers[peer].Limit <= MaxValue {
		return c.limit
	}
	return min(bytes, int(c.peers[peer].Limit), MaxLongValue)
}

// frameLimit returns the length up to which a body takes further records, if they are like one of
// n bytes. Only a later frame shows a loss before the timeout, so a lossy path gets several.
func (l *lane) frameLimit(peer, n int) int {
	c := l.c
	bytes := min(c.lengths.clean/frameShare, l.window/windowShare, int(c.peers[peer].Limit))
	if c.lengths.isLossy(c.now) {
		bytes = min(bytes, int(l.next-l.oldest)*n/loadShare)
	}
	return c.longBody(peer, bytes)
}

// largest returns the longest Call.Data whose frame is within a share.
func (c *Caller) largest(peer, share int) int {
	return c.longBody(peer, c.lengths.clean/share) - HeadSize - recordHeader
}

// flowLimit is frameLimit for the parts of queries, or for all that a peer sends. A far or lossy
// path limits those before a processor does, and its window suffers from bursts and coarse losses.
func (c *Caller) flowLimit(peer int, upload bool) int {
	if c.peers[peer].rtt > nearNs || c.lengths.isLossy(c.now) {
		return c.limit
	}
	bytes := c.lengths.clean / frameShare
	if f := c.findFlow(peer, upload); f != nil && len(f.transfers) > 0 {
		bytes = min(bytes, f.link.State().Window/flowShare)
	}
	return c.longBody(peer, bytes)
}

// packetsFrom returns how many packets a frame from a peer may have; 0 stands for one.
func (c *Caller) packetsFrom(peer int) uint8 {
	limit := c.flowLimit(peer, false)
	if limit == c.limit {
		return 0
	}
	return longframe.Count(limit+overhead, FrameSize)
}
