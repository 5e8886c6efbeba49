package main

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"

	"wirepaxos/internal/seedtest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos"
	"wirepaxos/paxos/wal"
)

// Records that an acceptor's WAL reported as durable survive a power cut in the middle of a write.
func TestLog(t *testing.T) {
	torn, random := 0, seedtest.Rand(t)
	for seed := range 20 {
		l := acceptorLog{program: start(t, fmt.Sprintf("--seed=%d", seed))}
		for range 5 {
			l.recover()
			l.fill(random.IntN(1000))
			l.cut()
		}
		torn += l.torn
		l.Unmount()
	}
	if torn == 0 {
		t.Error("no write was torn")
	}
}

// The power fails before each operation by which the writer creates a segment, with all its zeros
// or in a hurry. The next start has all records, and creates the segment again if it is missing.
func TestLongCutWhileCreating(t *testing.T) {
	tier.Long(t)
	p, cuts := start(t), 0
	for round := range 4 {
		for step, over := 1, false; !over; step++ {
			for _, name := range strings.Fields(p.Do("list")) {
				p.must(os.Remove(p.path(name)))
			}
			l := acceptorLog{program: p}
			l.recover()
			l.Do(fmt.Sprintf(`refuse %d 1000000 EIO log-3|^fsync:\.$`, step))
			for !l.traceHas("log-3", "!") {
				l.acceptOne()
			}
			if round%2 == 1 {
				l.log.Close() // the writer leaves out the remaining zeros
			}
			await(t, "the creation has ended", func() bool { return l.traceHas("fsync:.", "!") })
			over = !l.traceHas("!")
			l.cut()
			l.Do("refuse 1 0 EIO")
			l.recover()
			if info, err := os.Stat(l.path("acceptor.log-3")); err == nil &&
				info.Size() != int64(logConfig.Segment) {
				t.Fatalf("a cut at step %d leaves a segment of %d bytes", step, info.Size())
			}
			for !strings.Contains(l.Do("list")+" ", "log-3 ") {
				l.acceptOne()
			}
			l.stop()
			cuts++
		}
	}
	t.Logf("%d cuts", cuts)
}

// A bad block under the end record or in an unused part of a segment does not stop the log, with
// whichever error the disk reports it. The next end record makes its block good.
func TestLogOnBadBlocks(t *testing.T) {
	l := acceptorLog{program: start(t)}
	l.recover()
	l.log.Rotate()
	l.acceptOne()
	l.stop()
	for errno := range strings.FieldsSeq("EIO ENODATA EILSEQ EREMOTEIO EBADMSG EUCLEAN") {
		if errno == "ENODATA" { // earlier releases wrote no padding
			l.must(os.Truncate(l.path("acceptor.end"), 32))
		}
		l.Do("spoil acceptor.end 0 " + errno)
		l.Do(fmt.Sprintf("spoil acceptor.log-2 %d %s", logConfig.Segment-1, errno))
		l.recover()
		l.acceptOne()
		l.stop()
		if _, err := os.ReadFile(l.path("acceptor.end")); err != nil || l.onDisk != l.last {
			t.Fatalf("%s: %v, and the log says %q", errno, err, l.log.Stats(0).Failed)
		}
		l.write("checkpoint", "state")
		l.Do("spoil checkpoint 0 " + errno)
		_, err := wal.ScrubCheckpoint(l.path("checkpoint"), func(int) error { return nil })
		if damage := new(wal.DamageError); !errors.As(err, &damage) || !damage.Unreadable {
			t.Errorf("%s: a scrub of the checkpoint says %v", errno, err)
		}
	}
	if free, err := l.store.Free(); free != maxSize {
		t.Errorf("%d bytes are free, want %d: %v", free, int64(maxSize), err)
	}
}

// acceptorLog is the log of an acceptor that accepts one instance after the other.
type acceptorLog struct {
	*program
	store  *wal.Files
	log    *wal.Log
	writer *wal.Writer
	last   paxos.Instance
	onDisk paxos.Instance // the last one that the log said to be on disk
	torn   int            // torn group commits that recovery truncated
}

var logConfig = wal.Config{Identity: wal.Identity{Cluster: 1, Group: 1, Node: 1}, Largest: 1000,
	Memory: 1 << 16, Segment: 1 << 19, Draw: rand.Uint64}

// valueOf returns the value of an instance.
func valueOf(i paxos.Instance) []byte {
	return bytes.Repeat(fmt.Appendf(nil, "%d ", i), logConfig.Largest)[:i%1000]
}

// recover begins the log or continues it, and checks what it has.
func (l *acceptorLog) recover() {
	var err error
	l.store, err = wal.OpenDir(l.Dir, "acceptor", logConfig.Segment)
	l.must(err)
	r, err := wal.Recover(l.store, logConfig)
	if errors.Is(err, wal.ErrNone) && l.onDisk == 0 {
		l.log, err = wal.New(l.store, logConfig, paxos.LogState{})
		l.must(err)
	} else {
		l.must(err)
		l.last = r.State().Low - 1
		l.must(r.Replay(func(r *paxos.Record) error {
			l.last++
			if r.Instance != l.last || !bytes.Equal(r.Data, valueOf(l.last)) {
				return fmt.Errorf("%v, want instance %d", r, l.last)
			}
			return nil
		}))
		if l.last < l.onDisk {
			l.t.Fatalf("the log ends with instance %d, and %d was on disk", l.last, l.onDisk)
		}
		if r.Torn() != "" {
			l.torn++
		}
		l.log = r.Log()
	}
	l.writer = wal.Start(l.log, l.store, false, func() {})
}

func (l *acceptorLog) stop() {
	l.writer.Stop()
	l.store.Close()
}

// cut cuts the power. That stays off until the writer has ended: its goroutine that creates a
// segment opens the file for each step, and would give a file that the cut has shortened its name.
func (l *acceptorLog) cut() {
	l.Do("off")
	l.stop()
	l.Do("on")
}

// traceHas reports whether the disk's trace contains any of some texts.
func (l *acceptorLog) traceHas(texts ...string) bool {
	trace := l.Do("trace")
	return slices.ContainsFunc(texts, func(s string) bool { return strings.Contains(trace, s) })
}

// accept accepts the next instance, and returns the position behind its record.
func (l *acceptorLog) accept() uint64 {
	l.last++
	l.log.Append([]paxos.Record{{Kind: paxos.RecordAccept, Ballot: 1, Incarnation: 1,
		Instance: l.last, Data: valueOf(l.last)}}, max(l.last, 100)-99)
	l.writer.Wake()
	return l.log.Appended()
}

// acceptOne accepts the next instance, and waits until that is on disk or the disk has failed.
func (l *acceptorLog) acceptOne() {
	for end := l.accept(); l.log.Written() < end; runtime.Gosched() {
		if l.log.Stats(0).Failed != "" || l.traceHas("!") {
			return
		}
	}
	l.onDisk = l.last
}

// fill accepts n instances, lets the disk hang, accepts some more, and notes what is on disk.
func (l *acceptorLog) fill(n int) {
	ends := map[paxos.Instance]uint64{}
	accept := func() {
		end := l.accept()
		ends[l.last] = end
	}
	for range n {
		for l.log.Room() < logConfig.Memory/2 {
			runtime.Gosched()
		}
		accept()
	}
	l.Do("hang")
	for l.log.Room() >= logConfig.Memory/4 {
		accept()
	}
	for i, end := range ends {
		if end <= l.log.Written() {
			l.onDisk = max(l.onDisk, i)
		}
	}
}
