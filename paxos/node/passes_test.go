package node

import (
	"fmt"
	"testing"

	"wirepaxos/internal/discard"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/seal"
	"wirepaxos/paxos/wal"
)

// beginRole tells tools/counts, which has a breakpoint here, whose cycle follows.
//
//go:noinline
func beginRole(int) {}

// roleOf returns 0 for the leader, 1 for a follower and 2 for a client.
func roleOf(n *Node) int {
	if len(n.roles.proposers) == 0 {
		return 2
	}
	if _, leads := n.roles.proposers[0].Leading(); leads {
		return 0
	}
	return 1
}

// BenchmarkDeployed delivers 64 values an operation, with a log, encryption and an MTU of 1,500.
// tools/counts counts the passes over their bytes.
func BenchmarkDeployed(b *testing.B) {
	keys := seal.Keys{seal.NewKey()}
	for _, size := range []int{1000, 4096} {
		b.Run(fmt.Sprint(size), func(b *testing.B) {
			var r *mesh
			r = newMesh(b, ethernetPayload, size, func(c *Config) {
				c.Keys = keys
				c.File.Encrypt = true
				c.File.Storage = cluster.StorageWAL
				c.States = func(paxos.NodeID) State { return discard.State{} }
				c.LogStore = func(*statedir.State, cluster.Roles) (wal.Store, error) {
					return discard.Store{}, nil
				}
				c.LogWaits = func(l *wal.Log) {
					for op, ok := l.Next(r.now); ok; op, ok = l.Next(r.now) {
						l.Finish(op, r.now, op.Do(discard.Store{}))
					}
				}
			})
			for range 64 { // the windows open, and the level rises
				r.run(64)
			}
			b.SetBytes(int64(64 * size))
			for b.Loop() {
				r.now += wire.Tick // with a real disk, most batches have a timestamp
				r.run(64)
			}
		})
	}
}
