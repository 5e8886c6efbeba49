package link

// This file implements path MTU discovery as in RFC 8899: BaseMTU is assumed, and any frame that is
// acknowledged confirms its length. A search sends rounds of padded probes. It begins when the peer
// first acknowledges, after several losses in a row, and periodically while below Config.MTU.

// BaseMTU is the frame length that is assumed to arrive (RFC 8899, section 5.1.2).
const BaseMTU = 1200

const (
	maxLosses    = 3   // consecutive lost data frames that suggest a black hole
	searchRounds = 6   // maximum probe rounds per search
	gsoRounds    = 5   // consecutive rounds that lose GSO probes while plain ones as long arrive
	searchAgain  = 100 // times Config.Interval between two searches while below Config.MTU
)

// plateaus are the lengths that a search tries when full frames vanish: UDP over IPv4 at the MTUs
// of IPv6's minimum, of common tunnels, and of Ethernet.
var plateaus = [...]int{BaseMTU, 1280 - 28, 1400 - 28, 1420 - 28, 1450 - 28, 1500 - 28}

type pathMTU struct {
	proven   int
	losses   int // consecutive lost data frames; reset when a frame >= shortest arrives
	shortest int // length of the shortest of those lost frames
	due      int64
	rounds   int  // of this search
	narrow   bool // the last search has not confirmed the full length
	blocked  bool // the last search has confirmed no length at all

	// The last round.
	single, gso int // the longest plain probe and GSO probe that arrived
	gsoSent     int // frame length of the GSO probes
	gsoMisses   int
}

func (p *Peer) baseMTU() int { return min(BaseMTU, p.cfg.MTU) }

// MTU returns the length up to which frames are known to arrive.
func (p *Peer) MTU() int { return p.path.proven }

// Narrow reports whether a search has shown that the path MTU is below Config.MTU.
func (p *Peer) Narrow() bool { return p.path.narrow && p.path.proven < p.cfg.MTU }

// Blocked reports whether the last search has confirmed not even BaseMTU.
func (p *Peer) Blocked() bool { return p.path.blocked }

// GSOLost reports whether the path drops frames that are sent with UDP segmentation offload.
func (p *Peer) GSOLost() bool { return p.path.gsoMisses >= gsoRounds }

// searchMTU begins a search, unless one is under way. A link that sends no data needs none.
func (p *Peer) searchMTU(now int64) {
	m := &p.path
	if m.rounds == 0 && p.cfg.QueueBytes > 0 && (p.cfg.GSO || m.proven < p.cfg.MTU) {
		m.due = now
	}
}

// notePath updates the path MTU for a frame that arrived or was lost.
func (p *Peer) notePath(now int64, f *frame, arrived bool) {
	m, length := &p.path, int(f.length)
	switch {
	case arrived:
		m.proven = max(m.proven, min(length, p.cfg.MTU))
		if length >= m.shortest {
			m.losses = 0
		}
		if f.content == Probe {
			m.single = max(m.single, length)
		} else if f.content == GSOProbe {
			m.gso = max(m.gso, length)
		}
	case f.content == Data, f.content == Control && length > BaseMTU:
		m.losses++
		if m.losses == 1 {
			m.shortest = length
		}
		m.shortest = min(m.shortest, length)
		if m.losses < maxLosses {
			return
		}
		if m.shortest > BaseMTU {
			m.proven = p.baseMTU()
		}
		m.losses = 0
		p.searchMTU(now)
	}
}

// Probes appends the lengths of the probes that are due to list, in ascending order. If gso is
// not 0, the caller must also send two frames of that length with UDP segmentation offload (GSO).
func (p *Peer) Probes(now int64, list []int) (singles []int, gso int) {
	m := &p.path
	if now < m.due || p.Silent {
		return nil, 0
	}
	if m.rounds > 0 && p.endRound(now) {
		return nil, 0
	}
	for _, length := range plateaus {
		if m.rounds > 0 && m.single < p.cfg.MTU && length < p.cfg.MTU {
			list = append(list, length)
		}
	}
	if p.cfg.GSO && !p.GSOLost() {
		gso = max(m.single, p.baseMTU())
	}
	m.rounds++
	m.single = 0
	m.gso = 0
	m.gsoSent = gso
	m.due = now + max(2*p.PTO, p.cfg.Interval/8)
	if p.PTO == 0 {
		m.due = now + p.cfg.Interval
	}
	return append(list, p.cfg.MTU), gso
}

// endRound judges the last round of probes, and reports whether the search is over.
func (p *Peer) endRound(now int64) bool {
	m := &p.path
	if m.gso > 0 {
		m.gsoMisses = 0
	} else if m.gsoSent > 0 && m.single >= m.gsoSent {
		m.gsoMisses++
	}
	proven := m.proven == p.cfg.MTU && (m.gsoSent == 0 || m.gso == p.cfg.MTU)
	if !proven && m.rounds < searchRounds {
		return false
	}
	m.rounds = 0
	m.due = never
	m.narrow = m.proven < p.cfg.MTU
	m.blocked = m.single == 0 && m.proven == p.baseMTU() && p.rtt.sampledAt > now-p.cfg.Interval
	if m.narrow {
		m.due = now + searchAgain*p.cfg.Interval
	}
	return true
}

// ProbeAck writes the acknowledgement with which a probe begins. It requests one in return.
func (p *Peer) ProbeAck(now int64, b *[AckSize]byte) { p.encodeAck(now, b, flagRequest) }
