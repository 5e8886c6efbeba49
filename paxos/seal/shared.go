package seal

import (
	"crypto/cipher"
	"encoding/binary"
	"math"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// A leader encrypts a batch once, and ends the frame to each follower with the result. The frame's
// own tag covers the tag and the number of that shared part. PROTOCOL.md, "Shared parts".

// sharedStream is the stream in the nonce of a shared part. No frame has it.
const sharedStream = math.MaxUint32

// Share encrypts data for any number of frames from a server of this process to other servers. It
// writes into buf, which should have 26 bytes more than data. The result is for FinishShared, until
// the keys change.
func (g *Guard) Share(buf, data []byte, from paxos.NodeID) (shared []byte) {
	number := g.shares
	g.shares++
	nonce := g.scratch.sharedNonce(number)
	sealed := g.sealer(from, 0, nonce).Seal(buf[:0], nonce, data, nil)
	return wire.AppendTrailer(sealed, number)
}

// FinishShared is Finish for a guard that Encrypts, and a frame whose tail is the data that Share
// has encrypted. The frame consists of so many bytes of buf as it returns, and then of shared.
func (g *Guard) FinishShared(w *paxos.FrameWriter, buf, shared []byte, from paxos.NodeID) int {
	n := wire.FinishShared(w, len(shared))
	tag, number, covered := wire.SealParts(buf)
	own := buf[paxos.FrameHeaderSize:n]
	additional := g.scratch.sharedData(covered, shared[len(shared)-wire.TrailerSize:])
	copy(tag, g.sealer(from, 0, number).Seal(own[:0], number, own, additional)[len(own):])
	return n
}

// sharedNonce returns the nonce of the shared part with a number.
func (s *scratch) sharedNonce(number uint64) []byte {
	le := binary.LittleEndian
	return le.AppendUint32(le.AppendUint64(s.small[:0], number), sharedStream)
}

// sharedData returns the additional data of a shared frame: its header and its trailer.
func (s *scratch) sharedData(covered, trailer []byte) []byte {
	return append(append(s.small[:0], covered[:coveredHeader]...), trailer...)
}

// openShared is open for a shared frame.
func (s *scratch) openShared(r *keyring, to, frame []byte) bool {
	tag, number, covered := wire.SealParts(frame)
	body := covered[coveredHeader:]
	own, shared, trailer := wire.SplitShared(body)
	if own == nil {
		return false
	}
	plain := to
	if to == nil {
		plain = s.large[:len(own)+len(shared)]
	}
	// The cipher wants the tag behind the own part, so it stands there for a moment.
	behind := (*[tagSize]byte)(body[len(own):])
	saved, additional := *behind, s.sharedData(covered, trailer)
	copy(behind[:], tag)
	ok := r.open(number, func(c cipher.AEAD) bool {
		_, err := c.Open(plain[:0], number, body[:len(own)+tagSize], additional)
		return err == nil
	})
	*behind = saved
	if !ok {
		return false
	}
	nonce := s.sharedNonce(binary.LittleEndian.Uint64(trailer[wire.OffSharedNumber:]))
	ok = r.open(nonce, func(c cipher.AEAD) bool {
		_, err := c.Open(plain[len(own):len(own)], nonce, shared[:len(shared)+tagSize], nil)
		return err == nil
	})
	if ok && to == nil {
		copy(body, plain)
	}
	return ok
}
