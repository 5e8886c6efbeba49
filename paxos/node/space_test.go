package node

import (
	"fmt"
	"syscall"
	"testing"

	"wirepaxos/internal/alloctest"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/health"
	"wirepaxos/paxos/transfer"
)

// A learner with a gap in its journal needs a checkpoint.
func TestCheckpointWithoutSpaceIsAFullDisk(t *testing.T) {
	x := newExchange(t, cluster.StorageWAL)
	x.size = 1000
	r := x.roleOf(7)
	var failure error
	r.journal.State = failingState{r.journal.State, &failure}
	x.hangs = 7
	for range 2500 { // more than the journal has room for
		x.choose(0, 5, 7)
		x.pass(5, 7)
	}
	x.hangs = 0
	x.wantFullDisk(&failure, 7)
}

// A learner below the low watermark needs a snapshot.
func TestSnapshotWithoutSpaceIsAFullDisk(t *testing.T) {
	x := newExchange(t, cluster.StorageMemory)
	n, dir := x.learners[7].node, t.TempDir()
	var failure error
	scratch := func() (transfer.Scratch, error) {
		if failure != nil {
			return nil, failure
		}
		return transfer.OpenScratch(dir)
	}
	c := Config{
		Spec:    Spec{File: n.file},
		Scratch: scratch, Draw: x.random.Uint64,
	}
	r := x.roleOf(7)
	r.source = newBackupSource(&c, nil, nil)
	r.transfer = n.newTransfer(&c, 7, x.diaries[7], r)
	x.trims(5)
	x.wantFullDisk(&failure, 5, 7)
}

// wantFullDisk lets a write fail that learner 7 needs for catching up. If the cause is a lack of
// space, waiting does not help, so the learner must report the disk.
func (x *exchange) wantFullDisk(failure *error, running ...paxos.NodeID) {
	x.t.Helper()
	for _, c := range []struct {
		failure error
		passes  int // longer than the pause before the next try
		want    health.State
	}{
		{syscall.EIO, 2000, health.CatchingUp},
		{fmt.Errorf("write: %w", syscall.ENOSPC), 2000, health.DiskFull},
		{nil, 5000, health.Leaderless}, // the test has no leader
	} {
		*failure = c.failure
		for range c.passes {
			x.pass(running...)
		}
		s := subject{localRole: x.roleOf(7).localRole, n: x.learners[7].node, now: x.now}
		var state health.State
		allocations := alloctest.PerRun(1, func() { state = s.worstState(learnerFaults) })
		if state != c.want || allocations > 0 {
			x.t.Errorf("%v: %v, want %v; %v allocations", c.failure, state, c.want, allocations)
		}
	}
}
