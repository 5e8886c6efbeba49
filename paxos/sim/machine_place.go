package sim

import "wirepaxos/paxos/internal/shell/statedir"

// mountPoint is node.Config.Place. It changes when a disk moves, and when the power fails.
func (m *machine) mountPoint(*statedir.State) uint64 {
	return uint64(m.disk.crashes)<<32 | uint64(m.index+1)
}
