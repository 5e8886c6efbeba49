// Package peertable lets a port find the peer that has sent a frame.
package peertable

import (
	"math/bits"

	"wirepaxos/dataplane"
)

// Table finds the Peer of a sender's link address.
// The address is packed into a key other than 0.
//
// The table uses open addressing, is at most a quarter full, and does not grow.
type Table struct {
	keys  []uint64 // 0: empty slot
	peers []dataplane.Peer
	shift uint // 64 - log2(len(keys))
}

// New returns a table sized for n peers.
func New(n int) Table {
	log := bits.Len(uint(max(4*n, 8) - 1))
	return Table{keys: make([]uint64, 1<<log), peers: make([]dataplane.Peer, 1<<log),
		shift: uint(64 - log)}
}

// slot is a Fibonacci hash: the high bits of key times 2^64 divided by the golden ratio.
func (t *Table) slot(key uint64) uint64 { return key * 0x9E3779B97F4A7C15 >> t.shift }

// Add inserts a peer unless its key is already present.
func (t *Table) Add(key uint64, peer dataplane.Peer) {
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
func (t *Table) Clear() { clear(t.keys) }

// Find returns the peer of a key, or NoPeer.
func (t *Table) Find(key uint64) dataplane.Peer {
	mask := uint64(len(t.keys) - 1)
	for i := t.slot(key); t.keys[i] != 0; i = (i + 1) & mask {
		if t.keys[i] == key {
			return t.peers[i]
		}
	}
	return dataplane.NoPeer
}
