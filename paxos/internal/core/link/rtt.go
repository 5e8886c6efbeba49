package link

import (
	"cmp"

	"wirepaxos/paxos/internal/core/rtt"
)

const (
	// maxAckDelay is the longest that an acknowledgement may be held and still give a sample. The
	// peer's clock has measured that time, and runs at a rate of its own.
	maxAckDelay = 25 * millisecond

	// staleFactor is how far a sample has to be below the estimate to replace it.
	staleFactor = 8

	// minDrain is what a full packet takes on a link of 3 Mbit/s.
	minDrain = 4 * millisecond

	// minRTTPeriod is the shortest lifetime of a minimum RTT. It expires because routes change.
	minRTTPeriod = 5000 * millisecond

	// State.BestRTT lives for at least bestRTTPeriod, and for bestRTTIntervals of Config.Interval.
	// That is twice as long as a leader takes to judge a link.
	bestRTTPeriod    = 10_000 * millisecond
	bestRTTIntervals = 8
)

// roundTrip estimates the round trip as RFC 9002, section 5 does. No frame is sent twice, so no
// sample is ambiguous.
type roundTrip struct {
	rtt.Estimator
	latest, sampledAt int64
	firstAt           int64       // when the first sample was taken
	min               int64       // 0: there is no sample
	recent, longer    windowedMin // for min, and for State.BestRTT
}

// windowedMin is the minimum of the samples of the last two periods.
type windowedMin struct {
	last, current int64 // the minimum of each period
	begunAt       int64 // of the current one
}

func newWindowedMin(now, first int64) windowedMin { return windowedMin{first, never, now} }

// add records a sample, and returns the minimum.
func (w *windowedMin) add(now, sample, period int64) int64 {
	w.current = min(w.current, sample)
	if now-w.begunAt >= period {
		*w = windowedMin{last: w.current, current: sample, begunAt: now}
	}
	return min(w.last, w.current)
}

// sample records the time from a frame to its acknowledgement, which the peer held for delay. A
// preempted peer overstates the delay, so only prompt acknowledgements update the minimum RTT.
func (p *Peer) sample(now, elapsed, delay int64) {
	r := &p.rtt
	elapsed = max(elapsed, 1)
	if !r.Admit(now, elapsed) {
		return
	}
	if r.min == 0 {
		first := newWindowedMin(now, elapsed)
		*r = roundTrip{firstAt: now, min: elapsed, recent: first, longer: first}
		r.Restart(elapsed)
		p.BestRTT = elapsed
	}
	if delay <= elapsed/8 {
		r.min = r.recent.add(now, elapsed, minRTTPeriod)
		p.BestRTT = r.longer.add(now, elapsed, max(bestRTTPeriod, bestRTTIntervals*p.cfg.Interval))
	}
	sample := max(elapsed-delay, min(r.min, elapsed))
	p.Recent = min(sample, cmp.Or(r.latest, sample))
	if now-elapsed < r.firstAt { // no estimate has filtered it, and a peer that dies corrects none
		p.Recent = min(p.Recent, rtt.MinOutlier)
	}
	if sample < r.latest-minDrain {
		p.DrainedAt = now
	}
	r.latest, r.sampledAt = sample, now
	if sample < r.Smoothed()/staleFactor { // a past stall or queue has inflated the estimate
		r.Restart(2 * sample)
	}
	r.Add(sample)
	p.RTT, p.PTO = r.Smoothed(), r.Timeout(millisecond)
	p.QueueDelay = p.RTT - r.min
}

// MinRTT returns the round trip without queues; 0: not measured.
func (p *Peer) MinRTT() int64 { return p.rtt.min }

// loadedRTT returns the round trip including the standing queue. One late answer does not count.
func (p *Peer) loadedRTT() int64 { return min(p.RTT, p.rtt.latest) }
