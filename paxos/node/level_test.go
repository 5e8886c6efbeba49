package node

import (
	"slices"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
)

// raise has the next instance raise the application's level to 1.
func (x *exchange) raise(ids ...paxos.NodeID) {
	x.chooseValue(&paxos.Value{Data: []byte{4: 1, 7: 0}}, 0, ids...)
}

func atLevel1(_ paxos.NodeID, s *Spec) { s.Level = 1 }

// A checkpoint follows each rise of the cluster version. An older program runs, but delivers
// nothing and leaves the checkpoint unchanged. The newer one resumes from it.
func TestOlderProgramOnANewerDisk(t *testing.T) {
	x := newExchange(t, cluster.StorageWAL, atLevel1)
	for range 5 {
		x.choose(0, 5)
	}
	for range 100 {
		x.pass(5)
	}
	if n := x.diaries[5].frozen; n != 0 {
		t.Fatalf("%d checkpoints before the rise", n)
	}
	x.raise(5)
	for range 100 {
		x.pass(5)
	}
	if n := x.diaries[5].frozen; n != 1 {
		t.Fatalf("%d checkpoints after the rise", n)
	}
	x.choose(0, 5)
	for range 100 {
		x.pass(5)
	}
	want := slices.Clone(x.diaries[5].entries)
	for _, level := range []uint32{0, 1} {
		r := x.learners[5]
		r.Close()
		x.start(5, r.spec.File, func(_ paxos.NodeID, s *Spec) {
			s.StateDir, s.Level = r.spec.StateDir, level
		})
		for range 100 {
			x.pass(5)
		}
		l, got := x.learner(5), x.diaries[5].entries
		if may := x.roleOf(5).transfer.MayCheckpoint(l); may != (level == 1) {
			t.Errorf("at level %d it may write a checkpoint: %v", level, may)
		}
		if level == 0 && (l.Outdated() == nil || len(got) > 0 || x.diaries[5].frozen > 0) {
			t.Errorf("the older program has %d values and made %d checkpoints: %v", len(got),
				x.diaries[5].frozen, l.Outdated())
		}
		if level == 1 && (l.Outdated() != nil || !slices.Equal(got, want)) {
			t.Errorf("the newer program has %d values of %d: %v", len(got), len(want), l.Outdated())
		}
	}
}

// A learner stops at a snapshot above its own feature level. Its application keeps its state.
func TestOfferAboveTheLevel(t *testing.T) {
	x := newExchange(t, cluster.StorageMemory, func(id paxos.NodeID, s *Spec) {
		if id != 7 {
			s.Level = 1
		}
	})
	x.choose(0, 5, 7)
	x.choose(0, 5, 7)
	x.raise(5)
	for range 300 {
		x.choose(0, 5)
	}
	for range 40 {
		x.pass(5, 7)
	}
	x.choose(300, 5, 7) // learner 7 hears of the low watermark
	taker := x.roleOf(7).transfer
	for k := 0; x.learner(7).Outdated() == nil || taker.Taking(); k++ {
		if x.pass(5, 7); k == 100_000 {
			t.Fatalf("after 10 s it still takes the state: %v", x.learner(7).Outdated())
		}
	}
	if got := x.diaries[7].entries; len(got) != 1 || x.learner(7).Frozen() {
		t.Errorf("the application has %d values, and waits for a state: %v", len(got),
			x.learner(7).Frozen())
	}
}
