package link

import "math"

// The congestion window. A loss shrinks it by the lost bytes. If the RTT shows queueing, a loss
// also cuts it once per RTT: enough to drain the queue, but no more than CUBIC would. So random
// loss is cheap, and a shallow queue does not leave the link idle.

// Windows, in frames of up to ethernetFrame bytes.
const (
	initialFrames = 16 // also the highest lossFloor
	minFrames     = 1  // many links may share one short queue
	burstFrames   = 10 // the pacer's burst size

	ethernetFrame = 1500
)

const (
	// farRTT is the RTT from which a path is paced and the link retransmits lost data. A shorter
	// delay does not count as queueing either: scheduling on shared cores causes as much.
	farRTT = millisecond

	maxCut = 0.7 // RFC 9438, section 4.6
	// roundsPerFrame makes linear growth slower than Reno's: a leader has a flow to each follower,
	// and these back off less than TCP does.
	roundsPerFrame = 6
	// cubicC is C of RFC 9438, in frames/s³. Behind a deep queue rounds are long, and the cubic
	// term makes nearly all of the growth.
	cubicC = 0.4

	quietRounds = 16                 // loss-free RTTs before probing for free capacity
	lossyFor    = 1000 * millisecond // how long a path counts as lossy after a loss
)

type congestion struct {
	threshold int   // slow start ends here
	acked     int   // bytes towards the next frame of growth
	lostAt    int64 // when the last loss was found
	unusedAt  int64 // when a lossy high-RTT path last left a quarter of the window unused
	cutAt     int64 // losses of frames sent before belong to the same event
	lossy     bool
	paceAt    int64 // the next frame may leave from then on

	age       float64 // t - K of RFC 9438: seconds of use since the window was back at its peak
	steepness float64 // C of this curve
	keptRate  float64 // bytes/ns; the window grows to sustain this rate until the next loss

	alarm alarm
}

// unit returns the bytes per frame for the window constants above.
func (p *Peer) unit() int { return min(p.cfg.MTU, ethernetFrame) + frameOverhead }

// startWindow begins slow start. What was sent before the peer acknowledged is not in the window.
func (p *Peer) startWindow() {
	p.Window, p.control.threshold = initialFrames*p.unit(), Unlimited
}

// maxWindow returns the window limit, which leaves half of the queue to unsent data. On a low-RTT
// path all data in flight may sit in the receiver's ring, which other senders use too.
func (p *Peer) maxWindow() int {
	limit := p.cfg.QueueBytes / 2
	if p.rtt.min < farRTT {
		limit = min(limit, p.cfg.RingFrames/2*p.path.proven)
	}
	return max(limit, initialFrames*p.unit())
}

// grow grows the window for an acknowledged data frame.
func (p *Peer) grow(now int64, f *frame) {
	c, size := &p.control, f.size()
	// A flow that waits for a slower one must not probe for capacity. Its bursts would overflow a
	// shallow queue that both share, and shrink the slower flow further.
	full := p.InFlight+p.Queued >= p.Window*3/4
	if !full && c.lossy && p.rtt.min >= farRTT {
		c.unusedAt = now
	}
	if f.sentAt <= c.cutAt || p.InFlight+p.Queued < p.Window/4 {
		return
	}
	queue := p.watchDelay(now, f)
	switch {
	case p.Window < c.threshold:
		p.Window += size
	case float64(p.Window) < c.keptRate*float64(p.RTT): // the queue is another flow's
		p.Window += size
	case !queue && now-max(c.lostAt, c.unusedAt) > quietRounds*p.RTT:
		p.Window += size / 16
	case !queue || full: // else a slower flow needs the space
		round := float64(p.RTT) / 1e9
		c.age += round * float64(size) / float64(p.Window)
		c.acked += size + int(float64(size)*roundsPerFrame*round*3*c.steepness*c.age*c.age)
		if c.acked >= roundsPerFrame*p.Window {
			p.Window, c.acked = p.Window+p.unit(), 0
		}
	}
	p.Window = min(p.Window, p.maxWindow())
}

// signalsCongestion reports whether the loss of a frame shrinks the window. On a saturated high-RTT
// path a lost control frame counts too: heartbeats need space in the same queue.
func (p *Peer) signalsCongestion(f *frame) bool {
	return f.content == Data || (p.rtt.min >= farRTT && p.Queued != 0)
}

// shrink shrinks the window for a lost frame.
func (p *Peer) shrink(now int64, f *frame) {
	c := &p.control
	c.lostAt = now
	c.lossy = true
	c.keptRate = 0
	c.alarm = alarm{}
	window, floor := p.Window-f.size(), min(p.Window, p.lossFloor())
	if f.sentAt > c.cutAt {
		c.cutAt, c.threshold = now, p.Window/2
		free := p.rtt.min + farRTT
		if p.loadedRTT() > free {
			cut := max(float64(free)/float64(p.loadedRTT()), maxCut)
			window, floor = int(float64(p.Window)*cut), minFrames*p.unit()
		}
		c.beginCurve(p.Window/p.unit(), 1-float64(window)/float64(p.Window))
	}
	p.Window = max(window, floor)
}

// lossFloor returns the window that losses alone leave: initialFrames up to farRTT, and less in
// proportion to a longer RTT. A queue too short for a cut may still cause the losses, so the floor
// also falls as that queue grows. It is continuous in both: a step here is a step in the rate.
func (p *Peer) lossFloor() int {
	base := max(p.rtt.min, farRTT)
	queue := max(p.loadedRTT()-base, 0)
	return int(max(initialFrames*int64(p.unit())*(farRTT-queue)/base, minFrames*int64(p.unit())))
}

// beginCurve starts cubic growth after a window of frames was cut by the fraction share. Regaining
// the peak takes as long as in CUBIC, so a smaller cut takes no more bandwidth from other flows.
func (c *congestion) beginCurve(frames int, share float64) {
	c.age = -math.Cbrt((1 - maxCut) * float64(frames) / cubicC)
	c.steepness = cubicC * share / (1 - maxCut)
}

// classify decides whether the link or the Paxos roles retransmit lost data. On a low-RTT path
// without a queue the roles are quicker, and the link need not keep a copy.
func (p *Peer) classify(now int64) {
	c := &p.control
	c.lossy = c.lossy && now-c.lostAt < max(lossyFor, quietRounds*p.RTT)
	congested := c.lossy && p.RTT >= farRTT
	p.Repeats = p.rtt.min >= farRTT || congested
}

// sendingTime returns how long the pacer takes for size bytes: it sends at 1.25 windows a round
// trip (RFC 9002, section 7.7), and at two during slow start.
func (p *Peer) sendingTime(size int) int64 {
	rate := int64(p.Window + p.Window/4)
	if p.Window < p.control.threshold {
		rate = 2 * int64(p.Window)
	}
	return int64(size) * p.RTT / rate
}

// pace charges a data frame to the pacer.
func (p *Peer) pace(now int64, size int) {
	if p.rtt.min >= farRTT {
		earliest := now - p.sendingTime(burstFrames*p.unit())
		p.control.paceAt = max(p.control.paceAt, earliest) + p.sendingTime(size)
	}
}

// sendDeadline returns when queued data may leave.
func (p *Peer) sendDeadline() int64 {
	if p.Queued == 0 || p.InFlight >= p.Window {
		return never
	}
	return p.control.paceAt
}
