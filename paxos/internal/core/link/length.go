package link

import "wirepaxos/paxos/internal/core/longframe"

// The link chooses how long a frame may be. A frame of several packets costs less CPU time for each
// byte, but one lost packet loses all of it. PROTOCOL.md, "Long frames".

const (
	// JumboMTU is the packet length from which frames have one packet: it is long enough, and is
	// sent without a copy.
	JumboMTU = 4096

	// cleanShare bounds a frame by this share of the bytes that have lately arrived between two
	// losses. So long frames add little to the loss, and at 1 % of loss there are none.
	cleanShare = 512
	maxClean   = longframe.MaxLength * cleanShare
	// debtFactor times the bytes of a lost long frame must arrive before they count again. It
	// bounds the loss on a path that drops only long frames, as an attacker can make it.
	debtFactor = 64
	maxDebt    = 8 * maxClean
	// windowShare bounds a frame by this share of the congestion window, so that several are in
	// flight, and none delays what follows it by more than a part of a round trip.
	windowShare = 4
)

// FrameLimit returns how long a frame should be at most if it is cut into packets; 0: it should
// have one packet.
func (p *Peer) FrameLimit() int { return p.lengths.frame }

// TakesShared reports whether the peer can read a frame with a shared part.
func (p *Peer) TakesShared() bool { return p.lengths.shares }

type lengths struct {
	joins  bool // the peer takes long frames
	shares bool // and shared ones
	clean  int  // bytes that have lately arrived between two losses; negative: a debt
	frame  int
}

// note counts the bytes of a frame that arrived. A loss halves the count, and that of a long frame
// also leaves a debt.
func (l *lengths) note(f *frame, arrived bool) {
	switch {
	case arrived:
		l.clean = min(l.clean+f.size(), maxClean)
	case f.packets > 1:
		l.clean = max(min(l.clean, l.clean/2)-f.size()*debtFactor, -maxDebt)
	case f.content <= Data:
		l.clean = min(l.clean, l.clean/2)
	}
}

// chooseLengths sets FrameLimit and Batch. A link that retransmits does so packet by packet.
func (p *Peer) chooseLengths() {
	l, room := &p.lengths, uint32(p.MTU()-longframe.HeaderSize)
	limit := uint32(min(max(l.clean, 0)/cleanShare, p.Window/windowShare))
	l.frame, p.Batch = 0, 0
	if l.joins && !p.Repeats && p.MTU() < JumboMTU && limit >= 2*room {
		l.frame = int(limit / room * room)
	}
	if l.frame > 0 && p.MTU() >= BaseMTU { // a batch that has waited may have to leave in pieces
		p.Batch = min(l.frame-longframe.BatchOverhead, p.Takes, p.cfg.SendsBatch)
	}
}
