package window

import "wirepaxos/paxos/internal/wire"

// Pacer is congestion control for the Accepts that no link's window covers: those that wait for a
// disk, and those sent by multicast, through shared memory or to a node that sends no
// acknowledgements. Without it an overload collapses: acceptors drop Accepts, and the retries add
// to their load.
//
// The limit halves on a retransmission (RFC 5681, section 3.1) and grows as instances are chosen.
// The retransmission timeout follows the round trip, with exponential backoff (RFC 6298, section
// 5).
type Pacer struct {
	maxFlight int       // upper bound of Flight
	Flight    int       // frames of unchosen instances that may be in flight
	grown     int       // frames chosen since Flight last grew
	SRTT      wire.Time // smoothed time from an accept to its quorum; 0: none was measured
	backoff   uint      // how often the timeout has doubled
	cutAt     wire.Time // when Flight was last halved
	link      wire.Time // the longest timeout of the links to a quorum since an instance was chosen
}

const (
	minFlight      = 4
	maxBackoff     = 6
	growEach       = 16 // Flight grows by one for each sixteenth of it that is chosen
	rttsPerTimeout = 4
)

func newPacer(maximum int) Pacer { return Pacer{maxFlight: maximum, Flight: maximum} }

// reset begins a new ballot.
func (p *Pacer) reset() { p.Flight, p.grown, p.backoff, p.link = p.maxFlight, 0, 0, 0 }

// Timeout returns the retransmission timeout. Backoff raises it to at most retry<<maxBackoff.
func (p *Pacer) Timeout(retry wire.Time) wire.Time {
	rtts := p.BaseTimeout(retry)
	return max(rtts, min(rtts<<p.backoff, retry<<maxBackoff))
}

func (p *Pacer) BaseTimeout(retry wire.Time) wire.Time {
	return max(retry, rttsPerTimeout*p.SRTT, p.link)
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
	if rtt > 0 || frames > 1 && p.SRTT > 0 {
		p.backoff = 0
	}
	if rtt > 0 && p.SRTT == 0 {
		p.SRTT = rtt
	} else if rtt > 0 {
		p.SRTT += (rtt - p.SRTT) / 8
	} else if frames > 1 {
		// Large values mostly need a retry and yield few samples, so let a high estimate decay.
		p.SRTT -= p.SRTT / 16
	}
	if p.Flight == p.maxFlight {
		return
	}
	p.grown += frames
	if p.grown*growEach >= p.Flight {
		p.Flight, p.grown = min(p.Flight+min(frames, p.grown*growEach/p.Flight), p.maxFlight), 0
	}
}

// Lost records a retransmission. Several within wait count as one.
func (p *Pacer) Lost(now, wait wire.Time) {
	if p.Cut(now, wait) {
		p.backoff = min(p.backoff+1, maxBackoff)
	}
}

// Cut halves Flight, unless the last cut was less than within ago. It reports whether it did.
func (p *Pacer) Cut(now, within wire.Time) bool {
	if now-p.cutAt < within {
		return false
	}
	p.cutAt, p.grown = now, 0
	p.Flight = max(p.Flight/2, min(minFlight, p.maxFlight))
	return true
}
