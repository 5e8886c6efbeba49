package link

// The health of a link is only for monitoring. It is sampled when an acknowledgement arrives, at
// most once in Config.Interval or a PTO.

const (
	lossFrames = 16 // minimum frames per sample of the loss rate
	lossWeight = 16 // samples over which it is smoothed
)

// Health describes the faults of the path to a peer that was heard lately.
type Health struct {
	Loss    float64 // smoothed share of the frames that are lost
	OneWay  bool    // the peer's acknowledgements arrive, but our frames do not reach it
	Blocked bool    // short frames arrive, but none of BaseMTU
}

type health struct {
	sampledAt      int64
	sent           uint64 // frames sent by sampledAt
	acked          uint64 // the highest frame acknowledged by then, plus one
	stale          int    // samples in a row without a new frame acknowledged
	resolved, lost uint64 // frames, at the last sample of the loss rate
	loss           float64
}

func (p *Peer) sampleHealth(now int64) {
	h, f := &p.health, &p.flight
	if now-h.sampledAt < max(p.cfg.Interval, p.PTO) {
		return
	}
	h.stale++
	if f.acked.next != h.acked || h.sent <= h.acked {
		h.stale = 0
	}
	h.sampledAt = now
	h.sent = f.next
	h.acked = f.acked.next
	frames := f.oldest - h.resolved
	if frames >= lossFrames {
		h.loss += (float64(p.Counters.Lost-h.lost)/float64(frames) - h.loss) / lossWeight
		h.resolved, h.lost = f.oldest, p.Counters.Lost
	}
}

// Health returns the health of the path. It is zero if the peer has not acknowledged lately: it may
// have ended.
func (p *Peer) Health(now int64) Health {
	h := &p.health
	if !p.acks || now-h.sampledAt > 4*silentAfter*max(p.cfg.Interval, p.PTO) {
		return Health{}
	}
	return Health{Loss: h.loss, OneWay: h.stale > silentAfter,
		Blocked: p.Blocked() && p.MTU() == p.baseMTU()}
}

// HeardAt returns when a frame of the peer arrived last, and false if none ever has.
func (p *Peer) HeardAt() (at int64, ok bool) { return p.heardAt, p.heardAt > longAgo }

// AckedAt returns when the peer last acknowledged a new frame. That is long ago if it never has.
func (p *Peer) AckedAt() int64 { return p.ackedAt }
