package storage

import (
	"cmp"
	"errors"
	"io"
	"testing"

	"wirepaxos/internal/sys"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/shell/config"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/wal"
)

// The size of a checkpoint decides when the next one is due. The frozen state is released once the
// checkpoint is written, also after a failed attempt.
func TestCheckpointIsMeasured(t *testing.T) {
	f := cluster.New()
	f.Window, f.ValueBytes = 1<<12, 1<<20
	f.Nodes = []cluster.Node{cluster.NewNode(1, cluster.Replica)}
	dir, err := statedir.OpenState(t.TempDir(), f.Cluster, f.Group, 1)
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	var writers Writers
	defer writers.Close()
	l, sizes := paxos.NewLearner(config.Learner(f, 1, config.MTU(f)), 0), config.DefaultSizes()
	j, err := OpenJournal(&JournalConfig{File: f, Log: &NodeLog{Dir: dir, OpenStore: writers.Open,
		Config: config.WAL(f, 1, &sizes, config.MTU(f), sys.Random)}}, l)
	if err != nil {
		t.Fatal(err)
	}
	now := paxos.Time(0)
	for _, size := range []int64{300_000, 1000} {
		j.BeginCheckpoint(l)
		failure := errors.New("no space left on device")
		j.save.write = func(w io.Writer) error {
			_, err := w.Write(make([]byte, size))
			err, failure = cmp.Or(failure, err), nil
			return err
		}
		for i := 0; j.Saving() && i < 2000; i++ {
			now += 1e6
			j.Poll(now, l, func(w *wal.Work) { _ = w.Do() }) // Poll reads the outcome
		}
		if got := j.next.size; j.Saving() || got < size || got > size+1000 {
			t.Errorf("%d bytes are counted of a state of %d; under way: %v", got, size, j.Saving())
		}
		if j.save.write != nil {
			t.Error("the frozen state stays in memory")
		}
	}
}

func TestEvidenceNeedsFreeSpace(t *testing.T) {
	dir := t.TempDir()
	if err := checkFreeSpace(dir, 1); err != nil {
		t.Error(err)
	}
	if checkFreeSpace(dir, 1<<62) == nil {
		t.Error("any size fits the disk")
	}
}
