package wal

import (
	"bytes"
	"math/rand/v2"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"wirepaxos/paxos"
)

// A write that ends before an earlier one confirms nothing. After a failed one, none ever does.
func TestWritesAreConfirmedInOrder(t *testing.T) {
	for _, first := range []error{nil, errFull, errBroken} {
		x := newShared(t)
		written, ops := x.Written(), x.inFlight(0, 1)
		if x.Finish(ops[1], x.now, nil); x.Written() != written || x.Newest() != 0 {
			t.Errorf("position %d and group %d count too early", x.Written(), x.Newest())
		}
		if x.Finish(ops[0], x.now, first); (x.Written() == written) == (first == nil) {
			t.Errorf("%v: position %d", first, x.Written())
		}
		if x.settle(); (x.Written() == x.Appended()) == (first == errBroken) {
			t.Errorf("%v: in the end %d of %d bytes", first, x.Written(), x.Appended())
		}
	}
}

// Intact groups behind a torn one are cut. The learner must not rely on them, since they may be
// overwritten. Nor may they make a hole of the torn one if the log goes on in another segment.
func TestCutGroupsStayCut(t *testing.T) {
	x := newShared(t)
	x.choose(0, 1)
	x.settle()
	x.accept(1, batchOf(1), 0)
	x.inFlight(2)
	x.deliver(1, batchOf(1), true)
	x.inFlight(3)
	clear(x.find(batchOf(2)))
	r := x.salvage()
	if got := instancesIn(t, r.History(0)); len(got) != 1 {
		t.Errorf("the learner gets %v", got)
	}
	x.Log = r.Log()
	x.Rotate()
	x.accept(4, batchOf(4), 0)
	x.settle()
	for _, s := range x.salvage().found {
		if s.hole != 0 {
			t.Errorf("a hole in %+v", s)
		}
	}
}

// voteTimes appends a vote every 50 µs for a second, and returns the median time until one is
// written, and the number of writes. A write takes diskNs, after all earlier ones if serial.
func voteTimes(t *testing.T, diskNs int64, serial bool) (medianNs int64, writes uint64) {
	x := &shared{t: t, disk: newMemory(1 << 25)}
	var err error
	x.Log, err = New(x.disk, Config{Largest: 100, Memory: 1 << 16, Segment: x.disk.size,
		Writes: MaxWrites, Draw: rand.Uint64}, paxos.LogState{})
	x.must(err)
	x.Rotate()
	x.settle()
	var ops []Op
	var ends, times []int64
	size, began, random := uint64(paxos.LogSize(0)), x.now, rand.New(rand.NewPCG(1, 2))
	for ; x.now < began+1e9; x.now += 10_000 {
		if (x.now-began)%50_000 == 0 {
			x.Append(vote(0, nil), 0)
		}
		if k := slices.IndexFunc(ends, func(end int64) bool { return end <= x.now }); k >= 0 {
			x.Finish(ops[k], x.now, nil)
			ops, ends = slices.Delete(ops, k, k+1), slices.Delete(ends, k, k+1)
		}
		for uint64(len(times))*size < x.Written() {
			times = append(times, x.now-began-int64(len(times))*50_000)
		}
		if op, ok := x.Next(x.now); ok {
			start := x.now
			if serial && len(ends) > 0 {
				start = slices.Max(ends)
			}
			ops, ends = append(ops, op), append(ends, start+diskNs*(95+random.Int64N(11))/100)
		}
	}
	slices.Sort(times)
	return times[len(times)/2], x.Stats(0).Groups
}

// One write at a time takes 1.5 times the disk's time under load. Writes overlap where that gains.
func TestOverlapFollowsTheDisk(t *testing.T) {
	if median, _ := voteTimes(t, 1e6, false); median > 1.2e6 {
		t.Errorf("a network disk of 1 ms: %d ns", median)
	}
	if median, _ := voteTimes(t, 1e6, true); median > 1.6e6 {
		t.Errorf("a disk of 1 ms with one queue: %d ns", median)
	}
	if _, writes := voteTimes(t, 250_000, false); writes > 4100 {
		t.Errorf("a fast disk: %d writes", writes)
	}
}

// slowStore takes a millisecond longer for a write, and tells when two overlap.
type slowStore struct {
	Store
	mu           sync.Mutex
	begun, ended int
	overlapped   chan struct{}
	once         sync.Once
}

func (s *slowStore) Write(segment int, offset int64, b []byte) error {
	s.mu.Lock()
	if s.begun++; s.begun > s.ended+1 {
		s.once.Do(func() { close(s.overlapped) })
	}
	s.mu.Unlock()
	time.Sleep(time.Millisecond)
	err := s.Store.Write(segment, offset, b)
	s.mu.Lock()
	defer s.mu.Unlock()
	s.ended++
	return err
}

// The workers of a Writer overlap on real files, and leave a closed log with every vote.
func TestWorkersOverlap(t *testing.T) {
	c := largeConfig
	c.Writes = MaxWrites
	files, err := OpenDir(t.TempDir(), "x", c.Segment)
	if err != nil {
		t.Fatal(err)
	}
	defer files.Close()
	l, err := New(files, c, paxos.LogState{})
	if err != nil {
		t.Fatal(err)
	}
	l.Rotate()
	slow := &slowStore{Store: files, overlapped: make(chan struct{})}
	w, votes := Start(l, slow, false, func() {}), 0
	for left := 500; left > 0; votes++ {
		awaitRoom(t, l, w, 100)
		l.Append(vote(paxos.Instance(votes), batchOf(paxos.Instance(votes))), 0)
		w.Wake()
		time.Sleep(50 * time.Microsecond)
		select {
		case <-slow.overlapped:
			left--
		default:
			if votes > 100_000 {
				t.Fatal("no writes overlap")
			}
		}
	}
	w.Stop()
	r, err := Recover(files, c)
	if err != nil || r.newest().length != 0 {
		t.Fatalf("the log was not closed: %v", err)
	}
	_ = r.Replay(func(*paxos.Record) error { votes--; return nil })
	if votes != 0 {
		t.Errorf("%d votes are missing", votes)
	}
}

// A write beside another has a descriptor of its own, of the same file even if that is renamed.
func TestWriteBesideAnother(t *testing.T) {
	files, err := OpenDir(t.TempDir(), "x", BlockSize)
	if err != nil {
		t.Fatal(err)
	}
	defer files.Close()
	files.writing.Lock()
	for segment := 1; segment <= 2; segment++ {
		block, moved := alignedBytes(BlockSize), files.Path(segment)+".moved"
		block[0] = byte(segment)
		if files.Create(segment) != nil || os.Rename(files.Path(segment), moved) != nil {
			t.Fatal("no segment")
		}
		err := files.Write(segment, 0, block)
		if got, _ := os.ReadFile(moved); err != nil || !bytes.Equal(got, block) {
			t.Errorf("segment %d is not written: %v", segment, err)
		}
	}
}
