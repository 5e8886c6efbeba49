package seal

import (
	"crypto/cipher"
	"encoding/binary"

	"wirepaxos/paxos"
)

// Key renewal. RFC 9001, section 6.6, allows one AES-GCM key 2^23 packets of up to 64 KiB. A
// frame's nonce says which key it has, so a renewal needs no message. PROTOCOL.md, "Key renewal".

const (
	// phaseBits is the number of low bits of a frame's number that do not select its key.
	phaseBits = 23

	// firstKeyFrames is how many frames of each stream have the sender's first key. All streams
	// share that key, and there are at most MaxNodes of them with that of the shared parts.
	firstKeyFrames = 1 << phaseBits / paxos.MaxNodes
)

// Renew says whether the receivers of the next frames can follow a renewal of the key. If not,
// those frames have the first key, as in releases up to 0.10.0. A new guard renews.
func (g *Guard) Renew(on bool) { g.keepsFirst = !on }

// keyring has the ciphers of one incarnation of a sender under one key.
type keyring struct {
	first   cipher.AEAD // nil: the key is not valid for this sender
	from    *deriver
	sender  sender
	streams []streamKey
}

// streamKey is the renewed key that a stream has used last.
type streamKey struct {
	slot       uint32
	phase      phase
	cipher     cipher.AEAD // nil: not derived yet
	keepsFirst bool        // the last authentic frame had the first key instead
}

// phase names a renewed key.
type phase struct {
	stream uint32
	upper  uint64 // the bits of the frames' numbers above phaseBits
}

// phaseOf returns the phase of a nonce, and reports whether that has a renewed key.
func phaseOf(nonce []byte) (p phase, renewed bool) {
	number := binary.LittleEndian.Uint64(nonce)
	p.stream = binary.LittleEndian.Uint32(nonce[8:])
	p.upper = number >> phaseBits
	return p, number >= firstKeyFrames
}

// keyringOf returns the keyring of a sender for the given key index and owner.
func (g *Guard) keyringOf(key int, owner paxos.NodeID, s sender) keyring {
	first := g.cipherOf(key, owner, &s)
	return keyring{first: first, from: g.derivers[key][owner], sender: s}
}

// keyOf returns the entry of a stream. Forged frames may name any stream, so all that are not named
// after a node share the entry of the shared parts.
func (r *keyring) keyOf(stream uint32) *streamKey {
	slot := min(stream, paxos.MaxNodes)
	for i := range r.streams {
		if r.streams[i].slot == slot {
			return &r.streams[i]
		}
	}
	r.streams = append(r.streams, streamKey{slot: slot})
	return &r.streams[len(r.streams)-1]
}

// renewed returns the cipher of a phase. It allocates if k had another phase.
func (r *keyring) renewed(k *streamKey, p phase) cipher.AEAD {
	if k.cipher == nil || k.phase != p {
		k.phase = p
		k.cipher = r.from.renewedCipher(&r.sender, p)
	}
	return k.cipher
}

// sealer returns the cipher for a nonce of a node of this process.
func (g *Guard) sealer(from paxos.NodeID, to paxos.NodeSet, nonce []byte) cipher.AEAD {
	owner := g.owner(from, to)
	if g.sealing[from] == nil {
		g.sealing[from] = new([paxos.MaxNodes]*keyring)
	}
	r := g.sealing[from][owner]
	if r == nil {
		r = new(g.keyringOf(0, owner, sender{g.cfg.Cluster, g.cfg.Group, from, g.cfg.Incarnation}))
		g.sealing[from][owner] = r
	}
	p, renewed := phaseOf(nonce)
	if !renewed || g.keepsFirst {
		return r.first
	}
	return r.renewed(r.keyOf(p.stream), p)
}

// open reports whether try succeeds with a cipher that a nonce may have. It begins with the kind of
// key that the stream had last.
func (r *keyring) open(nonce []byte, try func(cipher.AEAD) bool) bool {
	p, renewed := phaseOf(nonce)
	if !renewed {
		return try(r.first)
	}
	k := r.keyOf(p.stream)
	for _, first := range [...]bool{k.keepsFirst, !k.keepsFirst} {
		c := r.first
		if !first {
			c = r.renewed(k, p)
		}
		if try(c) {
			k.keepsFirst = first
			return true
		}
	}
	return false
}
