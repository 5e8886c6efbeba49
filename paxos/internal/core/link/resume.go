package link

// A process that resumes from a snapshot of its memory numbers its frames a second time. Its peers
// prove that to it by their acknowledgements. PROTOCOL.md, "Resumed processes".

// quietAfter is the time without a frame from a peer after which every frame to it has an
// acknowledgement. A resumed process then finds the proof in the first frame that it reads.
const quietAfter = 2 * ackDelay

// resumption is what a link knows about resumed processes.
type resumption struct {
	proven      bool  // the peer has acknowledged what this process has not sent
	confirmedAt int64 // when the newest frame left that the peer acknowledged before that
	ofPeer      bool  // this incarnation of the peer has sent two different frames with one number
}

// ProvesResumption reports whether the peer has got frames of this incarnation that this process
// has not sent. The snapshot was taken at since or later.
func (p *Peer) ProvesResumption() (since int64, proven bool) {
	return p.resumption.confirmedAt, p.resumption.proven
}

// Replayed notes an authentic frame whose number has arrived before. The peer soon gets an
// acknowledgement, but a flood of replays causes only one in ackDelay.
func (p *Peer) Replayed(now int64) {
	if p.acks && now-p.inbound.ackedAt >= ackDelay {
		p.acknowledgeNow(now)
	}
}

// NoteResumed notes that the peer has used one number for two frames. Each acknowledgement tells it
// so, until it restarts.
func (p *Peer) NoteResumed(now int64) {
	p.resumption.ofPeer = true
	p.acknowledgeNow(now)
}

// IsResumed reports whether NoteResumed was called for the peer's incarnation.
func (p *Peer) IsResumed() bool { return p.resumption.ofPeer }

func (p *Peer) acknowledgeNow(now int64) {
	p.inbound.urgent = true
	p.wake(now)
}
