package wiring

import (
	"cmp"
	"fmt"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/mem"
	"wirepaxos/paxos/cluster"
)

// RingPrefix begins the names of a cluster's rings in shared memory.
func RingPrefix(cluster uint64) string { return fmt.Sprintf("wirepaxos-%016x-", cluster) }

// openRing opens the local side of the ring to another process of this host.
func (w *Wiring) openRing(other cluster.Endpoint) (dataplane.Port, error) {
	f := w.config.File
	low, high := w.config.Local.Nodes[0].ID, other.Nodes[0].ID
	side := mem.A
	if low > high {
		low, high = high, low
		side = mem.B
	}
	return mem.OpenShared(mem.Config{
		Name: RingPrefix(f.Cluster) + fmt.Sprintf("%d-%d-%d", f.Group, low, high),
		Side: side, MTU: w.MTU, Frames: cmp.Or(f.RingFrames, 2048),
	})
}

// shareMAC reports whether frames for one of two endpoints of this host may arrive at the other:
// behind one MAC the NIC chooses the queue.
func shareMAC(a, b cluster.Endpoint) bool {
	return a.MAC == b.MAC || a.MAC.IsZero() || b.MAC.IsZero()
}
