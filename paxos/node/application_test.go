package node

import (
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/storage"
)

// Each failed Restore doubles the time until the next snapshot.
func TestFailingRestoreBacksOff(t *testing.T) {
	const fails = 4
	x := newExchange(t, cluster.StorageMemory)
	x.diaries[7].fails = fails
	x.trims(5, 6)
	var at []paxos.Time
	for k := 0; len(at) < fails && k < 100_000; k++ {
		x.pass(5, 6, 7)
		if x.diaries[7].fails < fails-len(at) {
			at = append(at, x.now)
		}
	}
	if len(at) < fails || at[3]-at[2] < 2*(at[1]-at[0]) {
		t.Errorf("Restore is called at %v", at)
	}
}

// aheadDiary is a database that has more than its learner has delivered.
type aheadDiary struct {
	storage.DiskState
	ahead *bool
}

func (d aheadDiary) Ahead() bool { return *d.ahead }

// A snapshot with such a state would have its receiver apply some values twice.
func TestNoSnapshotAheadOfTheLearner(t *testing.T) {
	ahead := true
	x := newExchange(t, cluster.StorageMemory, func(id paxos.NodeID, s *Spec) {
		deliver := s.Deliver
		s.Service = stubService{State: s.States(id), database: aheadDiary{ahead: &ahead},
			deliver: func(d *paxos.Delivery) { deliver(id, d) }}
	})
	x.trims(5)
	for range 2000 {
		x.pass(5, 7)
	}
	if x.diaries[5].frozen != 0 {
		t.Error("the state is frozen")
	}
	ahead = false
	x.follow(5)
	x.check(5)
}
