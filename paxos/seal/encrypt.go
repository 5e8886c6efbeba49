package seal

import (
	"crypto/cipher"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// scratch has the buffers that the cipher's arguments need.
type scratch struct {
	// large is for the messages and the tag of any frame. A cipher.AEAD wants the tag after the
	// ciphertext, and a frame has it in its header, so that encryption does not change its length.
	large [paxos.MaxMTU]byte
	small [coveredHeader + wire.TrailerSize]byte // for the nonce or additional data of shared.go
}

const tagSize = 16

// encrypt writes the encrypted messages and the tag of the frame that begins buf. It needs the
// scratch only if buf has no space for a tag after the frame.
func (s *scratch) encrypt(c cipher.AEAD, buf, plaintext []byte) {
	tag, number, covered := wire.SealParts(buf)
	messages := buf[paxos.FrameHeaderSize:]
	to := messages
	if len(messages) < len(plaintext)+len(tag) {
		to = s.large[:]
	}
	sealed := c.Seal(to[:0], number, plaintext, covered[:coveredHeader])
	copy(messages, sealed[:len(plaintext)]) // free if the slices are the same
	copy(tag, sealed[len(plaintext):])
}

// coveredHeader is how many bytes of a header follow the tag.
const coveredHeader = 44

// open reports whether a frame's tag verifies under r. If so, it decrypts the messages: into to, or
// in place if that is nil. If not, the frame stays as it was, for the next key.
func (s *scratch) open(r *keyring, to, frame []byte) bool {
	if wire.IsShared(frame) {
		return s.openShared(r, to, frame)
	}
	_, number, _ := wire.SealParts(frame)
	return r.open(number, func(c cipher.AEAD) bool { return s.openWhole(c, to, frame) })
}

// openWhole is open with one cipher, for a frame without a shared part.
func (s *scratch) openWhole(c cipher.AEAD, to, frame []byte) bool {
	tag, number, covered := wire.SealParts(frame)
	if !wire.IsEncrypted(frame) {
		_, err := c.Open(nil, number, tag, covered)
		return err == nil
	}
	header, messages := covered[:coveredHeader], covered[coveredHeader:]
	sealed := messages
	if to == nil || cap(messages)-len(messages) < len(tag) {
		sealed = append(s.large[:0], messages...)
	}
	sealed = append(sealed, tag...)
	if to != nil {
		_, err := c.Open(to[:0], number, sealed, header)
		return err == nil
	}
	_, err := c.Open(messages[:0], number, sealed, header)
	if err != nil {
		copy(messages, sealed) // a failed Open clears its output
	}
	return err == nil
}

// Seals reports whether Finish gives frames an authentication tag.
func (g *Guard) Seals() bool { return !g.sendsPlain }

// Encrypts reports whether Finish encrypts frames.
func (g *Guard) Encrypts() bool { return !g.sendsPlain && (g.cfg.Encrypt || g.cfg.Keys[0].encrypt) }
