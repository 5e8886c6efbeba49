package delivery

import (
	"bytes"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/runs"
)

// archived is a log of events with an archive, and the runs of its state.
type archived struct {
	*EventWriter
	t        *testing.T
	file     *cluster.File
	shm, dir string
	free     int64
	runs     runs.Table
	warnings []string
}

func newArchived(t *testing.T) *archived {
	a := &archived{t: t, file: cluster.New(), shm: t.TempDir(), dir: t.TempDir(), free: 1 << 40}
	a.file.Storage = cluster.StorageWAL
	a.file.Cluster = 7
	a.runs.Base = HistoryOf(a.file, 0)
	a.start()
	t.Cleanup(a.stop)
	return a
}

func (a *archived) start() {
	d := DirectoryOf(a.dir, a.file, 1)
	d.Free = func() (int64, error) { return a.free, nil }
	var err error
	a.EventWriter, err = PublishEvents(Config{Name: "test", Dir: a.shm, Bytes: minBytes}, a.file, d,
		func(text string) { a.warnings = append(a.warnings, text) })
	if err != nil {
		a.t.Fatal(err)
	}
}

func (a *archived) stop() {
	if err := a.Close(); err != nil {
		a.t.Error(err)
	}
}

func (a *archived) restart() {
	a.stop()
	a.start()
}

func (a *archived) reboot() {
	a.shm = a.t.TempDir()
	a.restart()
}

func (a *archived) beginRun(run, first uint64) {
	a.runs.Begin(runs.Run{History: HistoryOf(a.file, run), First: first})
	a.BeginRun(&a.runs, first)
}

func (a *archived) emit(from, until uint64) {
	for ; from < until; from++ {
		a.Append(&a.runs, from, 0, textOf(from))
	}
}

func (a *archived) expect(oldest, next uint64) {
	a.t.Helper()
	l := mustOpen(a.t, a.shm)
	if first, end := l.Bounds(); first != oldest || end != next {
		a.t.Fatalf("the log has %d to %d, want %d to %d", first, end, oldest, next)
	}
	var v Value
	for ; oldest < next; oldest++ {
		history, _ := a.runs.Of(oldest)
		err := l.Read(oldest, &v)
		if err != nil || !bytes.Equal(v.Data, textOf(oldest)) || v.History != history {
			a.t.Fatalf("position %d has %+v: %v", oldest, v, err)
		}
	}
}

func (a *archived) files() (paths []string, size int64) {
	paths, _ = filepath.Glob(filepath.Join(a.dir, "*"))
	for _, path := range paths {
		if info, err := os.Stat(path); err == nil {
			size += info.Size()
		}
	}
	return paths, size
}

func TestArchiveOutlastsAReboot(t *testing.T) {
	a := newArchived(t)
	for at := uint64(0); at < 4000; at += 20 {
		if at%1500 == 0 {
			a.beginRun(at+1, at)
		}
		a.emit(at, at+20)
		a.Save()
	}
	oldest, _ := a.Bounds()
	if paths, size := a.files(); len(paths) > 24 || size > minBytes*5/4 {
		t.Errorf("%d files have %d bytes", len(paths), size)
	}
	a.emit(4000, 4010)
	a.reboot()
	first, _ := a.Bounds()
	if first > oldest+minBytes/bytesPerValue/chunks {
		t.Errorf("the log begins at %d, and began at %d", first, oldest)
	}
	a.expect(first, 4000)
}

func TestDamagedArchiveLeavesAGap(t *testing.T) {
	a := newArchived(t)
	a.emit(0, 500)
	a.Save()
	paths, _ := a.files()
	a.emit(500, 1000)
	a.Save()
	stored, err := os.ReadFile(paths[0])
	if err != nil {
		t.Fatal(err)
	}
	stored[len(stored)/2] ^= 1
	if err := os.WriteFile(paths[0], stored, 0o600); err != nil {
		t.Fatal(err)
	}
	a.reboot()
	a.expect(500, 1000)
	if len(a.warnings) != 1 || !strings.Contains(a.warnings[0], paths[0]) {
		t.Errorf("the warnings are %q", a.warnings)
	}
}

func TestArchiveGivesWayOnAFullDisk(t *testing.T) {
	a := newArchived(t)
	a.emit(0, 100)
	checkpoint := func(err error) (files int) {
		if got := a.SaveBefore(func(io.Writer) error { return err })(io.Discard); got != err {
			t.Errorf("the checkpoint ends with %v", got)
		}
		paths, _ := a.files()
		return len(paths)
	}
	for i, c := range []struct {
		free  int64
		err   error
		files int
	}{{1 << 40, nil, 1}, {minFree, nil, 0}, {1 << 40, nil, 1}, {1 << 40, unix.ENOSPC, 0},
		{1 << 40, nil, 0}, {1 << 40, nil, 1}} {
		a.free = c.free
		if got := checkpoint(c.err); got != c.files {
			t.Errorf("after checkpoint %d there are %d files", i, got)
		}
	}
	if len(a.warnings) != 2 {
		t.Errorf("the warnings are %q", a.warnings)
	}
}

// The state is put back to 10 events, and the log and the archive have 30.
func (a *archived) restore(between func()) {
	a.runs.Cut(10)
	between()
	a.Restore(&a.runs, 5)
	a.emit(5, 10)
	a.EndReplay(&a.runs, 10)
}

// The loop cuts the log during a save. It must not wait, and the save must not keep what was cut.
func TestCutDuringASave(t *testing.T) {
	a := newArchived(t)
	a.emit(0, 20)
	cut := sync.OnceFunc(func() { a.writer.rewind(10) })
	a.writer.archive.Free = func() (int64, error) {
		cut()
		return a.free, nil
	}
	a.writer.archive.save()
	if files := a.writer.archive.files; len(files) != 1 || files[0] != (span{0, 10}) {
		t.Errorf("the archive has %v", files)
	}
}

func TestLostEventsAreNotServed(t *testing.T) {
	for _, start := range []func(*archived){(*archived).restart, (*archived).reboot} {
		a := newArchived(t)
		a.beginRun(1, 0)
		a.emit(0, 30)
		a.Save()
		a.restore(func() { start(a) })
		a.expect(0, 10)
		a.beginRun(2, 10)
		a.emit(10, 12)
		a.Save()
		a.reboot()
		a.expect(0, 12)
	}
}

func TestReaderProvesItsPast(t *testing.T) {
	a := newArchived(t)
	a.beginRun(1, 0)
	a.emit(0, 20)
	a.beginRun(2, 20)
	a.emit(20, 30)
	read := func(l *Log, position uint64) error { return l.Read(position, new(Value)) }
	kept, lost := mustOpen(t, a.shm), mustOpen(t, a.shm)
	if read(kept, 9) != nil || read(lost, 10) != nil {
		t.Fatal("the first events cannot be read")
	}
	stored := func(run, position uint64) error {
		l := mustOpen(t, a.shm)
		l.Expect(HistoryOf(a.file, run))
		return read(l, position)
	}
	a.restore(a.restart)
	if err := stored(2, 5); err != ErrNone {
		t.Errorf("while the replica catches up, an unknown run gets %v", err)
	}
	a.beginRun(3, 10)
	a.emit(10, 40)
	a.SetCatchingUp(false)
	for i, c := range []struct{ got, want error }{{read(kept, 10), nil}, {read(kept, 39), nil},
		{read(lost, 11), ErrOtherHistory}, {lost.Wait(t.Context(), 99), nil},
		{stored(1, 10), nil}, {stored(1, 11), ErrOtherHistory}, {stored(2, 5), ErrOtherHistory},
		{stored(0, 30), nil}} {
		if c.got != c.want {
			t.Errorf("read %d ends with %v, want %v", i, c.got, c.want)
		}
	}
	down := mustOpen(t, a.shm)
	down.Expect(HistoryOf(a.file, 4))
	a.stop()
	if err := read(down, 50); err != ErrNone {
		t.Errorf("while the replica is down, an unknown run gets %v", err)
	}
	a.start()
}

func TestReaderOfValuesLosesThemToASnapshot(t *testing.T) {
	a := newArchived(t)
	w := &a.writer
	w.learned.Base = a.runs.Base
	w.deliver(0, &paxos.Delivery{Run: 1})
	l := mustOpen(t, a.shm)
	if err := l.Read(0, new(Value)); err != nil {
		t.Fatal(err)
	}
	w.follow(3, 100)
	a.SetCatchingUp(false)
	if err := l.Read(1, new(Value)); !errors.As(err, new(*LostError)) {
		t.Errorf("after a snapshot of a later run the reader gets %v", err)
	}
}

func TestSnapshotFillsTheLog(t *testing.T) {
	sender := newArchived(t)
	sender.beginRun(1, 0)
	sender.emit(0, 600)
	var snapshot bytes.Buffer
	if err := sender.Export(&snapshot, 500); err != nil {
		t.Fatal(err)
	}
	for _, run := range []uint64{1, 2} { // the second is of a lost history
		a := newArchived(t)
		a.beginRun(run, 0)
		a.emit(0, 100)
		a.runs = sender.runs
		if err := a.Import(bytes.NewReader(snapshot.Bytes())); err != nil {
			t.Fatal(err)
		}
		a.Restore(&a.runs, 500)
		a.expect(0, 500)
	}
	if err := (*EventWriter)(nil).Import(&snapshot); err != nil || snapshot.Len() > 0 {
		t.Errorf("a replica without a ring leaves %d bytes: %v", snapshot.Len(), err)
	}
}

func TestRingOfAnotherUserIsRefused(t *testing.T) {
	const root, own = 0, 1000
	if trustedByReader(own+1, own) || !trustedByReader(own, root) || !trustedByReader(root, own) {
		t.Error("a reader trusts the wrong users")
	}
	path := filepath.Join(t.TempDir(), "wirepaxos-log-test")
	if err := os.WriteFile(path, nil, 0o666); err != nil {
		t.Fatal(err)
	}
	if err := os.Chown(path, os.Geteuid()+1, -1); err != nil {
		t.Skipf("needs root: %v", err)
	}
	_, err := holdFile(path, newLayout(minBytes, 0))
	if err == nil || !strings.Contains(err.Error(), "belongs to user") {
		t.Errorf("the learner's error is %v", err)
	}
}

func FuzzStoredValues(f *testing.F) {
	f.Add(appendStored(nil, &Value{Data: []byte("value")}))
	file := cluster.New()
	file.Storage = cluster.StorageWAL
	f.Fuzz(func(t *testing.T, body []byte) {
		var stored bytes.Buffer
		table := runs.Table{Base: HistoryOf(file, 0)}
		stored.WriteString(storedMagic)
		_ = writeBlock(&stored, 9, table.Append(make([]byte, blockHeader)))
		_ = writeBlock(&stored, 3, append(make([]byte, blockHeader), body...))
		stored.Write(body)
		e := new(EventMemory).Publish(minBytes, file, Directory{}, func(string) {})
		_ = e.Import(&stored) // it must not panic
	})
}
