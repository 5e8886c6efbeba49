package dataplane

import "math/bits"

// PeerTable finds the Peer of a sender's link address. It is for packages that implement a Port.
// The address is packed into a key other than 0.
//
// The table uses open addressing, is at most a quarter full, and does not grow.
type PeerTable struct {
	keys  []uint64 // 0: empty slot
	peers []Peer
	shift uint // 64 - log2(len(keys))
}

// NewPeerTable returns a table sized for n peers.
func NewPeerTable(n int) PeerTable {
	log := bits.Len(uint(max(4*n, 8) - 1))
	return PeerTable{keys: make([]uint64, 1<<log), peers: make([]Peer, 1<<log),
		shift: uint(64 - log)}
}

// slot is a Fibonacci hash: the high bits of key times 2^64 divided by the golden ratio.
func (t *PeerTable) slot(key uint64) uint64 { return key * 0x9E3779B97F4A7C15 >> t.shift }

// Add inserts a peer unless its key is already present.
func (t *PeerTable) Add(key uint64, peer Peer) {
	mask := uint64(len(t.keys) - 1)
	i := t.slot(key)
	for t.keys[i] != 0 && t.keys[i] != key {
		i = (i + 1) & mask
	}
	if t.keys[i] == 0 {
		t.keys[i], t.peers[i] = key, peer
	}
}

// Clear removes all peers.
func (t *PeerTable) Clear() { clear(t.keys) }

// Find returns the peer of a key, or NoPeer.
func (t *PeerTable) Find(key uint64) Peer {
	mask := uint64(len(t.keys) - 1)
	for i := t.slot(key); t.keys[i] != 0; i = (i + 1) & mask {
		if t.keys[i] == key {
			return t.peers[i]
		}
	}
	return NoPeer
}
