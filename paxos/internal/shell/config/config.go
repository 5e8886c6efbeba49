// Package config derives the configuration of roles and logs from a cluster file. A running node
// and disaster recovery share it, so both read a state directory with the same settings.
package config

import (
	"wirepaxos/dataplane/mem"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/longframe"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/wal"
)

// Sizes are the capacities of a node's queues and buffers, except the window and the value store,
// which the cluster file sets. Overflow is dropped and counted, or refused with Busy.
type Sizes struct {
	Inbox         int    // messages to a role in one pass
	Outbox        int    // messages from a role in one step
	Arena         int    // bytes of the lists in those messages
	Queue         int    // bytes of a proposer's queue; a link's queue has twice as many
	ProposerBytes int    // bytes of values in flight at a proposer, a power of two
	InFlight      int    // maximum instances in flight; 0: depends on the batching mode
	Rounds        uint64 // ballot rounds reserved at once; each phase 1 uses one
	LogMemory     int    // bytes of a WAL's write buffer, a power of two
	LogSegment    int    // bytes of a WAL segment file
	Pool          int    // bytes of the buffer pool in which roles and ports share values; 0: none
}

// DefaultSizes returns the sizes for a process.
func DefaultSizes() Sizes {
	return Sizes{Inbox: 1 << 13, Outbox: outbox.OutboxSize, Arena: paxos.ArenaSize, Queue: 1 << 22,
		ProposerBytes: 1 << 23, Rounds: 1 << 12, LogMemory: 1 << 21, LogSegment: 1 << 24,
		Pool: 1 << 23}
}

// MTU returns the frame payload size that the file sets, or the default.
func MTU(f *cluster.File) int {
	if f.MTU != 0 {
		return f.MTU
	}
	return mem.DefaultMTU
}

// MaxValue returns max_value for frames of mtu bytes. If the file sets neither, the limit is at
// least what fits a standard Ethernet frame. Nodes with a smaller MTU then agree on the limit, and
// fragment the largest values.
func MaxValue(f *cluster.File, mtu int) int {
	if f.MaxValue != 0 || f.MTU != 0 || f.Transport != cluster.TransportAFXDP {
		return int(f.MaxValue)
	}
	common := 1500
	if f.Link == cluster.LinkUDP4 {
		common = MTU(f)
	}
	return paxos.MaxValue(max(mtu, common))
}

// longestBatch returns the longest batch for long frames that the cluster's value store holds with
// ease.
func longestBatch(f *cluster.File) int { return min(longframe.MaxBatch, int(f.ValueBytes)/16) }

// LongBatch returns the longest batch for long frames that all buffers of a process hold with ease.
// With the default sizes that is the longest that a link carries.
func LongBatch(f *cluster.File, s *Sizes) int {
	n := min(longestBatch(f), s.Queue/4, s.ProposerBytes/8, s.Arena/8)
	if f.Storage == cluster.StorageWAL {
		return min(n, s.LogMemory/8)
	}
	return n
}

// StoredValue returns the MaxValue of an acceptor and its log, which hold long batches too.
func StoredValue(f *cluster.File, mtu int, s *Sizes) int {
	return wire.StoredValue(mtu, MaxValue(f, mtu), LongBatch(f, s))
}

// Learner returns the configuration of a learner without an application.
func Learner(f *cluster.File, id uint16, mtu int) paxos.LearnerConfig {
	return paxos.LearnerConfig{
		ID: paxos.NodeID(id), Members: f.Members(), Window: int(f.Window),
		ValueBytes: int(f.ValueBytes), MTU: mtu,
		MaxValue: wire.StoredValue(mtu, MaxValue(f, mtu), longestBatch(f)),
		Lease:    int64(f.Timing.Lease), Retry: int64(f.Timing.Retry),
		Repair: int64(f.Timing.Retry) / 4, Sessions: f.Sessions,
		SessionIdle: paxos.Instance(f.SessionIdle), Distance: paxos.Instance(f.Distance),
		LeaderTimeout: int64(f.Timing.LeaderTimeout),
		Level:         paxos.Level{Library: paxos.LibraryLevel, Application: paxos.AnyLevel},
	}
}

// WAL returns the configuration of a node's logs. maxBatch is in bytes.
func WAL(f *cluster.File, id uint16, s *Sizes, maxBatch int, random func() uint64) wal.Config {
	return wal.Config{Identity: wal.Identity{Cluster: f.Cluster, Group: f.Group, Node: id},
		Largest: maxBatch, Memory: s.LogMemory, Segment: s.LogSegment, Draw: random}
}
