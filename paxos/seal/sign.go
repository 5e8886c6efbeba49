package seal

import (
	"crypto/hmac"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
)

// signLabel keeps signatures apart from the keys that are derived by the same HMAC.
var signLabel = []byte("wirepaxos founding")

// Sign writes the first len(tag) bytes of an HMAC of data into tag. It is for bootstrap frames,
// which have no stream and so no nonce. owner is the client whose key signs, or 0 for the
// cluster's. Sign reports false if the guard is nil, sends plain frames, or lacks that key.
func (g *Guard) Sign(tag, data []byte, owner paxos.NodeID) bool {
	return g != nil && copy(tag, g.signature(0, data, owner)) > 0
}

// Verify returns the reason to drop a frame that Sign may have signed, or DropNone. plain says that
// it has a valid checksum instead. A nil guard accepts only such frames.
func (g *Guard) Verify(tag, data []byte, owner paxos.NodeID, plain bool) paxos.Drop {
	switch {
	case plain && (g == nil || g.acceptsPlain):
		return paxos.DropNone
	case plain:
		return wire.DropPlain
	case g == nil:
		return wire.DropCheck
	}
	for key := range g.cfg.Keys {
		sum := g.signature(key, data, owner)
		if sum != nil && hmac.Equal(sum[:len(tag)], tag) {
			return paxos.DropNone
		}
	}
	return wire.DropSeal
}

// signature returns the HMAC under the key with that index, or nil if it is not valid for owner.
func (g *Guard) signature(key int, data []byte, owner paxos.NodeID) []byte {
	if g.derivers[key][owner] == nil {
		g.derivers[key][owner] = g.cfg.Keys[key].deriverFor(owner)
	}
	m := g.derivers[key][owner]
	if m == nil {
		return nil
	}
	m.mac.Reset()
	m.mac.Write(signLabel)
	m.mac.Write(data)
	return m.mac.Sum(m.sum[:0])
}
