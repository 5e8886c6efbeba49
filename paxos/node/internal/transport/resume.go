package transport

import (
	"encoding/binary"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
)

// This file finds processes that have resumed from a snapshot of their memory: this one, or a peer.
// PROTOCOL.md, "Resumed processes".

// recentTags is the number of a peer's latest frames whose tags are kept. A resumed peer cannot
// pass their numbers without using them again. One is not enough: two votes for different values
// may be the same bytes.
const recentTags = 64

// seenFrame identifies an authentic frame of a peer's stream.
type seenFrame struct {
	incarnation paxos.Incarnation
	number      uint64
	tag         uint64 // the first half
}

// checkRepetition takes the guard's verdict on a sealed frame from a peer, and returns the final
// one. It drops all frames of an incarnation that has used a number twice.
func (t *Transport) checkRepetition(p *peer, frame []byte, h *paxos.FrameHeader,
	drop paxos.Drop) paxos.Drop {
	isReplay := drop == wire.DropReplay && !t.guard.NeedsChallenge(h)
	if drop != paxos.DropNone && !isReplay {
		return drop
	}
	if h.Stream == uint32(t.id.process) {
		tag, _, _ := wire.SealParts(frame)
		t.noteFrame(p, seenFrame{h.Incarnation, h.Number, binary.LittleEndian.Uint64(tag)})
	}
	if p.IsResumed() && h.Incarnation == t.IncarnationOf(h.Sender) {
		drop = wire.DropReplay
	}
	if drop != paxos.DropNone {
		p.Replayed(t.now)
	}
	return drop
}

func (t *Transport) noteFrame(p *peer, f seenFrame) {
	seen := &p.recent[f.number%recentTags]
	switch {
	case f.incarnation != seen.incarnation || f.number > seen.number:
		*seen = f
	case f.number < seen.number || f.tag == seen.tag:
	case t.config.Confined.Has(t.local[0]): // the peer would not believe a client
	default:
		p.NoteResumed(t.now)
	}
}

// checkResumption calls Config.Resumed if an acknowledgement has proven that. A client has no say,
// since it must not be able to end a server.
func (t *Transport) checkResumption(p *peer) {
	since, proven := p.ProvesResumption()
	if proven && p.roles != cluster.Client {
		t.config.Resumed(p.nodes.Least(), since)
	}
}

// mayRepeatNonces reports whether the machine has resumed from a snapshot. Call it after a frame is
// sealed and before the device gets it. If a snapshot comes later, all runs send the same bytes.
func (t *Transport) mayRepeatNonces() bool { return t.config.Generation.HasEnded() }

// Discard ends a cycle of a process that must send nothing more. It frees the received frames, and
// one more burst of each port.
func (t *Transport) Discard() {
	for _, pt := range t.ports {
		pt.device.Free(pt.rx[:pt.received])
		pt.received = 0
		pt.device.Free(pt.rx[:pt.device.RxBurst(pt.rx)])
	}
}
