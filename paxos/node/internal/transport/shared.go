package transport

import (
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/longframe"
	"wirepaxos/paxos/internal/core/pool"
	"wirepaxos/paxos/internal/core/wire"
)

// Shared frames. The tail of an encrypted frame is encrypted apart from the rest, straight from the
// pool, and the frames to all followers end with the same ciphertext. Each frame keeps its own
// number, tag and acknowledgement, so the links work as with any other frame.

// minShared is the length from which a batch is worth a second call of the cipher at each follower.
const minShared = 2048

// sharedPart is the tail that was encrypted last.
type sharedPart struct {
	data   []byte // it is held in the pool, so its address identifies its bytes; nil: none
	sender int
	sealed []byte // the ciphertext and the trailer; nil: this process shares nothing
}

// addSharing allocates the buffer of the shared part, if this process may send Accepts with a key.
func (t *Transport) addSharing() {
	if t.guard != nil && t.pool != nil && t.here&nodeSet(t.config.File.Proposers()) != 0 {
		size := max(t.limits.mtu, longframe.MaxLength)
		t.tx.shared.sealed = pool.Memory(t.config.Memory).Bytes(size)
	}
}

// shares reports whether frames of a builder may have a shared part.
func (t *Transport) shares(b *builder) bool {
	return t.tx.shared.sealed != nil && b.link != nil && b.link.TakesShared() &&
		b.roles != cluster.Client && t.guard.Encrypts()
}

// wantsSharing is wantsTail for a transport with keys.
func (t *Transport) wantsSharing(b *builder, m *paxos.Message) bool {
	return m.Kind == wire.KindAccept && len(m.Data) >= minShared && t.shares(b)
}

// fitsTrailer reports whether the open frame may grow by the trailer of a shared part.
func (b *builder) fitsTrailer() bool {
	limit := len(b.frame.Data)
	if b.packet != nil {
		limit = b.link.FrameLimit()
	}
	return b.w.Len()+wire.TrailerSize <= limit
}

// finishShared is finish for a frame whose tail becomes its shared part.
func (t *Transport) finishShared(b *builder) (length int, rest []byte) {
	s := &t.tx.shared
	data := b.tail.data
	from := t.local[b.sender]
	if s.sender == b.sender && isSame(s.data, data) {
		t.pool.ReleaseBytes(data)
	} else {
		t.forgetShared()
		s.data = data
		s.sender = b.sender
		t.guard.Renew(t.allRenew())
		s.sealed = t.guard.Share(s.sealed, data, from)
	}
	b.tail.data = nil
	t.guard.Renew(t.renews(b))
	return t.guard.FinishShared(&b.w, b.frame.Data, s.sealed, from), s.sealed
}

// forgetShared releases the tail that was encrypted last.
func (t *Transport) forgetShared() {
	if t.tx.shared.data != nil {
		t.pool.ReleaseBytes(t.tx.shared.data)
		t.tx.shared.data = nil
	}
}
