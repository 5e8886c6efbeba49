package delivery

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/paxos"
)

// newWriter returns the writer of a log without a cluster.
func newWriter(t testing.TB, dir string, largest int) *Writer {
	t.Helper()
	w := &Writer{learner: 1}
	layout := newLayout(minBytes, largest)
	layout.cluster = 7
	if err := w.open(filepath.Join(dir, "wirepaxos-log-test"), layout); err != nil {
		t.Fatal(err)
	}
	return w
}

// die ends a writer as kill -9 does.
func (w *Writer) die(t *testing.T) {
	if err := errors.Join(unix.Munmap(w.memory), unix.Close(w.file.fd)); err != nil {
		t.Fatal(err)
	}
}

// textOf is what the tests deliver at a position: values of different lengths whose every part
// tells the position.
func textOf(position uint64) []byte {
	b := binary.LittleEndian.AppendUint64(nil, position)
	for range position * 7 % 40 {
		b = binary.LittleEndian.AppendUint64(b, position)
	}
	return append(b, b[:position%8]...)
}

func deliver(w *Writer, from, until uint64) {
	d := paxos.Delivery{Client: 3, Generation: 4, Node: 5}
	for ; from < until; from++ {
		d.Position, d.Instance, d.Sequence = from, paxos.Instance(from+10), from+20
		d.Data = textOf(from)
		w.deliver(1, &d)
	}
}

func checkValue(v *Value, position uint64) error {
	text := textOf(position)
	if v.Position != position || v.Instance != position+10 || v.Sequence != position+20 ||
		v.Client != 3 || v.Generation != 4 || v.Node != 5 || !bytes.Equal(v.Data, text) {
		return fmt.Errorf("position %d has %+v, want the text %v", position, *v, text)
	}
	return nil
}

func checkRange(t *testing.T, l *Log, from, until uint64) {
	t.Helper()
	var v Value
	for ; from < until; from++ {
		if err := l.Read(from, &v); err != nil {
			t.Fatalf("position %d: %v", from, err)
		}
		if err := checkValue(&v, from); err != nil {
			t.Fatal(err)
		}
	}
}

// A reader that sleeps now and then is overtaken. It gets each value whole or learns how many it
// has lost.
func TestSlowReadersAreTold(t *testing.T) {
	dir := t.TempDir()
	w := newWriter(t, dir, 0)
	l := mustOpen(t, dir)
	const values = 60_000
	var lost, got atomic.Uint64
	done := make(chan error)
	ctx, end := context.WithTimeout(context.Background(), testTimeout)
	defer end()
	for i := range 4 {
		go func() {
			done <- func() error {
				var v Value
				for at := uint64(0); at < values; {
					err := l.Read(at, &v)
					var gap *LostError
					switch {
					case errors.Is(err, ErrNone):
						if err := l.Wait(ctx, at); err != nil {
							return err
						}
					case errors.As(err, &gap):
						if gap.Position != at || gap.Oldest <= at {
							return fmt.Errorf("at %d: %+v", at, gap)
						}
						lost.Add(gap.Oldest - at)
						at = gap.Oldest
					case err != nil:
						return err
					default:
						if err := checkValue(&v, at); err != nil {
							return err
						}
						if at++; i > 0 && at%1000 == 0 { // until the writer has gone round
							w := min(at+10_000, values-1)
							if err := l.Wait(ctx, w); err != nil {
								return err
							}
						}
						got.Add(1)
					}
				}
				return nil
			}()
		}()
	}
	deliver(w, 0, values)
	for range 4 {
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
	if n := lost.Load(); n == 0 || n+got.Load() != 4*values {
		t.Errorf("%d values were lost and %d read, want %d in all, and some lost", n, got.Load(),
			4*values)
	}
	if err := w.Close(); err != nil {
		t.Error(err)
	}
}

func checkGap(t *testing.T, l *Log, want LostError) {
	t.Helper()
	var gap *LostError
	if err := l.Read(want.Position, &Value{}); !errors.As(err, &gap) || *gap != want {
		t.Errorf("the gap is %v, want %v", err, &want)
	}
}

func TestKilledLearnerGoesOn(t *testing.T) {
	dir := t.TempDir()
	w := newWriter(t, dir, 0)
	l := mustOpen(t, dir)
	deliver(w, 0, 5000)
	if !l.Running() || l.Starts() != 1 {
		t.Errorf("running %v, starts %d", l.Running(), l.Starts())
	}
	w.die(t)
	if l.Running() {
		t.Error("a dead learner runs")
	}
	w = newWriter(t, dir, 0)
	oldest, _ := l.Bounds()
	deliver(w, 4500, 5000) // from its checkpoint on
	checkRange(t, l, oldest, 5000)
	deliver(w, 5000, 5100)
	if oldest, next := l.Bounds(); next != 5100 || oldest >= 4500 || l.Starts() != 2 {
		t.Errorf("positions %d to %d, starts %d", oldest, next, l.Starts())
	}
	oldest, _ = l.Bounds()
	checkRange(t, l, oldest, 5100)

	// It installed a snapshot, and died just then.
	w.drop(6000)
	w.die(t)
	w = newWriter(t, dir, 0)
	checkGap(t, l, LostError{5100, 6000})
	deliver(w, 6002, 6010)
	checkGap(t, l, LostError{6000, 6002})
	checkRange(t, l, 6002, 6010)
	if err := w.Close(); err != nil {
		t.Error(err)
	}
	if entries, err := os.ReadDir(dir); err != nil || len(entries) != 0 {
		t.Errorf("%v remain after the end, %v", entries, err)
	}
}

// A learner that begins a new file knows from its checkpoint where it is.
func TestRestoredPosition(t *testing.T) {
	dir := t.TempDir()
	w := newWriter(t, dir, 0)
	deliver(w, 0, 50)
	var own, other bytes.Buffer
	if err := (state{w, 1}).Checkpoint()(&own); err != nil {
		t.Fatal(err)
	}
	other.WriteString("the state of another application")
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	w = newWriter(t, dir, 0)
	defer w.Close()
	l := mustOpen(t, dir)
	for _, c := range []struct {
		from io.Reader
		want uint64
	}{{&bytes.Buffer{}, 0}, {&other, 0}, {&own, 50}} {
		if err := (state{w, 1}).Restore(c.from); err != nil {
			t.Error(err)
		}
		if _, next := l.Bounds(); next != c.want {
			t.Errorf("the log goes on at %d, want %d", next, c.want)
		}
	}
	checkGap(t, l, LostError{3, 50})
}

// What is left of another log is replaced, and its readers learn that.
func TestOtherLogIsReplaced(t *testing.T) {
	dir := t.TempDir()
	w := newWriter(t, dir, 0)
	old := mustOpen(t, dir)
	deliver(w, 0, 3)
	if _, err := holdFile(w.file.path, w.file.layout); err == nil {
		t.Error("two learners write one log")
	}
	w.die(t)
	w = newWriter(t, dir, 100)
	checkRange(t, old, 0, 3)
	var v Value
	if err := old.Read(3, &v); err != ErrEnded {
		t.Errorf("beyond the end of the old log: %v", err)
	}
	if err := old.Wait(context.Background(), 3); err != nil {
		t.Error(err)
	}
	if err := mustOpen(t, dir).Read(0, &v); err != ErrNone {
		t.Errorf("the new log at 0: %v", err)
	}
	deliver(w, 0, 3)
	w.memory.word32(atEnded).Store(1) // and it was killed before it removed the file
	w.die(t)
	w = newWriter(t, dir, 100)
	defer w.Close()
	if err := mustOpen(t, dir).Read(0, &v); err != ErrNone {
		t.Errorf("the log after one that has ended: %v", err)
	}
}

func TestStrangersFileIsLeftAlone(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "wirepaxos-log-test")
	if err := os.WriteFile(path, []byte("something else"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := holdFile(path, newLayout(minBytes, 0)); !errors.Is(err, errNoLog) {
		t.Errorf("a learner makes a log of it: %v", err)
	}
	if _, err := Open(dir, "test"); !errors.Is(err, errNoLog) {
		t.Errorf("a reader opens it: %v", err)
	}
	if _, err := Open(dir, "other"); err == nil || !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a reader opens what does not exist: %v", err)
	}
	if _, err := Open(dir, "../x"); err == nil {
		t.Error("a name is a path")
	}
}

func TestDeliverCostsLittle(t *testing.T) {
	w := newWriter(t, t.TempDir(), 0)
	defer w.Close()
	d := paxos.Delivery{Data: make([]byte, 64)}
	if n := testing.AllocsPerRun(10_000, func() {
		w.deliver(1, &d)
		d.Position++
	}); n != 0 {
		t.Errorf("%v allocations a value", n)
	}
	if w.arrived.beat.Load() != 0 {
		t.Error("it made a system call to wake readers, and none sleeps")
	}
}

func BenchmarkDeliver(b *testing.B) {
	w := newWriter(b, b.TempDir(), 0)
	defer w.Close()
	d := paxos.Delivery{Data: make([]byte, 64)}
	for b.Loop() {
		w.deliver(1, &d)
		d.Position++
	}
}

func BenchmarkRead(b *testing.B) {
	dir := b.TempDir()
	w := newWriter(b, dir, 0)
	defer w.Close()
	l, err := Open(dir, "test")
	if err != nil {
		b.Fatal(err)
	}
	defer l.Close()
	d := paxos.Delivery{Data: make([]byte, 64)}
	w.deliver(1, &d)
	v := Value{Data: make([]byte, 0, 64)}
	for b.Loop() {
		if err := l.Read(0, &v); err != nil {
			b.Fatal(err)
		}
	}
}

// cancelsWhenWatched is a context that ends just as somebody begins to wait for that.
type cancelsWhenWatched struct {
	context.Context
	cancel func()
}

func (c cancelsWhenWatched) Done() <-chan struct{} {
	c.cancel()
	return c.Context.Done()
}

// Close unmaps the log, so nothing may touch it once Wait has returned.
func TestCloseAfterCancelledWait(t *testing.T) {
	dir := t.TempDir()
	defer newWriter(t, dir, 1024).die(t)
	for range 100 {
		l, err := Open(dir, "test")
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithCancel(t.Context())
		before := l.arrived.beat.Load()
		err = l.Wait(cancelsWhenWatched{ctx, cancel}, 0)
		if !errors.Is(err, context.Canceled) || l.arrived.beat.Load() == before {
			t.Fatalf("Wait returned %v, and must not do so before its wake-up has run", err)
		}
		if err := l.Close(); err != nil {
			t.Fatal(err)
		}
	}
}
