package link

// Exchange is a link's round trip, congestion window and pacer for traffic without acknowledgement
// frames: each request gets one reply at once, and only the requesting end keeps state. Its owner
// matches replies to requests. A length is that of the longer frame of the two.
type Exchange struct{ p Peer }

// The window of an Exchange is at most exchangeBytes, and on a low-RTT path exchangeFrames.
const exchangeBytes, exchangeFrames = 8 << 20, 256

// FirstExchangeWindow is the initial window of an Exchange, in bytes.
const FirstExchangeWindow = initialFrames * (BaseMTU + frameOverhead)

// NewExchange begins slow start on a path with a known round trip.
func NewExchange(now, rtt int64) *Exchange {
	e := &Exchange{}
	p := &e.p
	p.cfg = Config{MTU: BaseMTU, QueueBytes: 2 * exchangeBytes, RingFrames: 2 * exchangeFrames}
	p.path.proven, p.flight.reorder = BaseMTU, minReorder
	p.startWindow()
	p.sample(now, rtt, 0)
	return e
}

func exchanged(sentAt int64, length int) *frame {
	return &frame{sentAt: sentAt, length: int32(length), content: Data, packets: 1}
}

// State returns the state of the path, for reading.
func (e *Exchange) State() *State { return &e.p.State }

// Queue adds to the bytes that wait for the window, or subtracts from them.
func (e *Exchange) Queue(bytes int) { e.p.Queued += bytes }

// SendDeadline returns when the next queued request may leave.
func (e *Exchange) SendDeadline() int64 { return e.p.sendDeadline() }

// Expect moves a frame from the queue into the window.
func (e *Exchange) Expect(length int) {
	e.p.Queued -= length
	e.p.InFlight += length + frameOverhead
}

// Pace charges a request to the pacer.
func (e *Exchange) Pace(now int64, length int) { e.p.pace(now, length+frameOverhead) }

// Sample records the round trip of a request that was sent once.
func (e *Exchange) Sample(now, sentAt int64) { e.p.sample(now, now-sentAt, 0) }

// Arrived takes an answered request out of the window, which grows.
func (e *Exchange) Arrived(now, sentAt int64, length int) {
	e.p.grow(now, exchanged(sentAt, length))
	e.p.classify(now)
	e.Cancel(length)
}

// Lost moves a request back into the queue, and shrinks the window.
func (e *Exchange) Lost(now, sentAt int64, length int) {
	e.p.shrink(now, exchanged(sentAt, length))
	e.Cancel(length)
	e.Queue(length)
}

// Cancel takes a request out of the window.
func (e *Exchange) Cancel(length int) { e.p.InFlight -= length + frameOverhead }

// LossDelay returns the age at which a request is lost, if a later one was answered.
func (e *Exchange) LossDelay() int64 { return e.p.lossDelay() }

// Reordered lengthens LossDelay after a spurious loss.
func (e *Exchange) Reordered() { e.p.flight.reorder = min(2*e.p.flight.reorder, maxReorder) }
