package wal

import (
	"bytes"
	"compress/gzip"
	"io"
	"os"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
)

// released opens what a build before 0.1.0 wrote.
func released(t *testing.T, name string) io.Reader {
	t.Helper()
	data, err := os.ReadFile("testdata/" + name + ".gz")
	if err != nil {
		t.Fatal(err)
	}
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func recoverReleased(t *testing.T, name string) *Recovery {
	t.Helper()
	segment, err := io.ReadAll(released(t, name))
	if err != nil {
		t.Fatal(err)
	}
	disk := newMemory(len(segment))
	disk.segments[1], disk.segments[2] = segment, make([]byte, len(segment))
	r, err := Recover(disk, Config{
		Identity: Identity{Cluster: 0xb54e935055d3abe1, Group: 1, Node: 2},
		Largest:  1000, Memory: 4096, Segment: len(segment)})
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// three is the cluster of the samples.
var three = paxos.Members{Acceptors: []paxos.NodeID{1, 2, 3}, Proposers: []paxos.NodeID{1, 2, 3},
	Learners: []paxos.NodeID{1, 2, 3}, Durable: true}

func TestReleasedLog(t *testing.T) {
	r := recoverReleased(t, "log-1")
	ballot, incarnation := wire.MakeBallot(1, 3), paxos.Incarnation(0xaf67cb45760d8770)
	want := paxos.LogState{Promised: ballot, PromisedTo: incarnation, Low: 6, Seat: 1,
		Identity: 0x3b0d482f94d5fd9a, Among: 1406731734267781537, Members: three.FirstMembership(),
		Clock: ballot, Time: 1545338623}
	if got := r.State(); got != want {
		t.Errorf("the state is\n%+v, want\n%+v", got, want)
	}
	next := paxos.Instance(6)
	if err := r.Replay(func(a *paxos.Record) error {
		if a.Kind != outbox.RecordAccept || a.Instance != next || a.Ballot != ballot ||
			a.Incarnation != incarnation || countValues(a.Data) != 9 {
			t.Errorf("%v of %x, %d values; want instance %d", a, a.Incarnation, countValues(a.Data),
				next)
		}
		next++
		return nil
	}); err != nil || next != 8 {
		t.Errorf("accepted below instance %d, want 8; %v", next, err)
	}
}

func newLearner() *paxos.Learner {
	return paxos.NewLearner(paxos.LearnerConfig{ID: 2, Members: three, Window: 64,
		ValueBytes: 1 << 20, MTU: 1472, Lease: 1e9, Retry: 1e6, Repair: 1e6,
		Deliver: func(*paxos.Delivery) {}}, 0)
}

// checkDelivered checks how much a learner has delivered, and the hash over that.
func checkDelivered(t *testing.T, l *paxos.Learner, below paxos.Instance, values, hash uint64,
	sessions int) {
	t.Helper()
	if i, v, h := l.Delivered(); i != below || v != values || h != hash ||
		l.Sessions() != sessions {
		t.Errorf("%d values below instance %d, hash %d, %d sessions; want %d, %d, %d, %d", v, i, h,
			l.Sessions(), values, below, hash, sessions)
	}
}

func TestReleasedJournal(t *testing.T) {
	l, out := newLearner(), outbox.NewOutboxOf(0, 0)
	if err := recoverReleased(t, "learner.log-1").Replay(func(r *paxos.Record) error {
		l.Redeliver(r, out)
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	checkDelivered(t, l, 11, 64, 17413994965489978729, 1)
}

func TestReleasedCheckpoint(t *testing.T) {
	if _, err := VerifyCheckpoint(released(t, "checkpoint-1"), io.Discard); err != nil {
		t.Fatal(err)
	}
	s, _, err := ReadCheckpoint(released(t, "checkpoint-1"))
	if err != nil {
		t.Fatal(err)
	}
	l := newLearner()
	if err := l.Restore(&s); err != nil {
		t.Fatal(err)
	}
	checkDelivered(t, l, 11027, 10168, 16706037059918836027, 3)
}
