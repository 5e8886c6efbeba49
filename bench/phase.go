package bench

import "wirepaxos/paxos"

// Phase is the state of a load. Times are of its loop's clock.
type Phase struct {
	Begun    bool       `json:"begun"`    // a session was opened
	Began    paxos.Time `json:"began"`    // when that was
	Stopped  bool       `json:"stopped"`  // nothing more is submitted
	Finished bool       `json:"finished"` // every value was answered or given up
	From     paxos.Time `json:"from"`     // begin of the measurement
	End      paxos.Time `json:"end"`      // of the measurement; 0: not known yet
}

// Phase returns the state of the load. Only the loop may call it.
func (l *Load) Phase() Phase {
	p := Phase{Begun: l.began != 0, Began: l.began, Stopped: l.stopped, Finished: l.finished,
		From: l.account.From}
	if l.end != never && l.cfg.Values == 0 {
		p.End = l.end
	}
	return p
}

// missedMeasurement reports whether a closed loop spent the whole measurement waiting for warm-up
// values. The load then submits one more value and measures until its answer. So a stall shows as a
// low rate, and a run has zero values only if the cluster never answers.
func (l *Load) missedMeasurement() bool {
	return l.submitted == 0 && l.stopped && !l.finished && l.cfg.DurationNs > 0 &&
		l.end == l.account.From+l.cfg.DurationNs
}

// Hold makes the warm-up last until Release. A load without a warm-up submits nothing until then.
// Call it before the first Fill.
func (l *Load) Hold() { l.held = true }

func (l *Load) isPaused() bool { return l.held && l.cfg.WarmupNs == 0 }

// settleNs is the rest of the warm-up after Release, in which the cluster recovers from a survey.
const settleNs = 10e6

// Release begins the measurement of a load that was held. Call it on the loop, and Fill soon after.
func (l *Load) Release(now paxos.Time) {
	l.held = false
	switch {
	case l.began == 0 || l.stopped:
	case l.cfg.WarmupNs == 0:
		l.start(now)
	default:
		l.measureFrom(now + min(l.cfg.WarmupNs, settleNs))
	}
}
