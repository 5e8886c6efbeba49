package seal

import "wirepaxos/paxos"

// Authentic reports whether a key that is taken made the seal of a valid frame. It does not look
// for replays, and leaves what Open takes as it is: the frame may be of another process that runs
// in the sender's name. It decrypts in place, as Open does.
func (g *Guard) Authentic(frame []byte, h *paxos.FrameHeader) bool {
	p, owner := &g.peers[h.Sender], g.owner(h.Sender, h.Nodes())
	if p.otherStart != h.Incarnation || p.other.owner != owner || p.otherStart == 0 {
		p.otherStart, p.other = h.Incarnation, g.newOpening(owner, h)
	}
	return p.other.compare(frame, &g.scratch) >= 0
}
