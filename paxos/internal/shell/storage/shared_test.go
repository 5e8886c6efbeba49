package storage

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/outbox"
)

// turn is a step of the learner as its node makes it, and one operation of the writer.
func (x *testLearner) turn() {
	out := outbox.NewOutboxOf(8, 256)
	out.Log, out.Room = make([]paxos.Record, 0, 1), 1<<20
	x.BeforeStep(x.now, x.l, out)
	next, _, _ := x.l.Delivered()
	x.l.CatchUp([]paxos.Record{{Instance: next, Data: fmt.Appendf(nil, "<value %d>", next)}}, out)
	x.AfterStep(x.l, out)
	if !x.Saving() && x.WantsCheckpoint(x.l) {
		x.BeginCheckpoint(x.l)
	} else {
		x.poll()
	}
	x.now += 1e6
	x.writeOnce()
}

// settle lets the learner deliver a few instances, and write a checkpoint among them.
func (x *testLearner) settle() {
	x.RequestCheckpoint()
	for range 20 {
		x.turn()
	}
}

// A start says what it has lost and where. The damaged segment stays until the state is safe.
func TestHoleIsALoss(t *testing.T) {
	x := newTestLearner(t)
	x.settle()
	hole := x.l.SavedBelow() + 5
	for range 12 {
		x.turn()
	}
	x.sync()
	x.sync()
	paths, _ := filepath.Glob(x.path("log-*"))
	damaged := ""
	for _, path := range paths {
		data, _ := os.ReadFile(path)
		if at := bytes.Index(data, fmt.Appendf(nil, "<value %d>", hole)); at >= 0 {
			data[at], damaged = '!', path
			x.must(os.WriteFile(path, data, 0o600))
		}
	}
	x.must(x.start())
	if at := x.l.SavedBelow(); x.Resumed || at > hole || at < hole-3 ||
		!strings.Contains(fmt.Sprint(x.Corruption), damaged+" is damaged at offset") {
		t.Fatalf("it starts at %d, with a hole at %d: %v", at, hole, x.Corruption)
	}
	for range 300 {
		x.turn()
	}
	if !x.has("!value") {
		t.Error("the damaged segment is recycled while the loss is pending")
	}
	x.hearLeader(x.l.SavedBelow())
	for range 5 {
		x.turn()
	}
	if x.Corruption != nil || x.last.at <= hole {
		t.Errorf("the checkpoint is at %d: %v", x.last.at, x.Corruption)
	}
}

func TestMissingCheckpointIsALoss(t *testing.T) {
	x := newTestLearner(t)
	x.toFormat1("only in the checkpoint")
	x.must(x.start())
	x.settle()
	x.must(os.Remove(x.path(CheckpointFile)))
	if x.must(x.start()); x.Resumed || x.Corruption == nil {
		t.Errorf("it starts at instance %d without a word", x.l.SavedBelow())
	}
}

// Between two checkpoints the log grows by the size of the state, or by twice that on a disk with
// room for it.
func TestCheckpointIsDueBySize(t *testing.T) {
	for _, c := range []struct{ free, times int64 }{{7e6, 1}, {8e6, 2}} {
		x := newTestLearner(t)
		x.app = new(worker)
		x.must(x.start())
		x.free = c.free
		x.settle()
		at, from := x.last.at, x.due.growth
		for turns := 0; x.last.at == at && turns < 10_000; turns++ {
			x.turn()
		}
		if over := x.due.growth - from - c.times*x.last.size; over < 0 || over > testSegment {
			t.Errorf("with %d bytes free a checkpoint of %d is due after %d bytes of log", c.free,
				x.last.size, x.due.growth-from)
		}
	}
}

// A learner that has heard nothing may run with a wrong cluster file. A checkpoint would keep it
// from starting with the right one.
func TestNoCheckpointOfAnEmptyState(t *testing.T) {
	x := newTestLearner(t)
	if x.RequestCheckpoint(); x.WantsCheckpoint(x.l) {
		t.Error("it wants a checkpoint before it has heard of any instance")
	}
	if x.fill("value", 1); !x.WantsCheckpoint(x.l) {
		t.Error("the request is lost")
	}
}
