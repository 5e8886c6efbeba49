package paxos

import (
	"bytes"

	"wirepaxos/paxos/internal/core/wire"
)

// Tests of one role alone use the group of acceptor 1, proposer 4 and learner 6, in which one vote
// is a quorum. Client 9 runs on node 50.
var single = Members{Acceptors: []NodeID{1}, Proposers: []NodeID{4}, Learners: []NodeID{6}}

// singleLearner returns learner 6, which knows client 9.
func singleLearner(window int) *Learner {
	l := NewLearner(LearnerConfig{ID: 6, Members: single, Window: window, ValueBytes: 1 << 20,
		MTU: 512, Lease: 1e9, Retry: 1e6, Repair: 1e6}, 0)
	openSession(l, 9)
	return l
}

// pairProposer returns proposer 4 of that group with a second proposer, 5.
func pairProposer(maxValue int) *Proposer {
	members := single
	members.Proposers = []NodeID{4, 5}
	return NewProposer(ProposerConfig{
		ID: 4, Members: members, Window: 64, ValueBytes: 8192, QueueBytes: 8192, InFlight: 8,
		MTU: 512, MaxValue: maxValue, Heartbeat: 1e6, Retry: 1e7, LeaderTimeout: 5e7, Lease: 1e9,
		Seed: 1,
	}, 0)
}

// batchOf returns a batch with one value of client 9: size times the same byte.
func batchOf(sequence uint64, size int, fill byte) []byte {
	b := make([]byte, ValueOverhead+size)
	PutValue(b, 0, &Value{Client: 9, Sequence: sequence, Oldest: 1, Generation: 1, Node: 50,
		Data: bytes.Repeat([]byte{fill}, size)})
	return b
}

// acceptOf returns an Accept of a whole batch by the ballot's proposer.
func acceptOf(b Ballot, i Instance, batch []byte) Message {
	return Message{Kind: wire.KindAccept, From: b.Proposer(), Ballot: b, Instance: i,
		Total: uint32(len(batch)), Data: batch}
}

// votesOf returns an acceptor's votes for instances [first, first+count).
func votesOf(from NodeID, b Ballot, first Instance, count uint32) Message {
	list := make([]byte, wire.AcceptedEntrySize)
	wire.PutAcceptedRange(list, wire.AcceptedRange{First: first, Count: count})
	return Message{Kind: wire.KindAccepted, FromSeat: 1, From: from, Ballot: b, Data: list}
}

// heard returns acceptor 1's answer to a heartbeat.
func heard(b Ballot, sent Time) Message {
	return Message{Kind: wire.KindHeard, FromSeat: 1, From: 1, Ballot: b, Sent: sent}
}

// chosen returns what lets a learner of the group deliver a batch.
func chosen(i Instance, batch []byte) []Message {
	b := wire.MakeBallot(1, 4)
	return []Message{acceptOf(b, i, batch), votesOf(1, b, i, 1)}
}

// openSession opens a client's session at a learner, as if that had been chosen long ago.
func openSession(l *Learner, c ClientID) {
	v := Value{Client: c, Kind: ValueOpen, Data: make([]byte, wire.TokenSize)}
	l.sessions.Change(&v, l.window.Next())
}
