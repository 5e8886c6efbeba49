package storage

import (
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/wal"
)

// A rewrite is longer than the WAL's ring, and the disk takes nothing. The acceptor still votes.
func TestVotesDuringARewrite(t *testing.T) {
	const (
		size   = 1000
		held   = 100
		memory = 1 << 16
	)
	files, err := wal.OpenDir(t.TempDir(), "acceptor", 8*memory)
	if err != nil {
		t.Fatal(err)
	}
	defer files.Close()
	log, err := wal.New(files, wal.Config{Largest: paxos.MinMTU + size, Memory: memory,
		Segment: 8 * memory, Draw: func() uint64 { return 1 }}, paxos.LogState{})
	if err != nil {
		t.Fatal(err)
	}
	ids := []paxos.NodeID{1, 2, 3}
	a := paxos.NewAcceptor(paxos.AcceptorConfig{ID: 1, Seat: paxos.FirstEpoch, Window: 128,
		ValueBytes: 1 << 18, MTU: 1472,
		Members: paxos.Members{Acceptors: ids, Proposers: ids, Learners: ids, Durable: true}})
	d, out := AcceptorLog{Log: &Log{WAL: log}, Held: NewHeld(64, memory)}, paxos.NewOutbox()
	out.Log = make([]paxos.Record, 0, 2*held)
	step := func(in ...paxos.Message) {
		out.Reset()
		d.BeforeStep(a, out)
		a.Step(1, in, out)
	}
	accept := paxos.Message{Kind: wire.KindAccept, From: 2, FromIncarnation: 1,
		Ballot: wire.MakeBallot(1, 2), Total: size, Data: make([]byte, size)}
	for ; accept.Instance < held; accept.Instance++ {
		step(accept) // without AfterStep the ring stays empty
	}
	d.rewriting = true
	a.Rewrite()
	for range held {
		step()
		d.AfterStep(a, out)
	}
	step(accept)
	if !a.Rewriting() || a.High() != held+1 {
		t.Errorf("%d votes, want %d; the rewrite goes on: %v", a.High(), held+1, a.Rewriting())
	}
}
