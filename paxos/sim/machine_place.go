package sim

import "wirepaxos/paxos/cluster"

// mountPoint is node.Config.Place. It changes when a disk moves, and when the power fails.
func (m *machine) mountPoint(*cluster.State) uint64 {
	return uint64(m.disk.crashes)<<32 | uint64(m.index+1)
}
