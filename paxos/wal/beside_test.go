package wal

import (
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/internal/alloctest"
	"wirepaxos/internal/stalltest"
	"wirepaxos/paxos"
)

// gatedFiles blocks each step of a new segment until the test lets it pass.
type gatedFiles struct {
	*Files
	steps    chan int   // the zeros of each step that has begun
	pass     chan error // the outcome of the blocked step
	open     func()     // lets all steps pass
	discards sync.Mutex // blocks Discard
}

func (g *gatedFiles) fill(segment, zeros int) (bool, error) {
	g.steps <- zeros
	if err := <-g.pass; err != nil {
		return false, err
	}
	return g.Files.fill(segment, zeros)
}

func (g *gatedFiles) Discard(segment int) error {
	g.discards.Lock()
	defer g.discards.Unlock()
	return g.Files.Discard(segment)
}

// gatedLog is an acceptor's log with a Writer, whose second segment is a quarter full. The first
// step of the third segment is blocked.
type gatedLog struct {
	*Log
	nodeDir
	files  *gatedFiles
	writer *Writer
	votes  paxos.Instance
	low    paxos.Instance
}

func newGatedLog(t *testing.T) *gatedLog {
	x := &gatedLog{nodeDir: nodeDir{t, t.TempDir()}}
	files, err := OpenDir(x.dir, "n", largeConfig.Segment)
	x.must(err)
	files.skipZeros = false
	x.Log, err = New(files, largeConfig, paxos.LogState{})
	x.must(err)
	x.files = &gatedFiles{Files: files, steps: make(chan int, 1000), pass: make(chan error)}
	x.files.open = sync.OnceFunc(func() { close(x.files.pass) })
	x.writer = Start(x.Log, x.files, false, func() {})
	t.Cleanup(func() {
		x.files.open()
		x.writer.Stop()
		files.Close()
	})
	x.voteUntil(func() bool { return len(x.free) == 0 && x.rest() < x.cfg.Segment/4*3 })
	x.wantStep(fillStep)
	return x
}

// holds evaluates a condition on the writer's state.
func (x *gatedLog) holds(condition func() bool) (ok bool) {
	x.writer.inTurn(func() { ok = condition() })
	return ok
}

// await waits for a condition. Its deadline only ends a test that would hang.
func (x *gatedLog) await(what string, condition func() bool) {
	x.t.Helper()
	stalltest.Poll{Pause: time.Millisecond, Timeout: time.Minute}.Await(x.t, what,
		func() bool { return x.holds(condition) },
		func() string { return fmt.Sprintf("%+v", x.Stats(dataplane.Now())) })
}

// vote appends four blocks of votes.
func (x *gatedLog) vote() {
	var records []paxos.Record
	for range 15 {
		records = append(records, vote(x.votes, make([]byte, x.cfg.Largest))...)
		x.votes++
	}
	x.Append(records, x.low)
	x.writer.Wake()
}

func (x *gatedLog) isWritten() bool { return x.Written() == x.Appended() }

// voteUntil has votes written until a condition holds. The last one may still be pending.
func (x *gatedLog) voteUntil(condition func() bool) {
	x.t.Helper()
	for !x.holds(condition) {
		x.vote()
		x.await("vote", func() bool { return x.isWritten() || condition() })
	}
}

func (x *gatedLog) wantStep(zeros int) {
	x.t.Helper()
	x.await("step", func() bool { return len(x.files.steps) > 0 })
	if got := <-x.files.steps; got != zeros {
		x.t.Fatalf("a step of %d bytes, want %d", got, zeros)
	}
}

// wantVotes checks that a start finds all votes, and no temporary file.
func (x *gatedLog) wantVotes() {
	x.t.Helper()
	r, err := Recover(x.files.Files, x.cfg)
	x.must(err)
	missing := x.votes - x.low
	x.must(r.Replay(func(*paxos.Record) error { missing--; return nil }))
	if _, err := os.Stat(x.path("n.log-3.new")); missing != 0 || err == nil {
		x.t.Errorf("%d votes are missing; the temporary file: %v", missing, err)
	}
}

// Votes are written while a step of a new segment is blocked. Once the log needs the segment soon,
// the remaining zeros are left out.
func TestVotesPassABlockedSegment(t *testing.T) {
	x := newGatedLog(t)
	x.vote()
	x.await("vote", x.isWritten)
	if s := x.Health(dataplane.Now() + 2*hangNs); s.HangNs == 0 {
		t.Errorf("the blocked step is no hang: %+v", s)
	}
	x.files.pass <- nil
	x.wantStep(fillStep)
	x.voteUntil(func() bool { return x.rest() < x.cfg.Segment/4 })
	x.files.pass <- nil
	x.wantStep(0)
	x.files.open()
	x.voteUntil(func() bool { return x.next.at.segment == 3 })
	x.writer.Stop()
	x.wantVotes()
}

// Zeros help a lone value. Under load they only take the disk from the votes.
func TestLoadEndsTheZeros(t *testing.T) {
	for _, votes := range []int{1, 2 * busyCommitBytes / largeConfig.Largest} {
		disk := newMemory(largeConfig.Segment)
		l, err := New(disk, largeConfig, paxos.LogState{})
		if err != nil {
			t.Fatal(err)
		}
		for i := range votes {
			l.Append(vote(paxos.Instance(i), make([]byte, largeConfig.Largest)), 0)
		}
		for l.Written() == 0 {
			op, _ := l.Next(0)
			l.Done(0, op.Do(disk))
		}
		if l.hurries() != (votes > 1) {
			t.Errorf("after a group of %d votes it leaves the zeros out: %v", votes, l.hurries())
		}
	}
}

// Votes leave the second half of the last segment alone until the disk has answered. If it is full,
// the log says so and tries again.
func TestVotesAwaitTheSpaceOfASegment(t *testing.T) {
	x := newGatedLog(t)
	x.voteUntil(x.starved)
	writes := false
	x.await("end of the write", func() bool {
		if x.progress.running.Load() {
			return false
		}
		x.vote()
		_, writes = x.Next(dataplane.Now())
		return true
	})
	if writes {
		t.Fatal("the log writes before it knows whether the disk is full")
	}
	x.files.pass <- errFull
	x.await("vote on the full disk", func() bool { return x.isWritten() && x.IsFull() })
	x.files.open()
	x.await("second try", func() bool { return !x.IsFull() && x.next.made == 3 })
}

// Stop waits for the segment that the pending records need.
func TestStopAwaitsASegment(t *testing.T) {
	x := newGatedLog(t)
	x.voteUntil(x.starved)
	x.vote()
	var stop sync.WaitGroup
	stop.Go(x.writer.Stop)
	x.await("stop", x.writer.stopping.Load)
	x.files.open()
	stop.Wait()
	x.wantVotes()
}

// The files of an ended log must not be removed while a segment is being created.
func TestEndAwaitsASegment(t *testing.T) {
	x := newGatedLog(t)
	x.await("idle writer", func() bool { return !x.tail.unclosed && !x.progress.running.Load() })
	if x.End() {
		t.Error("the log has ended during a step")
	}
	x.files.open()
	x.await("end", x.End)
}

// Votes are written while the discard of a segment is blocked.
func TestVotesPassADiscard(t *testing.T) {
	x := newGatedLog(t)
	x.files.open()
	x.voteUntil(func() bool { return len(x.live) == 4 })
	x.await("vote", x.isWritten)
	x.low = x.votes
	x.vote()
	x.await("free segments", func() bool { return len(x.free) > 1 })
	x.files.discards.Lock()
	unblock := sync.OnceFunc(x.files.discards.Unlock)
	defer unblock()
	x.Shrink()
	x.vote()
	x.await("discard", func() bool { return len(x.discarded) == 1 && x.isWritten() })
	x.vote()
	x.await("vote", x.isWritten)
	unblock()
	x.writer.Stop()
	if !x.files.Discarded(1) {
		t.Error("the oldest segment keeps its space")
	}
	x.wantVotes()
}

// A log under a light load makes about one such step for each value.
func TestStepOfZerosAllocatesNothing(t *testing.T) {
	x := nodeDir{t, t.TempDir()}
	files, err := OpenDir(x.dir, "n", 8*fillStep)
	x.must(err)
	defer files.Close()
	files.skipZeros = false
	allocations := alloctest.PerRun(5, func() {
		_, err := files.fill(1, fillStep)
		x.must(err)
	})
	if allocations > 0 {
		t.Errorf("a step costs %v allocations", allocations)
	}
}
