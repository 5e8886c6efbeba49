package wal

import (
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/internal/offheap"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/outbox"
)

// largeConfig has production sizes.
var largeConfig = Config{Identity: Identity{Cluster: 7, Group: 1, Node: 2}, Largest: 1000,
	Memory: 1 << 16, Segment: 1 << 19, Draw: func() uint64 { return 0xabcdef }}

// vote is the acceptance of n bytes in an instance.
func vote(i paxos.Instance, data []byte) []paxos.Record {
	return []paxos.Record{{Kind: outbox.RecordAccept, Ballot: 1<<16 | 1, Instance: i, Data: data}}
}

// Loop and writer may run at once. Each group commit has a low watermark of which all its instances
// are within the window.
func TestLoopAndWriter(t *testing.T) {
	t.Run("disk", func(t *testing.T) { loopAndWriter(t, false) })
	t.Run("memory", func(t *testing.T) { loopAndWriter(t, true) })
}

// A disk gets each group commit from the start of a huge page, which stays mapped.
func TestWriterUsesHugePages(t *testing.T) {
	disk := newMemory(largeConfig.Segment)
	l, err := New(disk, largeConfig, paxos.LogState{})
	if err != nil {
		t.Fatal(err)
	}
	checked := &checkedStore{memory: disk, check: func(b []byte) {
		if at := uintptr(unsafe.Pointer(&b[0])); at%offheap.HugePage != 0 {
			t.Errorf("a group commit is at %#x", at)
		}
	}}
	w := Start(l, checked, false, func() {})
	for i := range paxos.Instance(5) {
		runtime.GC()
		time.Sleep(time.Millisecond) // for the runtime's cleanups
		l.Append(vote(i, make([]byte, 100)), 0)
		w.Wake()
	}
	w.Stop()
	if l.Written() != l.Appended() {
		t.Errorf("%d of %d bytes are written", l.Written(), l.Appended())
	}
}

// awaitRoom waits until the log takes a value of n bytes. One that has failed never does. It
// sleeps, so that the writer has a core on a busy machine.
func awaitRoom(t *testing.T, l *Log, w *Writer, n int) {
	t.Helper()
	for l.Room() < outbox.LogSize(n) {
		if w.Wake(); l.usage.maxBytes.Load() == 0 {
			t.Fatalf("%+v", l.Stats(dataplane.Now()))
		}
		time.Sleep(10 * time.Microsecond)
	}
}

func loopAndWriter(t *testing.T, inMemory bool) {
	const window = 16
	disk := newMemory(largeConfig.Segment)
	l, err := New(disk, largeConfig, paxos.LogState{})
	if err != nil {
		t.Fatal(err)
	}
	checked := &checkedStore{memory: disk, check: func(b []byte) {
		h, _ := readHeader(b, place{le.Uint32(b[offSegment:]), le.Uint32(b[offBlock:])})
		if c, ok := check(&h, b); !ok || c.above > h.state.Low+window {
			t.Errorf("instance %d at low watermark %d", c.above-1, h.state.Low)
		}
	}}
	var woken atomic.Int64
	w := Start(l, checked, inMemory, func() { woken.Add(1) })
	data := make([]byte, 100)
	for low := range paxos.Instance(300_000) {
		awaitRoom(t, l, w, len(data))
		l.Append(vote(low+window-1, data), low)
		w.Wake()
	}
	w.Stop()
	missedWake := woken.Load() == 0 && !inMemory
	if l.Written() != l.Appended() || missedWake {
		t.Fatalf("%d of %d bytes written, woken %d times", l.Written(), l.Appended(), woken.Load())
	}
	if r, err := Recover(disk, largeConfig); err != nil || r.newest().length != 0 {
		t.Fatalf("the log was not closed: %v", err)
	}
}

// The loop may append at any moment while the writer of a journal decides how to sleep. It rests
// only until the pause ends: it would miss the wake-up, and write nothing any more.
func TestWriterRestsForAPause(t *testing.T) {
	c := largeConfig
	c.PauseNs = 1
	l, err := New(newMemory(c.Segment), c, paxos.LogState{})
	if err != nil {
		t.Fatal(err)
	}
	l.progress.resumes.Store(5)
	l.tail.closeAt = 7
	w, over := &Writer{log: l}, make(chan struct{})
	appends := sync.WaitGroup{}
	appends.Go(func() {
		for {
			select {
			case <-over:
				return
			default:
				if l.input.appended.Load() == l.taken() {
					l.input.appended.Add(100)
				}
			}
		}
	})
	for i := range 10_000_000 {
		if l.tail.unclosed = i%2 == 0; i%1000 == 0 {
			runtime.Gosched()
		}
		if until, state := w.plan(); state == resting && until != l.PauseEnds() {
			t.Errorf("it rests until %d", until)
			break
		}
		l.progress.taken.Store(l.input.appended.Load())
	}
	close(over)
	appends.Wait()
}

// In memory, what was appended is written when Wake returns.
func TestWriterInMemory(t *testing.T) {
	memory := newMemory(largeConfig.Segment)
	l, err := New(memory, largeConfig, paxos.LogState{})
	if err != nil {
		t.Fatal(err)
	}
	w := &Writer{log: l, store: memory, inMemory: true}
	l.Append(vote(1, nil), 0)
	if w.Wake(); l.Written() != l.Appended() {
		t.Errorf("%d of %d bytes are written", l.Written(), l.Appended())
	}
}

// checkedStore shows each write to a function.
type checkedStore struct {
	*memory
	check func(b []byte)
}

func (s *checkedStore) Write(segment int, offset int64, b []byte) error {
	s.check(b)
	return s.memory.Write(segment, offset, b)
}

// A steady log allocates nothing.
func TestNoAllocations(t *testing.T) {
	disk := newMemory(largeConfig.Segment)
	l, err := New(disk, largeConfig, paxos.LogState{})
	if err != nil {
		t.Fatal(err)
	}
	low := paxos.Instance(0)
	now := int64(0)
	records := vote(0, make([]byte, 100))
	step := func() {
		records[0].Instance = low + 10
		l.Append(records, low)
		low++
	}
	write := func() {
		now++
		op, ok := l.Next(now)
		if !ok {
			t.Error("nothing to write")
		}
		l.Done(now, op.Do(disk))
	}
	for range 1000 {
		step()
		write()
	}
	if n := testing.AllocsPerRun(100, step); n != 0 {
		t.Errorf("Append allocates %v times", n)
	}
	if n := testing.AllocsPerRun(1000, func() { step(); write() }); n != 0 {
		t.Errorf("a write allocates %v times", n)
	}
}

// A rewrite frees older segments, but not before all of it is on disk.
func TestRewrite(t *testing.T) {
	cfg := smallConfig(1000)
	disk := newMemory(cfg.Segment)
	l, err := New(disk, cfg, paxos.LogState{})
	if err != nil {
		t.Fatal(err)
	}
	write := func() {
		op, ok := l.Next(0)
		if !ok {
			t.Fatal("nothing to write")
		}
		l.Done(0, op.Do(disk))
	}
	var held []paxos.Record // as much as the ring takes, and a little too much for a block
	for i := range paxos.Instance(4) {
		held = append(held, vote(i, make([]byte, 968))...)
	}
	l.Append(held, 0)
	write()
	for l.next.at != (place{segment: 2, block: 7}) {
		if l.Appended() == l.Written() {
			l.Append([]paxos.Record{{Kind: outbox.RecordPromise, Ballot: 1 << 16}}, 0)
		}
		write()
	}
	l.RewriteBegins()
	l.Append(held, 0)
	l.RewriteEnded()
	l.WantsRewrite()
	for _, wantInUse := range []int{2, 3, 2} { // the block, the next segment, the first is free
		write()
		r, err := Recover(disk, cfg)
		if err != nil {
			t.Fatal(err)
		}
		found := map[paxos.Instance]bool{}
		err = r.Replay(func(r *paxos.Record) error {
			found[r.Instance] = true
			return nil
		})
		if err != nil || len(found) != len(held) || len(l.live) != wantInUse {
			t.Fatalf("found %v in %d segments, %v", found, len(l.live), err)
		}
		l.WantsRewrite()
		if l.Appended() == l.Written() {
			l.Append([]paxos.Record{{Kind: outbox.RecordPromise, Ballot: 1 << 16}}, 0)
		}
	}
}

// A write that hangs is seen while it does.
func TestHang(t *testing.T) {
	disk := newMemory(largeConfig.Segment)
	l, _ := New(disk, largeConfig, paxos.LogState{})
	l.Append(vote(0, nil), 0)
	op, _ := l.Next(5)
	for _, c := range []struct{ now, hangs, hangNs int64 }{{hangNs, 0, 0}, {3e9 + 5, 1, 3e9}} {
		if s := l.Stats(c.now); int64(s.Hangs) != c.hangs || s.HangNs != c.hangNs {
			t.Errorf("%+v", s)
		}
	}
	l.Done(4e9, op.Do(disk))
	if s := l.Stats(9e9); s.Hangs != 1 || s.HangNs != 0 || s.MaxNs < 3.9e9 || s.Records != 1 {
		t.Errorf("%+v", s)
	}
}

// What a writer has written to files is there after they were opened again.
func TestFiles(t *testing.T) {
	t.Run("disk", func(t *testing.T) { testFiles(t, t.TempDir()) })
	t.Run("tmpfs", func(t *testing.T) {
		var st unix.Statfs_t
		if err := unix.Statfs("/dev/shm", &st); err != nil || st.Type != unix.TMPFS_MAGIC {
			t.Skip("needs a tmpfs at /dev/shm")
		}
		dir, err := os.MkdirTemp("/dev/shm", "wirepaxos")
		if err != nil {
			t.Skipf("needs to write to /dev/shm: %v", err)
		}
		defer os.RemoveAll(dir)
		testFiles(t, dir)
	})
}

func testFiles(t *testing.T, dir string) {
	if _, err := Inspect(dir, "x"); !errors.Is(err, ErrNone) {
		t.Fatal(err)
	}
	next := paxos.Instance(0)
	for range 3 {
		f, err := OpenDir(dir, "x", largeConfig.Segment)
		if err != nil {
			t.Fatal(err)
		}
		var l *Log
		if next == 0 {
			l, err = New(f, largeConfig, paxos.LogState{})
		} else {
			var r *Recovery
			if r, err = Recover(f, largeConfig); err == nil {
				l = r.Log()
			}
		}
		if err != nil {
			t.Fatal(err)
		}
		w := Start(l, f, false, func() {})
		for end := next + 5000; next < end; next++ {
			value := paxos.Value{Client: 1, Sequence: 1, Oldest: 1, Generation: 1, Node: 1,
				Data: make([]byte, next%900)}
			data := make([]byte, len(value.Data)+paxos.ValueOverhead)
			paxos.PutValue(data, 0, &value)
			awaitRoom(t, l, w, len(data))
			l.Append(vote(next, data), max(next, 899)-899)
			w.Wake()
		}
		w.Stop()
		if err := f.Close(); err != nil || l.Written() != l.Appended() {
			t.Fatalf("%+v, %v", l.Stats(0), err)
		}
		p, err := Inspect(dir, "x")
		if err != nil || p.Damage != nil || p.Torn != "" ||
			p.From != next-900 || p.Until != next || p.Instances != 900 || p.Values != 900 ||
			p.ValueBytes != 899*450+900*paxos.ValueOverhead || p.Node != 2 {
			t.Fatalf("%+v, %v", p, err)
		}
	}
	spoil(t, dir)
}

// A file system that does not write past the page cache will do.
func TestOpenDirect(t *testing.T) {
	const path = "/proc/self/comm"
	if f, err := os.OpenFile(path, os.O_RDONLY|unix.O_DIRECT, 0); err == nil {
		f.Close()
		t.Skipf("needs %s to refuse O_DIRECT", path)
	}
	f, err := openDirect(path, os.O_RDONLY)
	if err != nil {
		t.Fatal(err)
	}
	f.Close()
}

// spoil removes the last file, and looks for that in the report.
func spoil(t *testing.T, dir string) {
	files, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, files[len(files)-1].Name())
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	p, err := Inspect(dir, "x")
	if err != nil || p.Damage == nil ||
		!strings.HasPrefix(p.Damage.Error(), path+" is missing") {
		t.Fatalf("%+v, %v", p, err)
	}
}

// The loop may append and stop the writer just after that has found nothing to do. It must not end
// before it has written that.
func TestWriterEndsWithNothingLeft(t *testing.T) {
	memory := newMemory(largeConfig.Segment)
	l, err := New(memory, largeConfig, paxos.LogState{})
	if err != nil {
		t.Fatal(err)
	}
	w := &Writer{log: l, store: memory, wake: func() {}}
	l.Append(vote(1, nil), 0)
	w.stopping.Store(true)
	for !w.rest() {
	}
	if l.Written() != l.Appended() {
		t.Errorf("%d of %d bytes are written", l.Written(), l.Appended())
	}
}
