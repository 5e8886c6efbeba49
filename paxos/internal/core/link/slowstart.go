package link

// The end of slow start. A longer round trip ends it before the queue overflows, as in HyStart++
// (RFC 9406). But jitter and a changed route lengthen the round trip too. Only a queue of our own
// grows with our window, so a far path tests that: it holds the window, raises it by half, and
// compares the two round trips. If they are alike, the alarm was false and slow start resumes. The
// test takes the place of the RFC's conservative slow start, which multiplies the window by three
// whatever the answer is.

// maxJitter is the growth of a short round trip that is still tested. A long one may double.
const maxJitter = 10 * millisecond

// alarmStage says how far the test of a delay alarm is.
type alarmStage uint8

const (
	noAlarm alarmStage = iota // also after the test, and after a loss
	holding                   // the round trip settles at the window of the alarm
	raised                    // it settles at the raised window
)

// alarm is the state of the test.
type alarm struct {
	stage     alarmStage
	settledAt int64 // frames sent from then on show the round trip of this stage
	window    int   // at the end of holding
	rtt       int64 // likewise
	harmless  int64 // a round trip that a test has found to be no queue of ours; 0: none
}

// queueMargin returns by how much a round trip must exceed base to count as queueing.
func queueMargin(base int64) int64 { return max(farRTT, base/16) }

// watchDelay runs for each acknowledged frame that may grow the window. It reports whether the
// round trip shows a queue, and ends or resumes slow start.
func (p *Peer) watchDelay(now int64, f *frame) (queue bool) {
	c, a := &p.control, &p.control.alarm
	a.harmless = min(a.harmless, p.RTT)
	base := max(p.rtt.min, a.harmless)
	queue = p.loadedRTT()-base > queueMargin(base)
	if queue && c.threshold == Unlimited {
		c.keptRate = maxCut * float64(p.InFlight) / float64(p.RTT)
		if p.rtt.min >= farRTT {
			a.stage, a.settledAt = holding, now+p.RTT
		}
	}
	if queue && a.stage != raised {
		c.threshold = min(c.threshold, p.Window)
	}
	// A window that is not used up says nothing about the path.
	if a.stage != noAlarm && f.sentAt >= a.settledAt && p.Budget() <= 0 {
		p.testAlarm(now)
	}
	return queue
}

// testAlarm ends a stage of the test.
func (p *Peer) testAlarm(now int64) {
	c, a := &p.control, &p.control.alarm
	switch {
	case a.stage == holding && p.QueueDelay > max(p.rtt.min, maxJitter):
		*a = alarm{} // a deep queue, perhaps another flow's: slow start would only overflow it
	case a.stage == holding:
		a.stage = raised
		a.window, a.rtt = p.Window, p.RTT
		a.settledAt = now + 3*p.RTT/2 // the window grows for half a round trip
		c.threshold = p.Window + p.Window/2
	case p.RTT-a.rtt > queueMargin(a.rtt):
		p.Window, c.threshold = a.window, a.window
		*a = alarm{}
	default:
		c.threshold, c.keptRate = Unlimited, 0
		*a = alarm{harmless: p.RTT}
	}
}

// Jitter also reorders frames, and a frame that was overtaken looks lost. So a far path remembers
// the slow start that a loss has ended. If all frames that seemed lost arrive after all, it goes
// back to that state (RFC 9438, section 4.9).

// undo is the state of a slow start before a loss.
type undo struct {
	next, end uint64 // the frames [next, end) are not known to have arrived; end 0: no state
	window    int
	control   congestion
}

// doubtLoss runs before the window shrinks for the lost frame with this number.
func (p *Peer) doubtLoss(number uint64) {
	c, u := &p.control, &p.undo
	inSlowStart := c.threshold == Unlimited || c.alarm.stage != noAlarm
	switch {
	case u.end != 0:
		u.end = number + 1
	case inSlowStart && p.rtt.min >= farRTT:
		*u = undo{next: number, end: number + 1, window: p.Window, control: *c}
	}
}

// reviewLoss resumes slow start if an acknowledgement shows that nothing was lost.
func (p *Peer) reviewLoss(a *arrivals) {
	u := &p.undo
	for u.next < u.end && a.has(u.next) {
		u.next++
	}
	switch {
	case u.next == u.end:
		u.control.paceAt = p.control.paceAt
		p.control, p.Window = u.control, max(p.Window, u.window)
		u.end = 0
	case a.next-u.next > bitmapFrames: // the peer can no longer report that frame
		u.end = 0
	}
}
