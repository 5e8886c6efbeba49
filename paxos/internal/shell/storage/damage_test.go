package storage

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/sys"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/outbox"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/config"
	"wirepaxos/paxos/internal/shell/statedir"
	"wirepaxos/paxos/internal/shell/statefile"
	"wirepaxos/paxos/transfer"
	"wirepaxos/paxos/wal"
)

const testSegment = 1 << 17

// testLearner is a learner with a journal on real files.
type testLearner struct {
	service Service // of app; may be nil
	*Journal
	t     *testing.T
	file  *cluster.File
	dir   *statedir.State
	l     *paxos.Learner
	app   transfer.State
	now   paxos.Time
	steps int // changes of the directory until a start crashes; negative: it does not

	free       int64 // bytes that the disk reports
	unreadable bool  // reads of the checkpoint fail
	lossErr    error // of reads of the loss record
}

func newTestLearner(t *testing.T) *testLearner {
	f := cluster.New()
	f.Storage = cluster.StorageWAL
	f.Window = 1 << 8
	f.ValueBytes = 1 << 20
	f.Sessions = 16
	f.Nodes = []cluster.Node{cluster.NewNode(1, cluster.Replica)}
	x := &testLearner{t: t, file: f, steps: -1, free: 1 << 40}
	host, err := statedir.OpenState(t.TempDir(), f.Cluster, f.Group, 1)
	x.must(err)
	t.Cleanup(func() { host.Close() })
	x.dir = statedir.NewState(crashingDisk{host.Disk(), x}, host.Dir(), f.Cluster, f.Group, 1)
	x.must(x.start())
	return x
}

func (x *testLearner) must(err error) {
	x.t.Helper()
	if err != nil {
		x.t.Fatal(err)
	}
}

var errCrash = errors.New("the process has crashed")

func (x *testLearner) step(change func() error) error {
	if x.steps == 0 {
		return errCrash
	}
	x.steps--
	return change()
}

type crashingDisk struct {
	statefile.Disk
	x *testLearner
}

func (d crashingDisk) Rename(from, to string) error {
	return d.x.step(func() error { return d.Disk.Rename(from, to) })
}

func (d crashingDisk) Open(path string) (io.ReadCloser, error) {
	if d.x.unreadable && strings.HasSuffix(path, CheckpointFile) {
		return io.NopCloser(iotest.ErrReader(unix.EIO)), nil
	}
	if d.x.lossErr != nil && strings.HasSuffix(path, "-loss") {
		return io.NopCloser(iotest.ErrReader(d.x.lossErr)), nil
	}
	return d.Disk.Open(path)
}

type crashingStore struct {
	*wal.Files
	x *testLearner
}

func (s crashingStore) Create(segment int) error {
	return s.x.step(func() error { return s.Files.Create(segment) })
}

func (s crashingStore) Write(segment int, offset int64, b []byte) error {
	return s.x.step(func() error { return s.Files.Write(segment, offset, b) })
}

func (s crashingStore) Discard(segment int) error {
	return s.x.step(func() error { return s.Files.Discard(segment) })
}

func (s crashingStore) Free() (int64, error) { return s.x.free, nil }

// SetAside crashes after the first segment.
func (s crashingStore) SetAside() error {
	if s.x.steps == 0 {
		s.x.must(os.Rename(s.Path(1), s.Path(1)+damagedEnding))
	}
	return s.x.step(s.Files.SetAside)
}

func (x *testLearner) start() (err error) {
	f, sizes := x.file, config.Sizes{LogMemory: 1 << 14, LogSegment: testSegment}
	log := &NodeLog{Dir: x.dir, Config: config.WAL(f, 1, &sizes, 256, sys.Random),
		OpenStore: func(s *statedir.State, role cluster.Roles) (wal.Store, error) {
			files, err := wal.OpenDir(s.Dir(), LogBase(s, role), testSegment)
			x.must(err)
			x.t.Cleanup(func() { files.Close() })
			return crashingStore{files, x}, nil
		}}
	x.l = paxos.NewLearner(config.Learner(f, 1, config.MTU(f)), x.now)
	x.Journal, err = OpenJournal(&JournalConfig{File: f, Log: log, Now: x.now, State: x.app,
		Service: x.service}, x.l)
	return err
}

func (x *testLearner) poll() {
	x.BeforeStep(x.now, x.l, outbox.NewOutboxOf(0, 0))
	x.Poll(x.now, x.l, func(w *wal.Work) { x.must(w.Do()) })
}

// writeOnce does one operation of the log's writer.
func (x *testLearner) writeOnce() {
	if op, ok := x.nodeLog.WAL.Next(x.now); ok {
		x.nodeLog.WAL.Done(x.now, op.Do(x.nodeLog.Store))
	}
}

func (x *testLearner) sync() {
	for range 4 {
		x.now += 20e6
		x.writeOnce()
	}
	x.poll()
}

// deliver delivers the next instance, and does not sync it.
func (x *testLearner) deliver(text string) {
	out := outbox.NewOutboxOf(8, 256)
	out.Log, out.Room = make([]paxos.Record, 0, 1), x.Log().WAL.Room()
	next, _, _ := x.l.Delivered()
	x.l.CatchUp([]paxos.Record{{Instance: next, Data: []byte(text)}}, out)
	x.AfterStep(x.l, out)
}

// fill delivers and syncs n instances. Sixteen of them fill a segment.
func (x *testLearner) fill(text string, n int) {
	for range n {
		x.deliver(text)
		x.sync()
	}
}

func (x *testLearner) checkpoint() {
	x.BeginCheckpoint(x.l)
	x.poll()
}

// hearLeader tells the learner where the log ends.
func (x *testLearner) hearLeader(end paxos.Instance) {
	m := paxos.Message{Kind: wire.KindHeartbeat, From: 1, Ballot: wire.MakeBallot(1, 1),
		High: end}
	x.l.Step(x.now, []paxos.Message{m, m}, outbox.NewOutboxOf(64, 1024))
	x.poll()
}

func (x *testLearner) path(ending string) string {
	return filepath.Join(x.dir.Dir(), x.dir.Base()+"."+ending)
}

// flip flips a bit in the first header of a file, and returns the new content.
func (x *testLearner) flip(ending string) string {
	data, err := os.ReadFile(x.path(ending))
	x.must(err)
	data[20] ^= 1
	x.must(os.WriteFile(x.path(ending), data, 0o600))
	return string(data)
}

// has reports whether any file contains text.
func (x *testLearner) has(text string) bool {
	paths, _ := filepath.Glob(x.path("*"))
	for _, path := range paths {
		if data, _ := os.ReadFile(path); bytes.Contains(data, []byte(text)) {
			return true
		}
	}
	return false
}

// Two starts in a row find damage, and both crash after the same number of steps.
func TestDamagedFilesSurviveCrashingStarts(t *testing.T) {
	for steps, crashed := 0, true; crashed; steps++ {
		x := newTestLearner(t)
		var kept []string
		for round := range 2 {
			last := fmt.Sprint("in the second segment of journal ", round)
			x.fill("early", 1+round)
			x.checkpoint()
			x.toFormat1(append(slices.Repeat([]string{"value"}, 16), last)...)
			kept = append(kept, last, x.flip("learner.log-1"), x.flip(CheckpointFile))
			x.steps = steps
			crashed = x.start() != nil
			x.steps = -1
			x.must(x.start())
			if x.Resumed || !strings.Contains(fmt.Sprint(x.Corruption), x.path("*.damaged")) {
				t.Errorf("crash at step %d: resumed: %v: %v", steps, x.Resumed, x.Corruption)
			}
		}
		for i, content := range kept {
			if !x.has(content) {
				t.Errorf("crash at step %d: file %d is gone", steps, i)
			}
		}
	}
}

func TestDamagedFilesAreBounded(t *testing.T) {
	x := newTestLearner(t)
	var kept []string
	for n := range maxDamaged + 1 {
		x.toFormat1("value")
		kept = append(kept, x.flip("learner.log-1"))
		if err := x.start(); (err != nil) != (n == maxDamaged) {
			t.Fatalf("start with %d versions kept: %v", n, err)
		}
	}
	for i, content := range kept {
		if !x.has(content) {
			t.Errorf("journal %d is gone", i)
		}
	}
}

func TestLossEndsWhenTheStateIsSafe(t *testing.T) {
	x := newTestLearner(t)
	x.toFormat1("value", "value")
	first := x.flip("learner.log-1")
	x.must(x.start())
	x.fill("value", 1)
	x.hearLeader(2)
	if x.Corruption == nil {
		t.Error("the warning ends before the learner has caught up")
	}
	x.deliver("value")
	x.hearLeader(2)
	if x.Corruption == nil {
		t.Error("the warning ends before the state is on disk")
	}
	x.sync()
	x.must(x.Corruption)
	x.must(x.start())
	if !x.Resumed || !x.has(first) {
		t.Errorf("resumed: %v, the damaged journal is kept: %v", x.Resumed, x.has(first))
	}
	x.toFormat1("value")
	second := x.flip("learner.log-1")
	x.must(x.start())
	if x.has(first) || !x.has(second) {
		t.Errorf("kept are the resolved loss: %v, the new one: %v", x.has(first), x.has(second))
	}
}

func TestJournalBehindADamagedCheckpointStays(t *testing.T) {
	x := newTestLearner(t)
	x.fill("value", 20)
	x.checkpoint()
	x.fill("behind the checkpoint", 1)
	x.flip(CheckpointFile)
	x.must(x.start())
	for range 4 {
		x.fill("value", 16)
		x.checkpoint()
	}
	if !x.has("behind the checkpoint") || x.WantsCheckpoint(x.l) {
		t.Errorf("the journal is recycled, or a checkpoint is due: %v", x.WantsCheckpoint(x.l))
	}
}

// A journal without any valid header is not taken for a first start.
func TestJournalWithoutHeaders(t *testing.T) {
	for _, fill := range []string{"\x00", "x"} {
		x, content := newTestLearner(t), strings.Repeat(fill, testSegment)
		x.fill("value", 1)
		x.checkpoint()
		x.toFormat1()
		x.must(os.WriteFile(x.path("learner.log-1"), []byte(content), 0o600))
		x.must(x.start())
		if x.Resumed || !x.has(content) {
			t.Errorf("full of %q: resumed: %v, kept: %v", fill, x.Resumed, x.has(content))
		}
	}
}

// A loss record with a bad block counts as pending. A new loss is still written to it.
func TestUnreadableLossRecord(t *testing.T) {
	x := newTestLearner(t)
	x.fill("value", 1)
	x.checkpoint()
	x.must(x.Loss.write(resolvedLoss))
	x.lossErr = unix.ENOMEM
	if _, err := ReadLoss(x.dir, cluster.Learner, 1); !errors.Is(err, unix.ENOMEM) {
		t.Errorf("an error that is no bad block: %v", err)
	}
	x.lossErr = unix.EIO
	if x.must(x.start()); !x.Loss.Pending() {
		t.Error("no loss is pending")
	}
	x.flip(CheckpointFile)
	x.must(x.start())
	x.lossErr = nil
	if x.must(x.start()); !strings.Contains(fmt.Sprint(x.Loss.Err()), CheckpointFile) {
		t.Errorf("the new loss is not on disk: %v", x.Loss.Err())
	}
}
