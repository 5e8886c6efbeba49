package wal

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/outbox"
)

// onFiles is a log of version 2 on real files, on a disk whose faults the test chooses.
type onFiles struct {
	shared
	dir   nodeDir
	files *faultyFiles
}

type faultyFiles struct {
	*Files
	free       int64
	endFails   bool
	unreadable map[place]bool
}

func (f *faultyFiles) Free() (int64, error) { return f.free, nil }

func (f *faultyFiles) WriteEnd(b []byte) error {
	if f.endFails {
		return errFull
	}
	return f.Files.WriteEnd(b)
}

func (f *faultyFiles) Read(segment int, b []byte) error {
	err := f.Files.Read(segment, b)
	for at := range f.unreadable {
		if int(at.segment) == segment {
			block := b[at.offset():][:BlockSize]
			clear(block[copy(block, unreadable):])
		}
	}
	return err
}

func newOnFiles(t *testing.T) *onFiles {
	x := &onFiles{dir: nodeDir{t, t.TempDir()}, files: &faultyFiles{free: 1 << 40}}
	x.t = t
	x.open()
	var err error
	x.Log, err = New(x.files, smallConfig(2000), paxos.LogState{Seat: 1})
	x.must(err)
	x.Rotate()
	x.settle()
	return x
}

func (x *onFiles) open() {
	files, err := OpenDir(x.dir.dir, "n", smallConfig(2000).Segment)
	x.must(err)
	x.t.Cleanup(func() { files.Close() })
	x.files.Files, x.other = files, x.files
}

// restart returns what the next start finds.
func (x *onFiles) restart() *Recovery {
	x.t.Helper()
	x.open()
	return x.salvage()
}

// edit changes the segment with the newest group commit.
func (x *onFiles) edit(change func(segment []byte) []byte) {
	path := x.files.Path(int(x.next.at.segment))
	data, err := os.ReadFile(path)
	x.must(err)
	x.must(os.WriteFile(path, change(data), 0o600))
}

// contents returns the bytes of all files.
func (x *onFiles) contents() (all []byte) {
	paths, _ := filepath.Glob(x.dir.path("*"))
	for _, path := range paths {
		data, err := os.ReadFile(path)
		x.must(err)
		all = append(all, data...)
	}
	return all
}

// Whichever byte of an acknowledged last group commit is damaged, the next start does not take the
// log for complete.
func TestDamagedLastGroupIsADoubt(t *testing.T) {
	x := newShared(t)
	x.choose(0, 30)
	x.settle()
	x.accept(30, batchOf(30), 28)
	x.must(x.disk.Sync())
	if err := x.salvage().Doubt(); err != nil {
		t.Fatal("an intact log is in doubt: ", err)
	}
	block := x.find(batchOf(30))
	for at := range headerSize2 + 100 {
		block[at] ^= 1 << (at % 8)
		if r := x.salvage(); r.Doubt() == nil || r.Lost() != nil {
			t.Errorf("a bit in byte %d: doubt %v, lost %v", at, r.Doubt(), r.Lost())
		}
		block[at] ^= 1 << (at % 8)
	}
	x.settle()
	block = x.disk.segments[int(x.next.previous.segment)][x.next.previous.offset():]
	for _, at := range []int{offSequence, 1000} { // the closing group commit has no vote
		block[at] ^= 1
		if err := x.salvage().Doubt(); err != nil {
			t.Errorf("a bit in byte %d of an empty group: %v", at, err)
		}
		block[at] ^= 1
	}
}

// The doubt is on disk before its cause is overwritten, and lasts until it is ended.
func TestDoubtOutlastsRestarts(t *testing.T) {
	x := newOnFiles(t)
	x.accept(0, batchOf(0), 0)
	x.dir.flip("n.log-*", batchOf(0))
	x.Log, x.files.endFails = x.restart().Log(), true
	before := x.contents()
	if x.accept(1, batchOf(1), 0); !bytes.Equal(before, x.contents()) || x.Health(0).Full == "" {
		t.Fatalf("the log goes on without a record of its doubt: %+v", x.Health(0))
	}
	x.files.endFails = false
	x.settle()
	r := x.restart()
	if r.Doubt() == nil || r.Torn() != "" {
		t.Fatalf("doubt %v, torn %q", r.Doubt(), r.Torn())
	}
	x.Log = r.Log()
	x.settle()
	x.Append(nil, 2)
	x.EndDoubt()
	for op, ok := x.Next(x.now); ok; op, ok = x.Next(x.now) {
		x.Done(x.now, op.Do(x.files))
		if r = x.restart(); r.Doubt() == nil && r.State().Low != 2 {
			t.Error("the doubt ends before its low watermark is on disk")
		}
	}
	if r.Doubt() != nil {
		t.Error("the doubt has not ended")
	}
	x.dir.flip("n.end", []byte("WPEN"))
	if x.restart().Doubt() == nil {
		t.Error("a damaged end record hides a doubt")
	}
}

// The end record finds a loss that leaves no trace in the segments.
func TestEndRecordFindsALostEnd(t *testing.T) {
	zeroed := func(b []byte) []byte { return make([]byte, len(b)) }
	for name, harm := range map[string]func(*onFiles){
		"zeroed segment": func(x *onFiles) { x.edit(zeroed) },
		"empty segment":  func(x *onFiles) { x.edit(func([]byte) []byte { return nil }) },
		"missing segment": func(x *onFiles) {
			x.must(os.Remove(x.files.Path(int(x.next.at.segment))))
		},
		"zeroed groups after a clean stop": func(x *onFiles) {
			x.Close()
			x.settle()
			x.edit(func(b []byte) []byte { clear(b[BlockSize:]); return b })
		},
		"zeroed groups and note after a clean stop": func(x *onFiles) {
			x.Close()
			x.settle()
			x.edit(func(b []byte) []byte { clear(b[BlockSize:]); return b })
			block, err := x.files.ReadEnd()
			x.must(err)
			clear(block[endSize:])
			x.must(x.files.WriteEnd(block))
		},
	} {
		t.Run(name, func(t *testing.T) {
			x := newOnFiles(t)
			for i := paxos.Instance(0); i < 3 || x.next.at.block != 3; i++ {
				x.accept(i, batchOf(i), 0)
			}
			harm(x)
			r := x.restart()
			if r.Lost() == nil {
				t.Fatalf("no loss is found; doubt: %v", r.Doubt())
			}
			var err error
			x.Log, err = r.Reset(paxos.LogState{Identity: 9})
			x.must(err)
			x.settle()
			if r := x.restart(); r.Lost() != nil || r.State().Identity != 9 {
				t.Errorf("after the reset: identity %d, %v", r.State().Identity, r.Lost())
			}
		})
	}
}

// A file that ends behind the newest group commit may have had any number of group commits more.
func TestTruncatedEndIsALoss(t *testing.T) {
	x := newOnFiles(t)
	x.accept(0, batchOf(0), 0)
	x.accept(1, batchOf(1), 0)
	x.edit(func(b []byte) []byte { return b[:x.next.previous.offset()+100] })
	if r := x.restart(); r.Lost() == nil {
		t.Errorf("doubt %v, lost %v", r.Doubt(), r.Lost())
	}
}

// A spare segment holds nothing, so nothing is lost with it. The log goes on through it.
func TestSpareSegmentCostsNothing(t *testing.T) {
	size := int64(smallConfig(2000).Segment)
	for name, harm := range map[string]func(path string) error{
		"missing": os.Remove,
		"empty":   func(path string) error { return os.Truncate(path, 0) },
		"shorter": func(path string) error { return os.Truncate(path, size-100) },
		"longer":  func(path string) error { return os.Truncate(path, size+100) },
	} {
		t.Run(name, func(t *testing.T) {
			x := newOnFiles(t)
			x.choose(0, 3)
			x.settle()
			x.must(harm(x.files.Path(int(x.free[0].number))))
			for _, until := range []paxos.Instance{3, 60} {
				r := x.restart()
				if got := instancesIn(t, r.History(0)); r.Lost() != nil || r.Doubt() != nil ||
					len(got) != int(until) {
					t.Fatalf("lost %v, doubt %v, delivered %v", r.Lost(), r.Doubt(), got)
				}
				x.Log = r.Log()
				x.choose(until, 60)
				x.settle()
			}
		})
	}
}

// A block that cannot be read changes nothing on the disk, and its votes are back when it can.
func TestUnreadableVotesStay(t *testing.T) {
	x := newOnFiles(t)
	x.choose(0, 3)
	x.files.unreadable = map[place]bool{x.next.previous: true}
	x.settle()
	before, r := x.contents(), x.restart()
	var damage *DamageError
	if _, err := Recover(x.files, x.cfg); errors.As(err, &damage) || !errors.Is(err, unix.EIO) ||
		!errors.As(r.Lost(), &damage) || !damage.Unreadable || r.Reread()() == nil {
		t.Fatalf("Recover: %v; lost: %v", err, r.Lost())
	}
	var err error
	x.Log, err = r.Reset(paxos.LogState{Identity: 9})
	x.must(err)
	if _, ok := x.DeliveryRoom(); ok || x.write() > 0 || !bytes.Equal(before, x.contents()) {
		t.Fatal("the log is not paused")
	}
	x.files.unreadable = nil
	if again := x.restart(); r.Reread()() != nil || again.Lost() != nil || again.State().Seat != 1 {
		t.Errorf("the votes are not back: %+v, %v", again.State(), again.Lost())
	}
	x.Resume()
	if x.settle(); x.restart().State().Identity != 9 {
		t.Error("the log does not begin again")
	}
}

// The group commits that a reset could not see must not pass for later ones when they come back.
func TestResetOutranksUnreadableGroups(t *testing.T) {
	x := newOnFiles(t)
	x.Skip(MaxSkip)
	x.files.unreadable = map[place]bool{}
	for i := range paxos.Instance(5) {
		x.accept(i, batchOf(i), 0)
		x.files.unreadable[x.next.previous] = true
	}
	var err error
	x.Log, err = x.restart().Reset(paxos.LogState{Identity: 9})
	x.must(err)
	x.Resume()
	x.settle()
	x.files.unreadable = nil
	if s := x.restart().State(); s.Identity != 9 || s.Seat != 0 {
		t.Errorf("the old identity is back: %+v", s)
	}
}

// The last group commit may be whole although only its header can be read.
func TestUnreadableLastGroupIsNotTorn(t *testing.T) {
	x := newOnFiles(t)
	x.Append([]paxos.Record{{Kind: outbox.RecordAccept, Ballot: 1, Data: make([]byte, 2000)},
		{Kind: outbox.RecordAccept, Ballot: 1, Instance: 1, Data: make([]byte, 1900)}}, 0)
	x.write()
	x.files.unreadable = map[place]bool{{x.next.at.segment, x.next.at.block - 1}: true}
	var damage *DamageError
	if r := x.restart(); r.Torn() == "" || !errors.As(r.Lost(), &damage) || !damage.Unreadable {
		t.Errorf("torn %q, lost %v", r.Torn(), r.Lost())
	}
}

// A node that starts again and again on a disk that fails does not fill it.
func TestPausedResetsTakeNoSpace(t *testing.T) {
	x := newOnFiles(t)
	x.choose(0, 3)
	x.NoteSaved(3)
	x.settle()
	x.files.unreadable = map[place]bool{}
	for n := range uint32(20) {
		x.files.unreadable[place{n + 1, 2}] = true
	}
	made := x.next.made
	for range 5 {
		var err error
		x.Log, err = x.restart().Reset(paxos.LogState{})
		x.must(err)
	}
	if x.next.made != made+1 || !x.files.Discarded(int(made+1)) {
		t.Errorf("%d segments have become %d", made, x.next.made)
	}
}
