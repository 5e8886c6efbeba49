package seal

import (
	"crypto/cipher"

	"wirepaxos/paxos"
)

// scratch has room for the messages and the tag of any frame. A cipher.AEAD wants the tag behind
// the ciphertext, and a frame has it in its header, so that encryption does not change its length.
type scratch [paxos.MaxMTU]byte

// seal writes the tag of a frame, and encrypts its messages if its kind says so.
func (s *scratch) seal(c cipher.AEAD, frame []byte) {
	tag, number, covered := paxos.SealParts(frame)
	if !paxos.IsEncrypted(frame) {
		c.Seal(tag[:0], number, nil, covered)
		return
	}
	header, messages := covered[:coveredHeader], covered[coveredHeader:]
	sealed := c.Seal(s[:0], number, messages, header)
	copy(messages, sealed)
	copy(tag, sealed[len(messages):])
}

// coveredHeader is how many bytes of a header follow the tag.
const coveredHeader = 44

// open reports whether c has sealed a frame. If so, it decrypts the messages in place. If not, the
// frame stays as it was, for the next key.
func (s *scratch) open(c cipher.AEAD, frame []byte) bool {
	tag, number, covered := paxos.SealParts(frame)
	if !paxos.IsEncrypted(frame) {
		_, err := c.Open(nil, number, tag, covered)
		return err == nil
	}
	header, messages := covered[:coveredHeader], covered[coveredHeader:]
	sealed := append(append(s[:0], messages...), tag...)
	_, err := c.Open(messages[:0], number, sealed, header)
	if err != nil {
		copy(messages, sealed) // a failed Open clears its output
	}
	return err == nil
}

// Encrypts reports whether Finish encrypts frames.
func (g *Guard) Encrypts() bool { return !g.sendsPlain && (g.cfg.Encrypt || g.cfg.Keys[0].encrypt) }
