package wal

import (
	"errors"
	"io"
	"os"
	"strings"
	"testing"
	"testing/iotest"

	"golang.org/x/sys/unix"

	"wirepaxos/paxos"
)

// The log stops growing where the next checkpoint's space begins, and goes on when there is more.
func TestLogLeavesItsReserve(t *testing.T) {
	x := newOnFiles(t)
	x.cfg.Reserve = func(int64) int64 { return 5e6 }
	x.choose(0, 3)
	x.settle()
	segments := x.Stats(0).Segments
	x.files.free = 5e6 + int64(x.cfg.Segment) - 1
	x.choose(3, 12)
	if s := x.Stats(0); s.Segments != segments || !x.IsFull() ||
		!strings.Contains(s.Full, "5 MB must stay free") {
		t.Fatalf("with %d segments before: %+v", segments, s)
	}
	x.files.free++
	x.now += createAgainNs
	if x.settle(); x.IsFull() {
		t.Errorf("it stays full: %+v", x.Stats(0))
	}
}

// Free segments give their space back, also across a restart, and take it again when needed.
func TestShrinkDiscardsFreeSegments(t *testing.T) {
	x := newOnFiles(t)
	allocated := func() (n int) {
		for segment := 1; segment <= int(x.next.made); segment++ {
			var stat unix.Stat_t
			x.must(unix.Stat(x.files.Path(segment), &stat))
			if stat.Size != int64(x.cfg.Segment) { // an earlier release would set the log aside
				t.Errorf("segment %d has %d bytes", segment, stat.Size)
			}
			if stat.Blocks > 0 {
				n++
			}
		}
		return n
	}
	x.choose(0, 80)
	x.NoteCheckpoint(60)
	x.settle()
	before, made := allocated(), x.next.made
	x.Shrink()
	x.settle()
	r := x.restart()
	x.Log = r.Log()
	x.NoteCheckpoint(60)
	if got := instancesIn(t, r.History(60)); allocated() > before-5 || len(got) != 20 ||
		x.Stats(0).Segments != allocated() || r.Lost() != nil || r.Hole(0) != nil {
		t.Fatalf("%d of %d segments stay, and the instances %v: %+v, %v, %v", allocated(), before,
			got, x.Stats(0), r.Lost(), r.Hole(0))
	}
	x.choose(80, 120)
	x.settle()
	if got := instancesIn(t, x.restart().History(60)); len(got) != 60 || x.next.made != made ||
		x.Stats(0).Segments != allocated() {
		t.Errorf("%d segments of %d, with the instances %v", x.next.made, made, got)
	}
}

// A write that a full disk refuses gets the space of the free segments.
func TestRefusedWriteShrinksTheLog(t *testing.T) {
	x := newOnFiles(t)
	x.choose(0, 80)
	x.settle()
	x.NoteCheckpoint(60)
	before := x.Stats(0).Segments
	x.files.endFails = true
	for i := paxos.Instance(80); x.Health(0).Full == ""; i++ {
		x.accept(i, batchOf(i), 80)
	}
	if after := x.Stats(0).Segments; after > before-3 {
		t.Errorf("%d of %d segments stay", after, before)
	}
}

// An error of the disk, at any byte, is not reported as damage.
func TestUnreadableCheckpointIsNotDamaged(t *testing.T) {
	d := nodeDir{t, t.TempDir()}
	d.checkpoint(5, 20)
	data, err := os.ReadFile(d.path("n.checkpoint"))
	d.must(err)
	for n := range len(data) + 1 {
		_, err := VerifyCheckpoint(io.MultiReader(strings.NewReader(string(data[:n])),
			iotest.ErrReader(unix.EIO)), io.Discard)
		if errors.Is(err, ErrCheckpoint) || !errors.Is(err, unix.EIO) {
			t.Errorf("at byte %d: %v", n, err)
		}
	}
}

// A write that the file system refuses with O_DIRECT goes through the page cache. Here an odd
// length stands for a disk with larger sectors.
func TestDirectWriteFallsBack(t *testing.T) {
	d := nodeDir{t, t.TempDir()}
	file, err := openDirect(d.path("f"), os.O_RDWR|os.O_CREATE)
	d.must(err)
	defer file.Close()
	if _, err := file.WriteAt([]byte("odd"), 1); err == nil {
		t.Skip("this file system takes any write with O_DIRECT")
	}
	if _, err := (direct{file}).WriteAt([]byte("odd"), 1); err != nil {
		t.Error(err)
	}
}
