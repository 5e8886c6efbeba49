package main

import (
	"errors"
	"fmt"
	"io"
	"log"
	"math"
	"path/filepath"
	"runtime"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/server/v3/storage/wal/walpb"
	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
	"go.uber.org/zap"
)

var etcdPeer = peer{
	name: "etcd", title: "etcd/raft", module: "go.etcd.io/raft/v3",
	memory: "memory", durable: "etcd's wal, fdatasync before messages that depend on it",
	unlike: "one RawNode in a loop, which batches proposals and messages; " +
		"the leader sends before it has written, and tells of a commit with its next message; " +
		"one thread where processes share cores",
	start: startEtcd,
}

// Limits are high enough not to hold replication back.
const (
	etcdTick          = 100 * time.Millisecond
	etcdElectionTicks = 10
	etcdInflight      = 4096
	etcdMessageBytes  = 1 << 20
	etcdCompactBytes  = 16 << 20 // of applied entries
	etcdEntryBytes    = 128      // that an entry takes besides its value
)

// etcdNode is a RawNode that one goroutine owns: it receives, steps, proposes, writes, sends and
// applies in a loop.
type etcdNode struct {
	raw     *raft.RawNode
	storage *raft.MemoryStorage
	log     *wal.WAL // that of the etcd server; nil: in memory
	wire    *etcdWire
	inbox   []*pb.Message // of the round
	id      uint64

	front    *front
	standsAs atomic.Pointer[standing]
	applied  int // bytes since the log was compacted
}

// startEtcd begins with a snapshot that holds the configuration of all voters.
func startEtcd(cfg nodeConfig, f *front) (replica, error) {
	n := &etcdNode{storage: raft.NewMemoryStorage(), front: f, id: uint64(cfg.ID)}
	n.standsAs.Store(&standing{})
	if runtime.NumCPU() <= len(cfg.Addresses) { // on shared cores a second thread adds wake-ups
		runtime.GOMAXPROCS(1)
	}
	state := &pb.ConfState{}
	for i := range cfg.Addresses {
		state.Voters = append(state.Voters, uint64(i+1))
	}
	begin := &pb.Snapshot{Metadata: &pb.SnapshotMetadata{ConfState: state, Index: new(uint64(1)),
		Term: new(uint64(1))}}
	if err := n.storage.ApplySnapshot(begin); err != nil {
		return nil, err
	}
	if cfg.Durable {
		var err error
		n.log, err = wal.Create(zap.NewNop(), filepath.Join(cfg.Dir, "wal"), nil)
		if err == nil {
			err = n.log.SaveSnapshot(&walpb.Snapshot{Index: begin.Metadata.Index,
				Term: begin.Metadata.Term, ConfState: state})
		}
		if err != nil {
			return nil, err
		}
	}
	raw, err := raft.NewRawNode(&raft.Config{
		ID: uint64(cfg.ID), ElectionTick: etcdElectionTicks, HeartbeatTick: 1, Storage: n.storage,
		Applied: 1, MaxSizePerMsg: etcdMessageBytes,
		MaxCommittedSizePerReady: math.MaxUint64, MaxInflightMsgs: etcdInflight, CheckQuorum: true,
		PreVote: true, Logger: &raft.DefaultLogger{Logger: log.New(io.Discard, "", 0)},
	})
	if err != nil {
		return nil, err
	}
	n.raw = raw
	n.wire, err = openEtcdWire(cfg)
	if err != nil {
		return nil, err
	}
	go func() { log.Fatal(n.run(cfg.ID == 1)) }()
	return n, nil
}

func (n *etcdNode) standing() standing { return *n.standsAs.Load() }

// propose hands the values to the loop as one proposal.
func (n *etcdNode) propose(values [][]byte) {
	entries := make([]pb.Entry, len(values))
	m := &pb.Message{Type: pb.MsgProp.Enum(), From: &n.id, Entries: make([]*pb.Entry, len(values))}
	for i, v := range values {
		entries[i].Data = v
		m.Entries[i] = &entries[i]
	}
	n.wire.hand([]*pb.Message{m})
}

// run is the loop, which ends only with an error. The first node starts an election when it is
// connected to the others.
func (n *etcdNode) run(first bool) error {
	tick := time.NewTicker(etcdTick)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
			n.raw.Tick()
		case <-n.wire.arrived:
		}
		if first && n.wire.connected() {
			first = false
			if err := n.raw.Campaign(); err != nil {
				return fmt.Errorf("campaign: %w", err)
			}
		}
		if err := n.round(); err != nil {
			return err
		}
	}
}

// round steps the messages received, and goes on until nothing is left to do.
func (n *etcdNode) round() error {
	n.inbox = n.wire.take(n.inbox[:0])
	for _, m := range n.inbox {
		if err := n.raw.Step(m); err != nil && !errors.Is(err, raft.ErrProposalDropped) {
			return fmt.Errorf("step %v: %w", m.GetType(), err)
		}
	}
	for n.raw.HasReady() {
		if err := n.ready(); err != nil {
			return err
		}
	}
	return n.wire.flush()
}

// ready handles a Ready in the order of the library's documentation. A leader sends its appends
// before it writes them itself, as the documentation allows.
func (n *etcdNode) ready() error {
	rd := n.raw.Ready()
	if rd.SoftState != nil || rd.HardState != nil {
		n.standsAs.Store(&standing{Leader: int(n.raw.BasicStatus().Lead),
			Term: n.raw.BasicStatus().GetTerm()})
	}
	for _, m := range rd.Messages {
		if m.GetType() == pb.MsgApp {
			n.wire.send(m)
		}
	}
	if rd.MustSync && n.log != nil {
		if err := n.wire.flush(); err != nil {
			return err
		}
	}
	if n.log != nil && (rd.HardState != nil || len(rd.Entries) > 0) {
		if err := n.log.Save(rd.HardState, rd.Entries); err != nil { // one fdatasync for all
			return fmt.Errorf("the log: %w", err)
		}
	}
	if rd.HardState != nil {
		if err := n.storage.SetHardState(rd.HardState); err != nil {
			return err
		}
	}
	if err := n.storage.Append(rd.Entries); err != nil {
		return err
	}
	for _, m := range rd.Messages {
		if m.GetType() != pb.MsgApp {
			n.wire.send(m)
		}
	}
	applied := rd.CommittedEntries
	n.front.applied(len(applied), func(i int) []byte { return applied[i].GetData() })
	n.raw.Advance(rd)
	return n.compact(applied)
}

// compact keeps the log short, so that its memory is used again. A leader keeps what a follower
// still needs.
func (n *etcdNode) compact(applied []*pb.Entry) error {
	for _, e := range applied {
		n.applied += etcdEntryBytes + len(e.GetData())
	}
	if n.applied < etcdCompactBytes {
		return nil
	}
	n.applied = 0
	last := applied[len(applied)-1].GetIndex()
	if n.standing().Leader == int(n.id) {
		n.raw.WithProgress(func(_ uint64, _ raft.ProgressType, p tracker.Progress) {
			last = min(last, p.Match)
		})
	}
	if err := n.storage.Compact(last); !errors.Is(err, raft.ErrCompacted) {
		return err
	}
	return nil
}
