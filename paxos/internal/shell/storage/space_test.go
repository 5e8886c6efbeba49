package storage

import (
	"io"
	"os"
	"testing"

	"wirepaxos/paxos/transfer"
)

// However the state has grown since the last checkpoint, the log leaves space for it on a disk of
// 3.5 times its size.
func TestLogLeavesSpaceForTheState(t *testing.T) {
	const state, disk = 1000, 3500
	for last := int64(0); last <= state; last += 100 {
		var s space
		s.used.Store(true)
		s.checkpoint.Store(last)
		log := int64(0)
		for disk-last-log-3 >= s.reserve(log+3) {
			log += 3
		}
		if free := disk - last - log; free < state || log < state*14/10 {
			t.Errorf("beside a checkpoint of %d the log takes %d, and leaves %d", last, log, free)
		}
	}
}

// A log that cannot grow gets a checkpoint at once, and is then written again.
func TestFullLogGetsACheckpoint(t *testing.T) {
	x := newTestLearner(t)
	x.app = new(worker)
	x.must(x.start())
	x.settle()
	at := x.last.at
	x.free = x.last.size
	for range 200 {
		x.turn()
	}
	if x.last.at == at || x.nodeLog.WAL.Stats(0).DiskBytes > 5*testSegment {
		t.Errorf("the checkpoint stays at %d: %+v", x.last.at, x.nodeLog.WAL.Stats(0))
	}
}

// A checkpoint that cannot fit beside a snapshot does not fill the disk under it.
func TestCheckpointWaitsForASnapshot(t *testing.T) {
	x := newTestLearner(t)
	x.settle()
	file, err := x.CountScratch(func() (transfer.Scratch, error) {
		return transfer.OpenScratch(x.dir.Dir())
	})()
	x.must(err)
	_, err = file.WriteAt(make([]byte, 1000), 0)
	x.must(err)
	x.free = x.last.size - 1
	write := func(io.Writer) error { return nil }
	if x.writeCheckpoint(write) == nil {
		t.Error("the checkpoint begins")
	}
	x.must(file.Close())
	x.must(x.writeCheckpoint(write))
}

// A checkpoint that cannot be read stays as it is, and the node asks for a restart once it can.
func TestUnreadableCheckpointStays(t *testing.T) {
	x := newTestLearner(t)
	x.settle()
	saved := x.l.SavedBelow()
	before, err := os.ReadFile(x.path(CheckpointFile))
	x.must(err)
	x.unreadable = true
	x.must(x.start())
	x.skip() // a gap asks for a checkpoint
	if u := x.nodeLog.Unread; x.WantsCheckpoint(x.l) || u.reread() == nil || u.Err() != nil {
		t.Fatalf("it would replace the checkpoint, or restart in vain: %v", u.Err())
	}
	x.unreadable = false
	if u := x.nodeLog.Unread; u.reread() != nil || u.Err() == nil {
		t.Error("it does not ask for a restart")
	}
	x.must(x.start())
	after, _ := os.ReadFile(x.path(CheckpointFile))
	if x.l.SavedBelow() < saved || string(after) != string(before) {
		t.Errorf("it has %d instances of %d", x.l.SavedBelow(), saved)
	}
}

// The segments that a large state has filled stay while it is large, and go after it has shrunk.
func TestSurplusSegmentsGo(t *testing.T) {
	x := newTestLearner(t)
	x.app = new(worker)
	x.must(x.start())
	x.settle()
	for x.nodeLog.WAL.Stats(0).DiskBytes < 12*testSegment {
		x.turn()
	}
	surplusAfter := func() (polls int) {
		x.RequestCheckpoint()
		for range 10 {
			x.turn()
		}
		for polls = 1; polls < 100 && !x.nodeLog.PollSurplus(); polls++ {
		}
		return polls
	}
	if polls := surplusAfter(); polls != 100 {
		t.Errorf("a large state has a surplus after %d polls", polls)
	}
	x.State = nil
	if polls := surplusAfter(); polls != surplusPolls {
		t.Errorf("an empty state has a surplus after %d polls", polls)
	}
}
