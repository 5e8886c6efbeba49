package peertable

import (
	"testing"

	"wirepaxos/dataplane"
)

func TestPeerTable(t *testing.T) {
	const n = 1000
	table := New(n)
	for i := range n {
		table.Add(uint64(i+1)<<40, dataplane.Peer(i))
		table.Add(uint64(i+1)<<40, dataplane.Peer(i+1)) // no effect: the key is there
	}
	for i := range n {
		if got := table.Find(uint64(i+1) << 40); got != dataplane.Peer(i) {
			t.Fatalf("key %d: peer %d", i, got)
		}
	}
	for _, key := range []uint64{0, 1, n + 1, (n + 1) << 40} {
		if got := table.Find(key); got != dataplane.NoPeer {
			t.Fatalf("unknown key %d: peer %d", key, got)
		}
	}
	none := New(0)
	if none.Find(5) != dataplane.NoPeer {
		t.Fatal("an empty table has a peer")
	}
}
