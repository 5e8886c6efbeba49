package transport

import (
	"slices"

	"wirepaxos/dataplane"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/seal"
)

// SetKeys rotates the keys of a transport that has keys. Call it between two cycles.
func (t *Transport) SetKeys(keys seal.Keys) {
	t.forgetShared()
	t.guard.SetKeys(keys)
}

// Authenticates reports whether frames to other hosts have an authentication tag.
func (t *Transport) Authenticates() bool { return t.guard != nil && t.guard.Seals() }

// Encrypts reports whether frames to other hosts are encrypted.
func (t *Transport) Encrypts() bool { return t.guard != nil && t.guard.Encrypts() }

// authenticate verifies a frame's authentication tag, given the results of ReadFrame. It skips
// frames from this host and frames that admit will drop. It forwards a frame for another process
// unverified and returns nil, since this process may not have the key.
func (t *Transport) authenticate(pt *port, f *dataplane.Frame, h *paxos.FrameHeader,
	messages []byte, drop paxos.Drop) ([]byte, paxos.Drop) {
	if drop == wire.DropFrameKind {
		messages, drop = wire.ReadSealed(h, f.Data, t.id.cluster, t.id.group)
	}
	if drop != paxos.DropNone || t.roles[h.Sender] == 0 || !t.comesFrom(pt, f.Peer, h.Sender) ||
		t.routes[h.Sender].ring {
		return messages, drop
	}
	nodes := h.Nodes()
	if nodes&t.here == 0 && (h.Also == 0 || t.routes[h.Destination].forward) {
		t.forward(pt, f, h)
		return nil, drop
	}
	messages, drop = t.open(f, h, messages)
	p := t.routes[h.Sender].link
	if p != nil && wire.IsSealed(f.Data) {
		drop = t.checkRepetition(p, f.Data, h, drop)
	}
	if drop == paxos.DropNone && p != nil {
		p.encrypted = wire.IsEncrypted(f.Data)
	}
	return messages, drop
}

// open verifies a frame, and returns its messages. It decrypts long ones into the pool, where the
// roles can keep their values without a copy.
func (t *Transport) open(f *dataplane.Frame, h *paxos.FrameHeader, messages []byte) ([]byte,
	paxos.Drop) {
	frame, to := f.Data, []byte(nil)
	if wire.IsEncrypted(frame) && t.pool.Takes(len(messages)) {
		to = t.pool.Alloc(len(messages))
	}
	if !t.isJoined(f) { // the bytes behind a packet may be those of the next
		frame = slices.Clip(frame)
	}
	drop := t.guard.OpenInto(to, frame, h)
	if drop == paxos.DropNone && to != nil { // refuse decrypts a dropped frame in place
		messages = to
	}
	return messages, drop
}

// noteBadKey records a frame that has the tag of another key, or whose sender or receiver has none.
func (t *Transport) noteBadKey(pt *port, from dataplane.Peer) {
	if p := t.links.peerAt(pt, from, nil); p != nil {
		p.badKeyAt = t.now
	}
}

// hasOtherKey reports whether frames of another key have lately come from a peer's address, long
// after its last valid frame. So forged frames in the name of a working peer prove nothing.
func (p *peer) hasOtherKey(now paxos.Time) bool {
	heardAt, _ := p.HeardAt()
	return p.badKeyAt != 0 && now-p.badKeyAt < foreignForNs && p.badKeyAt-heardAt > foreignAfterNs
}
