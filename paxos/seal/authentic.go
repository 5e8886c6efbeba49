package seal

import "wirepaxos/paxos"

// Authentic reports whether a valid frame's tag verifies under an accepted key. It neither checks
// nor updates the anti-replay state: the frame may come from another process with the sender's id.
// It decrypts in place, as Open does.
func (g *Guard) Authentic(frame []byte, h *paxos.FrameHeader) bool {
	p, owner := &g.peers[h.Sender], g.owner(h.Sender, h.Nodes())
	if p.otherStart != h.Incarnation || p.other.owner != owner || p.otherStart == 0 {
		p.otherStart, p.other = h.Incarnation, g.newOpening(owner, h)
	}
	return p.other.verify(nil, frame, &g.scratch) >= 0
}
