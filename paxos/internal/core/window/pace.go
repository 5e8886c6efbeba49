package window

import (
	"wirepaxos/paxos/internal/core/rtt"
	"wirepaxos/paxos/internal/core/wire"
)

// Pacer bounds the Accepts that are in no link's window: those that wait for a disk, and those sent
// by multicast, through shared memory or to a node that sends no acknowledgements. For the last
// three it is also the congestion control. Without that an overload collapses: acceptors drop
// Accepts, and the retries add to their load.
//
// The limit halves on a retransmission (RFC 5681, section 3.1) and grows as instances are chosen.
// The retransmission timeout follows the round trip, with exponential backoff (RFC 6298, section
// 5).
type Pacer struct {
	maxFlight int           // upper bound of flight
	flight    int           // frames of unchosen instances that may be in flight
	grown     int           // frames chosen since flight last grew
	rtt       rtt.Estimator // from an Accept to its quorum
	backoff   uint          // how often the timeout has doubled
	cutAt     wire.Time     // of the last loss that was acted on
	link      wire.Time     // longest timeout of the links to a quorum since the last choice
}

const (
	minFlight      = 4
	maxBackoff     = 6
	growEach       = 16 // flight grows by one for each sixteenth of it that is chosen
	rttsPerTimeout = 4
)

func newPacer(maximum int) Pacer { return Pacer{maxFlight: maximum, flight: maximum} }

// reset begins a new ballot.
func (p *Pacer) reset() {
	p.flight = p.maxFlight
	p.grown = 0
	p.backoff = 0
	p.link = 0
}

// Flight returns how many frames of unchosen instances may be in flight.
func (p *Pacer) Flight() int { return p.flight }

// RTT returns the smoothed time from an Accept to its quorum; 0: none was measured.
func (p *Pacer) RTT() wire.Time { return p.rtt.Smoothed() }

// Timeout returns the retransmission timeout. Backoff raises it to at most retry<<maxBackoff.
func (p *Pacer) Timeout(retry wire.Time) wire.Time {
	rtts := p.baseTimeout(retry)
	return max(rtts, min(rtts<<p.backoff, retry<<maxBackoff))
}

func (p *Pacer) baseTimeout(retry wire.Time) wire.Time {
	return max(retry, rttsPerTimeout*p.RTT(), p.link)
}

// resetBackoff is called when full acceptors have space again. Their refusals were not losses.
func (p *Pacer) resetBackoff() { p.backoff = 0 }

// NoteLink records the current timeout of the links to a quorum.
func (p *Pacer) NoteLink(timeout wire.Time) { p.link = max(p.link, timeout) }

// chosen records a chosen instance whose value took so many frames. rtt is the time since its
// Accept, or 0 after a retransmission (RFC 6298, section 3).
func (p *Pacer) chosen(frames int, rtt wire.Time) {
	p.link = 0
	// An RTT sample resets the backoff (RFC 6298, section 5). So does a value of several frames:
	// under loss such values are retransmitted, and yield no sample.
	fragmented := frames > 1 && p.RTT() > 0
	if rtt > 0 || fragmented {
		p.backoff = 0
	}
	if rtt > 0 {
		p.rtt.Add(rtt)
	} else if frames > 1 {
		// Large values mostly need a retry and yield few samples, so let a high estimate decay.
		p.rtt.Restart(p.RTT() - p.RTT()/16)
	}
	if p.flight == p.maxFlight {
		return
	}
	p.grown += frames
	if p.grown*growEach >= p.flight {
		p.flight, p.grown = min(p.flight+min(frames, p.grown*growEach/p.flight), p.maxFlight), 0
	}
}

// Lost records a retransmission after a timeout. Several within wait count as one. If the links'
// windows cover the Accepts, only the timeout backs off.
func (p *Pacer) Lost(now, wait wire.Time, covered bool) {
	if now-p.cutAt < wait {
		return
	}
	if !covered {
		p.halve()
	}
	p.cutAt, p.backoff = now, min(p.backoff+1, maxBackoff)
}

// Cut halves flight, unless the last cut was less than within ago.
func (p *Pacer) Cut(now, within wire.Time) {
	if now-p.cutAt >= within {
		p.cutAt = now
		p.halve()
	}
}

func (p *Pacer) halve() { p.flight, p.grown = max(p.flight/2, min(minFlight, p.maxFlight)), 0 }
