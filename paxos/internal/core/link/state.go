package link

import (
	"cmp"
	"math"
)

// State is what roles may know of the link to another process. Times are nanoseconds. The zero
// value stands for a link without limits: to a node of this host, or to a process that sends no
// acknowledgements.
type State struct {
	RTT int64 // smoothed round trip, queues on the path included; 0: not measured
	PTO int64 // RTT + max(4 rttvar, 1 ms), as in RFC 9002, section 6.2.1; 0: not measured

	Recent int64 // the shorter of the last two RTT samples; 0: use RTT

	QueueDelay int64 // the part of RTT above the minimum round trip
	// BestRTT is a minimum round trip with a longer memory, so that a standing queue shows for some
	// time. It expires too, since the route may have become longer.
	BestRTT int64

	// DrainedAt is when an RTT sample was last minDrain below the one before. The queue of a narrow
	// link does that again and again, and a changed route at most once.
	DrainedAt int64

	Reached int64 // when the newest acknowledged data left: the peer has heard this process since

	// LossAt is when a frame in either direction was last found to be lost, or this end dropped a
	// message. It is valid if Tracked.
	LossAt    int64
	trackedAt int64 // when the peer's first acknowledgement arrived; earlier data may be lost

	Window   int // bytes of data that may be in flight; 0: no limit
	InFlight int // bytes of data that were sent and are not acknowledged
	Queued   int // bytes of data that wait for the window

	// Batches beyond a packet, in bytes; 0: none.
	Batch int // the longest that one message may carry now
	Takes int // the longest that the other end can hold, however it arrives

	Tracked     bool // all data passes the window, and the link finds each loss
	Repeats     bool // this end retransmits lost data: the path has a high RTT, or is congested
	PeerRepeats bool // the other end does so
	Silent      bool // the other end does not answer, and gets only probes
}

// Unlimited is the Budget of a link without a window. Sums of a few do not overflow.
const Unlimited = math.MaxInt32

// Budget returns the free bytes of the congestion window, which is the link's backpressure. A role
// sends while it is above 0. What a role sends beyond it waits in the link's queue.
func (s *State) Budget() int {
	switch {
	case s.Silent:
		return 0
	case s.Window == 0:
		return Unlimited
	}
	return s.Window - s.InFlight - s.Queued
}

// Intact reports whether data that was sent at some time, and the answer to it, have arrived or are
// on their way. A missing answer is then slow, and not lost. The link needs a further round trip to
// find the loss of a last frame, so after a recent loss only acknowledged data counts as intact.
func (s *State) Intact(now, sent int64) bool {
	return s.Tracked && !s.Silent && max(s.LossAt, s.trackedAt) < sent &&
		(s.Reached >= sent || now-s.LossAt >= lossyFor)
}

// Congested reports whether the other end answers, but over a path that has a long queue, or on
// which it retransmits what was just lost. Its data may then take far longer than a round trip.
func (s *State) Congested(now int64) bool {
	const longQueue = 20 * millisecond
	retransmits := s.PeerRepeats && now-s.LossAt < lossyFor
	return !s.Silent && (s.RTT-s.BestRTT >= longQueue || retransmits)
}

// Timeout returns how long the answer to data that is sent now may take, if the link loses nothing
// permanently: the wait in the queue, a round trip, and two more where the link retransmits.
func (s *State) Timeout() int64 {
	t := s.PTO
	if s.Repeats {
		t *= 3
	}
	if s.Queued > 0 && s.Window > 0 {
		t += s.RTT * int64(s.Queued) / int64(s.Window)
	}
	return t
}

// FarPTO returns the probe timeout by which configured timeouts are extended. It is 0 for a silent
// peer and for a round trip under 1 ms. A process that stalled once does not raise it.
func (s *State) FarPTO() int64 {
	rtt := cmp.Or(s.Recent, s.RTT)
	if s.Silent || rtt < farRTT {
		return 0
	}
	return min(s.PTO, 2*rtt)
}

// Table has the links of a process, by node id. The nodes of one process share a State.
type Table [64]*State

var unlimited State

// Of returns the link to a node, for reading. A nil Table has only links without limits.
func (t *Table) Of(id uint16) *State {
	if t == nil || int(id) >= len(t) || t[id] == nil {
		return &unlimited
	}
	return t[id]
}
