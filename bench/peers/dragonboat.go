package main

import (
	"fmt"
	"io"
	"time"

	"github.com/lni/dragonboat/v3"
	"github.com/lni/dragonboat/v3/client"
	"github.com/lni/dragonboat/v3/config"
	"github.com/lni/dragonboat/v3/logger"
	"github.com/lni/dragonboat/v3/statemachine"
)

var dragonboatPeer = peer{
	name: "dragonboat", title: "dragonboat", module: "github.com/lni/dragonboat/v3",
	memory:  "its log in files of 16 MiB on tmpfs, as it always writes",
	durable: "its log in files on a disk, fdatasync", files: true,
	unlike: "a concurrent state machine, sessions without deduplication",
	start:  startDragonboat,
}

// Timeouts are in round trips of 20 ms: an election after a second, heartbeats every 40 ms. The
// first node campaigns sooner.
const (
	dragonboatGroup        = 1
	dragonboatRTTMs        = 20
	dragonboatElectionRTT  = 50
	dragonboatFirstRTT     = 5
	dragonboatHeartbeatRTT = 2
	dragonboatRetryPause   = 200 * time.Microsecond
	dragonboatTimeout      = 20 * time.Second
)

type dragonboatNode struct {
	host    *dragonboat.NodeHost
	session *client.Session
}

func startDragonboat(cfg nodeConfig, f *front) (replica, error) {
	for _, name := range []string{"config", "dragonboat", "logdb", "pebblekv", "raft", "raftpb",
		"rsm", "server", "settings", "transport"} {
		logger.GetLogger(name).SetLevel(logger.CRITICAL)
	}
	// Each new file of the log is allocated whole. On tmpfs the default of 128 MiB stops a node for
	// up to a second.
	logDB := config.GetSmallMemLogDBConfig()
	if cfg.Durable {
		logDB = config.GetDefaultLogDBConfig()
	}
	pem := string(cfg.TLS)
	host, err := dragonboat.NewNodeHost(config.NodeHostConfig{
		WALDir: cfg.Dir, NodeHostDir: cfg.Dir, RTTMillisecond: dragonboatRTTMs,
		RaftAddress: cfg.address(), Expert: config.ExpertConfig{LogDB: logDB},
		MutualTLS: pem != "", CAFile: pem, CertFile: pem, KeyFile: pem,
	})
	if err != nil {
		return nil, err
	}
	n := &dragonboatNode{host: host, session: host.GetNoOPSession(dragonboatGroup)}
	members := map[uint64]dragonboat.Target{}
	for i, address := range cfg.Addresses {
		members[uint64(i+1)] = address
	}
	c := config.Config{NodeID: uint64(cfg.ID), ClusterID: dragonboatGroup,
		ElectionRTT: dragonboatElectionRTT, HeartbeatRTT: dragonboatHeartbeatRTT}
	if cfg.ID == 1 {
		c.ElectionRTT = dragonboatFirstRTT
	}
	err = host.StartConcurrentCluster(members, false,
		func(_, _ uint64) statemachine.IConcurrentStateMachine { return &dragonboatMachine{f} }, c)
	if err != nil {
		return nil, err
	}
	return n, nil
}

func (n *dragonboatNode) standing() standing {
	id, known, err := n.host.GetLeaderID(dragonboatGroup)
	if err != nil || !known {
		return standing{}
	}
	return standing{Leader: int(id)}
}

// propose tries each value until the library takes it. The state machine learns the outcome.
func (n *dragonboatNode) propose(values [][]byte) {
	for len(values) > 0 {
		if _, err := n.host.Propose(n.session, values[0], dragonboatTimeout); err != nil {
			time.Sleep(dragonboatRetryPause)
			continue
		}
		values = values[1:]
	}
}

// dragonboatMachine is a state machine without state.
type dragonboatMachine struct{ front *front }

// Update gets the committed values.
func (m *dragonboatMachine) Update(entries []statemachine.Entry) ([]statemachine.Entry, error) {
	m.front.applied(len(entries), func(i int) []byte { return entries[i].Cmd })
	return entries, nil
}

// The library needs the methods below and does not call them in these runs.
func (m *dragonboatMachine) Lookup(any) (any, error)       { return nil, nil }
func (m *dragonboatMachine) PrepareSnapshot() (any, error) { return nil, nil }

func (m *dragonboatMachine) SaveSnapshot(_ any, w io.Writer, _ statemachine.ISnapshotFileCollection,
	_ <-chan struct{}) error {
	_, err := fmt.Fprintln(w)
	return err
}

func (m *dragonboatMachine) RecoverFromSnapshot(io.Reader, []statemachine.SnapshotFile,
	<-chan struct{}) error {
	return nil
}

func (m *dragonboatMachine) Close() error { return nil }
