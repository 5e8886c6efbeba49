package call

import (
	"slices"

	"wirepaxos/paxos"
)

// A replica whose state machine has enough work declines further commands (turns.go). They wait at
// the caller, where they can still be given up. PROTOCOL.md, "Overload", has the rules.

// maxPauseDoublings bounds the backoff of a lane that gets only declines.
const maxPauseDoublings = 3

// quota bounds the open calls of a lane after a decline.
type quota struct {
	calls     int        // Span: there is no bound
	pauseEnds paxos.Time // 0: there is no pause
	doublings int        // of the pause, since the last answer
	deferred  bool       // declined calls have kept their sequences, and wait to be sent again
}

// takeDecline has a command wait for the next answer, or for a pause.
//
// A command that was sent only once is in no log, so it gives its sequence up and counts as unsent.
// Any other may have been applied, and must keep its sequence.
func (l *lane) takeDecline(call *Call, sequence uint64) {
	if call.requests == 1 {
		l.retire(sequence)
		*call = Call{Data: call.Data, Owner: call.Owner, Deadline: call.Deadline,
			arrival: call.arrival}
		l.putBack(call)
	} else {
		l.inFlight -= call.inFlightBytes
		call.inFlightBytes = 0
		l.quota.deferred = true
	}
	l.throttle()
}

// throttle lets no further call begin until the next answer, or for a pause.
func (l *lane) throttle() {
	l.quota.calls = min(l.begun(), Span-1)
	l.quota.pauseEnds = l.c.now + l.c.cfg.Retry<<l.quota.doublings
	l.checkAt = min(l.checkAt, l.quota.pauseEnds)
}

// putBack returns a call to its place among those that wait, which are in the order of arrival.
func (l *lane) putBack(call *Call) {
	if l.first == 0 {
		l.waiting = slices.Insert(l.waiting, 0, nil)
	} else {
		l.first--
	}
	i := l.first
	for ; i+1 < len(l.waiting) && l.waiting[i+1].arrival < call.arrival; i++ {
		l.waiting[i] = l.waiting[i+1]
	}
	l.waiting[i] = call
}

// raiseQuota follows an answer. Two calls replace the one that has ended, so the quota doubles in a
// round trip until the next decline.
func (l *lane) raiseQuota() {
	l.quota.doublings = 0
	l.resume(l.quota.calls + 1)
}

// checkPause lets one more call try after a pause, since no answer may be on its way.
func (l *lane) checkPause() {
	if q := &l.quota; q.pauseEnds != 0 && l.c.now >= q.pauseEnds {
		q.doublings = min(q.doublings+1, maxPauseDoublings)
		l.resume(max(q.calls, l.begun()+1))
	}
}

func (l *lane) resume(calls int) {
	l.quota.pauseEnds = 0
	l.quota.calls = min(calls, Span)
	if l.quota.deferred {
		l.quota.deferred = false
		l.unsent = l.oldest
	}
}

func (l *lane) isThrottled() bool { return l.quota.calls < Span }

// quotaLeft returns how many more calls the quota lets begin.
func (l *lane) quotaLeft() int { return max(0, l.quota.calls-l.open) }

// Throttled reports whether commands wait because a replica has lately declined one.
func (c *Caller) Throttled() bool { return c.lanes[Command].isThrottled() }

// preferTimely moves the best call to the head of those that wait: the oldest one with time for an
// answer, or else the one with the most time. In an overload the oldest of all is about to be given
// up, so the order of arrival would leave nobody answered.
func (l *lane) preferTimely() {
	waiting := l.waiting[l.first:]
	answeredBy := l.c.now + 2*l.latency
	best := 0
	for i, call := range waiting {
		if call.Deadline == 0 || call.Deadline >= answeredBy {
			best = i
			break
		}
		if call.Deadline > waiting[best].Deadline {
			best = i
		}
	}
	call := waiting[best]
	copy(waiting[1:], waiting[:best])
	waiting[0] = call
}
