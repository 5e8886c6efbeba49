package main

import (
	"io"
	"net"
	"strconv"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/hashicorp/raft"
	wal "github.com/hashicorp/raft-wal"
)

var hashicorpPeer = peer{
	name: "hashicorp", title: "hashicorp/raft", module: "github.com/hashicorp/raft",
	memory: "memory (its InmemStore)", durable: "its raft-wal, fsync", start: startHashicorp,
	unlike: "BatchApplyCh, MaxAppendEntries 1024, a batching state machine; the leader writes before " +
		"it sends",
}

// Timeouts are the library's defaults.
const (
	hashicorpMaxAppend = 1024 // the library's maximum
	hashicorpInflight  = 2
	hashicorpPool      = 3
	hashicorpIOTimeout = 10 * time.Second
)

type hashicorpNode struct {
	raft  *raft.Raft
	names map[raft.ServerID]int
}

// hashicorpStream is a raft.StreamLayer.
type hashicorpStream struct {
	net.Listener
	tls credentials
}

func (s hashicorpStream) Dial(to raft.ServerAddress, _ time.Duration) (net.Conn, error) {
	return s.tls.dial(string(to))
}

func startHashicorp(cfg nodeConfig, f *front) (replica, error) {
	n := &hashicorpNode{names: map[raft.ServerID]int{}}
	listener, err := cfg.TLS.listen(cfg.address())
	if err != nil {
		return nil, err
	}
	quiet := hclog.NewNullLogger()
	transport := raft.NewNetworkTransportWithConfig(&raft.NetworkTransportConfig{
		Stream: hashicorpStream{listener, cfg.TLS}, MaxPool: hashicorpPool,
		MaxRPCsInFlight: hashicorpInflight, Timeout: hashicorpIOTimeout, Logger: quiet,
	})
	memory := raft.NewInmemStore()
	logs, stable := raft.LogStore(memory), raft.StableStore(memory)
	if cfg.Durable {
		w, err := wal.Open(cfg.Dir, wal.WithLogger(quiet))
		if err != nil {
			return nil, err
		}
		logs, stable = w, w
	}
	c := raft.DefaultConfig()
	c.LocalID = raft.ServerID(strconv.Itoa(cfg.ID))
	c.Logger = quiet
	c.BatchApplyCh, c.MaxAppendEntries = true, hashicorpMaxAppend
	checkpoints := raft.NewDiscardSnapshotStore()
	n.raft, err = raft.NewRaft(c, hashicorpMachine{f}, logs, stable, checkpoints, transport)
	if err != nil {
		return nil, err
	}
	var servers raft.Configuration
	for i, a := range cfg.Addresses {
		name := raft.ServerID(strconv.Itoa(i + 1))
		n.names[name] = i + 1
		servers.Servers = append(servers.Servers,
			raft.Server{ID: name, Address: raft.ServerAddress(a)})
	}
	if cfg.ID != 1 {
		return n, nil
	}
	// The first node leads, and the others learn of the cluster from it.
	if err := n.raft.BootstrapCluster(servers).Error(); err != nil {
		return nil, err
	}
	// A follower whose timeout is lowered looks at once whether it has a leader.
	lower := n.raft.ReloadableConfig()
	lower.HeartbeatTimeout -= time.Millisecond
	return n, n.raft.ReloadConfig(lower)
}

func (n *hashicorpNode) standing() standing {
	_, id := n.raft.LeaderWithID()
	return standing{Leader: n.names[id], Term: n.raft.CurrentTerm()}
}

func (n *hashicorpNode) propose(values [][]byte) {
	for _, v := range values {
		n.raft.Apply(v, 0) // blocks while its queue is full; the state machine learns the outcome
	}
}

// hashicorpMachine is a state machine without state.
type hashicorpMachine struct{ front *front }

// ApplyBatch gets the committed values and changes of the configuration.
func (m hashicorpMachine) ApplyBatch(logs []*raft.Log) []any {
	m.front.applied(len(logs), func(i int) []byte {
		if logs[i].Type != raft.LogCommand {
			return nil
		}
		return logs[i].Data
	})
	return make([]any, len(logs))
}

// Apply gets one committed value.
func (m hashicorpMachine) Apply(entry *raft.Log) any {
	m.ApplyBatch([]*raft.Log{entry})
	return nil
}

// Snapshot and Restore are not called in runs as short as these.
func (m hashicorpMachine) Snapshot() (raft.FSMSnapshot, error) { return nothing{}, nil }
func (m hashicorpMachine) Restore(r io.ReadCloser) error       { return r.Close() }

type nothing struct{}

func (nothing) Persist(sink raft.SnapshotSink) error { return sink.Close() }
func (nothing) Release()                             {}
