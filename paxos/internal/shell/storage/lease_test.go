package storage

import (
	"math"
	"math/rand/v2"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/wal"
)

// tenant is one run of an acceptor on real files, in virtual time.
type tenant struct {
	*paxos.Acceptor
	log    *AcceptorLog
	now    paxos.Time
	writes int
}

func newTenant(t *testing.T, dir string, place uint64) *tenant {
	config := wal.Config{Largest: 2000, Memory: 1 << 14, Segment: 1 << 17, Draw: rand.Uint64}
	files, err := wal.OpenDir(dir, "n", config.Segment)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = files.Close() })
	l := &NodeLog{Config: config,
		OpenStore: func(*statedir.State, cluster.Roles) (wal.Store, error) { return files, nil }}
	old, err := l.OpenVotes(nil)
	if old != nil {
		l.WAL = old.Log()
	} else if err == nil {
		err = l.Reset(paxos.LogState{Seat: 1})
	}
	if err != nil || l.Convert(0) != nil {
		t.Fatal("the log does not open: ", err)
	}
	x := &tenant{now: 100e9, log: &AcceptorLog{Log: &l.Log, NodeLog: l, Held: NewHeld(8, 64)}}
	x.Acceptor = paxos.NewAcceptor(paxos.AcceptorConfig{ID: 1, Window: 2, ValueBytes: 1 << 14,
		MTU: 1472, Seat: 1,
		Members: paxos.Members{Acceptors: []paxos.NodeID{1}, Learners: []paxos.NodeID{2},
			Durable: true}})
	x.log.TakeOver(x.now, x.Acceptor, place)
	return x
}

// step steps the acceptor, lets the log write, and reports whether a read was answered at once.
func (x *tenant) step(in ...paxos.Message) (answered bool) {
	out := outbox.NewOutboxIn(4, 4, make([]byte, 1024))
	out.Log = make([]paxos.Record, 0, 4)
	x.log.BeforeStep(x.Acceptor, out)
	x.Step(x.now, in, out)
	x.log.AfterStep(x.Acceptor, out)
	x.log.TendLease(x.now, x.Acceptor)
	for op, ok := x.log.WAL.Next(x.now); ok; op, ok = x.log.WAL.Next(x.now) {
		x.log.WAL.Finish(op, x.now, op.Do(x.log.Store))
		x.writes++
	}
	return len(out.Now) > 0
}

func (x *tenant) pass(ns paxos.Time) {
	for end := x.now + ns; x.now < end; x.now += 1e8 {
		x.step()
	}
}

func (x *tenant) read() (answered bool) {
	m := paxos.Message{Kind: wire.KindRead, From: 2}
	wire.SetReadID(&m, uint64(x.now))
	return x.step(m)
}

func TestProbesFollowTheReads(t *testing.T) {
	x := newTenant(t, t.TempDir(), 1)
	x.pass(5e9)
	if x.read() || !x.log.CanAnswer(x.Acceptor) || !x.step() {
		t.Fatal("the first read of an idle node does not wait for exactly one write")
	}
	x.writes = 0
	for range 4 {
		x.pass(5e9)
		if !x.read() {
			t.Fatal("a later read waits")
		}
	}
	if x.writes != 40 {
		t.Errorf("%d probes in 20 s", x.writes)
	}
	x.pass(probeForNs)
	x.writes = 0
	for range 100 {
		x.pass(4e8)
		if !x.step(paxos.Message{Kind: wire.KindRead, From: 2, Flags: wire.FlagPing}) {
			t.Fatal("a ping waits")
		}
	}
	if x.writes != 0 || x.log.TendLease(x.now, x.Acceptor) != math.MaxInt64 {
		t.Errorf("an idle node has written %d times, or has a timer", x.writes)
	}
}

func TestOnlyAnotherPlaceWaits(t *testing.T) {
	dir := t.TempDir()
	for _, run := range []struct {
		name  string
		place uint64
		lasts paxos.Time
		waits bool
	}{
		{"a new log", 1, 1e9, false},
		{"a restart", 1, 1e9, false},
		{"a move", 2, 9e8, true},
		{"a restart during the wait", 2, 2e9, true},
		{"a restart after the wait", 2, 0, false},
	} {
		x := newTenant(t, dir, run.place)
		if waits := x.VotesFrom() > x.now+paxos.DiskLease; waits != run.waits {
			t.Errorf("%s waits: %v", run.name, waits)
		}
		x.pass(run.lasts)
	}
}

func TestMountID(t *testing.T) {
	id := func(dir string) uint64 { return MountID(statedir.NewState(nil, dir, 1, 1, 1)) }
	dir := t.TempDir()
	if id(dir) != id(dir+"/.") || id(dir) == id(t.TempDir()) {
		t.Error("the id is not that of the directory")
	}
	if first := id(dir + "/missing"); first == id(dir+"/missing") {
		t.Error("an unknown place passes for the same")
	}
}
