package wal

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/outbox"
)

// learnerModel is a learner beside the acceptor of a model. It delivers what the acceptor holds, or
// another batch.
type learnerModel struct {
	m                       *model
	chosen                  map[paxos.Instance][]byte
	next, saved, checkpoint paxos.Instance
	marks                   map[uint64]paxos.Instance // position in the log, and next there
}

func (l *learnerModel) step() {
	log, random := l.m.log, l.m.random
	if !log.Shared() {
		if random.IntN(100) == 0 {
			log.Rotate()
		}
		return
	}
	for position, below := range l.marks {
		if position <= log.Written() {
			l.saved = max(l.saved, below)
			delete(l.marks, position)
		}
	}
	log.NoteSaved(l.saved)
	if random.IntN(300) == 0 {
		l.checkpoint, l.saved = l.next, l.next
		log.NoteCheckpoint(l.next)
	}
	var records []paxos.Record
	room, ok := log.DeliveryRoom()
	for ok && random.IntN(2) == 0 && l.next < l.m.state.Low+modelWindow {
		if l.chosen[l.next] == nil {
			l.chosen[l.next] = fmt.Appendf(nil, "not a vote in instance %d", l.next)
			if vote, ok := l.m.state.held[l.next]; ok && random.IntN(10) > 0 {
				l.chosen[l.next] = append([]byte{}, vote.Data...)
			}
		}
		if room -= outbox.LogSize(len(l.chosen[l.next])); room < 0 {
			break
		}
		records = append(records, paxos.Record{Instance: l.next, Data: l.chosen[l.next]})
		l.next++
	}
	log.AppendDelivered(records, func(r *paxos.Record) bool {
		vote, ok := l.m.state.held[r.Instance]
		return ok && r.Instance >= l.m.state.Low && bytes.Equal(vote.Data, r.Data)
	})
	if l.marks == nil {
		l.marks = map[uint64]paxos.Instance{}
	}
	l.marks[log.Appended()] = l.next
}

// restart checks that the log has all that the learner had saved since its checkpoint.
func (l *learnerModel) restart(r *Recovery) {
	l.next, l.marks = l.checkpoint, nil
	err := r.History(l.checkpoint).Replay(func(record *paxos.Record) error {
		if !bytes.Equal(record.Data, l.chosen[record.Instance]) {
			return fmt.Errorf("instance %d has another batch", record.Instance)
		}
		if record.Instance == l.next {
			l.next++
		}
		return nil
	})
	if err != nil || l.next < l.saved || l.next < r.Saved() {
		l.m.t.Fatalf("the learner has %d instances, and had saved %d: %v", l.next, l.saved, err)
	}
	l.saved = l.next
	l.m.log.NoteCheckpoint(l.checkpoint)
}

// shared is a log of version 2 whose writer runs when the test says so.
type shared struct {
	*Log
	t     *testing.T
	disk  *memory
	other Store // takes the place of disk; may be nil
	now   int64
}

func newShared(t *testing.T) *shared {
	cfg := smallConfig(2000)
	x := &shared{t: t, disk: newMemory(cfg.Segment)}
	var err error
	x.Log, err = New(x.disk, cfg, paxos.LogState{Seat: 1})
	x.must(err)
	x.Rotate()
	x.settle()
	return x
}

func (x *shared) store() Store {
	if x.other != nil {
		return x.other
	}
	return x.disk
}

func (x *shared) must(err error) {
	x.t.Helper()
	if err != nil {
		x.t.Fatal(err)
	}
}

// write does what is due now, and returns the number of operations.
func (x *shared) write() (n int) {
	for op, ok := x.Next(x.now); ok; op, ok = x.Next(x.now) {
		x.Done(x.now, op.Do(x.store()))
		n++
	}
	return n
}

// settle also writes what may wait, and closes the log.
func (x *shared) settle() {
	for x.write(); x.IdleAt() < x.now+createAgainNs/2; x.write() {
		x.now = x.IdleAt()
	}
	x.must(x.store().Sync())
}

func batchOf(i paxos.Instance) []byte { return fmt.Appendf(nil, "<the batch of instance %d>", i) }

// accept writes a vote.
func (x *shared) accept(i paxos.Instance, batch []byte, low paxos.Instance) {
	x.Append([]paxos.Record{{Kind: outbox.RecordAccept, Ballot: 1, Instance: i, Data: batch}}, low)
	x.write()
}

func (x *shared) deliver(i paxos.Instance, batch []byte, voted bool) {
	x.AppendDelivered([]paxos.Record{{Instance: i, Data: batch}},
		func(*paxos.Record) bool { return voted })
}

// choose votes for and delivers some instances. The low watermark stays two behind.
func (x *shared) choose(from, until paxos.Instance) {
	for i := from; i < until; i++ {
		x.accept(i, batchOf(i), max(i, 2)-2)
		x.deliver(i, batchOf(i), true)
	}
}

func (x *shared) salvage() *Recovery {
	x.t.Helper()
	r, err := Salvage(x.store(), x.cfg)
	x.must(err)
	return r
}

// find returns the block that has a text.
func (x *shared) find(text []byte) []byte {
	for _, b := range x.disk.segments {
		if at := bytes.Index(b, text); at >= 0 {
			return b[at/BlockSize*BlockSize:][:BlockSize]
		}
	}
	x.t.Fatalf("no segment has %q", text)
	return nil
}

// instancesIn returns the instances of a history, and checks their batches.
func instancesIn(t *testing.T, h *History) (list []paxos.Instance) {
	t.Helper()
	if err := h.Replay(func(r *paxos.Record) error {
		list = append(list, r.Instance)
		if !bytes.Equal(r.Data, batchOf(r.Instance)) {
			return fmt.Errorf("instance %d has %q", r.Instance, r.Data)
		}
		return nil
	}); err != nil {
		t.Error(err)
	}
	return list
}

// A delivered batch is on disk once, and its commit record costs no write of its own.
func TestCommitsRideWithVotes(t *testing.T) {
	x := newShared(t)
	before := x.Stats(0).Groups
	x.choose(0, 5)
	if x.write(); x.Stats(0).Groups-before != 5 {
		t.Errorf("%d group commits for 5 instances", x.Stats(0).Groups-before)
	}
	if at := x.IdleAt(); at != x.now+commitPauseNs {
		t.Errorf("the last commit record waits for %d ns", at-x.now)
	}
	x.settle()
	copies := 0
	for _, b := range x.disk.segments {
		copies += bytes.Count(b, batchOf(3))
	}
	if got := instancesIn(t, x.salvage().History(0)); len(got) != 5 || copies != 1 {
		t.Errorf("delivered are %v; a batch is on disk %d times", got, copies)
	}
}

// Any block may be damaged in any way. The acceptor loses its vote only with an untrimmed one, and
// the learner only the instances that have a record in that block.
func TestEachBlockDamaged(t *testing.T) {
	const n = 40
	x := newShared(t)
	x.choose(0, n)
	x.settle()
	x.NoteSaved(n)
	x.Rotate()
	x.settle()
	whole := x.disk
	for segment, content := range whole.segments {
		for at := 0; at < len(content); at += BlockSize {
			for how, harm := range []func([]byte){
				func(b []byte) { b[offSequence] ^= 1 }, func(b []byte) { b[offHigh] ^= 1 },
				func(b []byte) { b[BlockSize-1] ^= 1 }, func(b []byte) { clear(b) },
				func(b []byte) { copy(b, whole.segments[2][2*BlockSize:]) },
			} {
				x.disk = whole.clone()
				block := x.disk.segments[segment][at:][:BlockSize]
				untrimmed := slices.ContainsFunc([]paxos.Instance{n - 3, n - 2, n - 1},
					func(i paxos.Instance) bool { return bytes.Contains(block, batchOf(i)) })
				harm(block)
				r := x.salvage()
				got := instancesIn(t, r.History(0))
				if (r.Lost() != nil) != untrimmed || len(got) < n-2 {
					t.Fatalf("harm %d at %d of segment %d: %d instances are left; votes lost: %v",
						how, at, segment, len(got), r.Lost())
				}
				var hole *DamageError
				if len(got) < n && (!errors.As(r.Hole(0), &hole) || hole.Segment != segment ||
					hole.Offset != int64(at) || r.Saved() != n) {
					t.Fatalf("harm %d at %d of segment %d is found as %v", how, at, segment, hole)
				}
			}
		}
	}
}

// A hole hides the vote that was chosen. The earlier vote in that instance is not delivered for it.
func TestHoleHidesALaterVote(t *testing.T) {
	x := newShared(t)
	x.accept(0, []byte("a batch that was not chosen"), 0)
	x.accept(0, batchOf(0), 0)
	x.deliver(0, batchOf(0), true)
	x.choose(1, 5)
	x.settle()
	clear(x.find(batchOf(0)))
	if got := instancesIn(t, x.salvage().History(0)); len(got) != 4 {
		t.Errorf("delivered are %v", got)
	}
}

// A start reads a segment twice. A block that fails only the second time must not pass for a loss.
func TestBlockFailsAfterTheScan(t *testing.T) {
	x := newShared(t)
	x.choose(0, 5)
	x.settle()
	r, at := x.salvage(), x.next.previous
	copy(x.disk.segments[int(at.segment)][at.offset():], unreadable)
	ignore := func(*paxos.Record) error { return nil }
	var damage *DamageError
	if err := r.History(0).Replay(ignore); !errors.As(err, &damage) || !damage.Unreadable {
		t.Errorf("the replay returns %v", err)
	}
	x.must(x.salvage().History(0).Replay(ignore)) // the next start knows of the hole
}

// An acceptor that has lost a vote begins again in the same files, and its learner loses nothing.
func TestResetKeepsTheLearnersPart(t *testing.T) {
	for _, harm := range []func(x *shared){
		func(x *shared) { clear(x.find(batchOf(20))) },
		func(x *shared) { delete(x.disk.segments, int(x.free[0].number)) },
		func(x *shared) {
			copy(x.disk.segments[int(x.next.at.segment)][x.next.at.offset():], unreadable)
		},
	} {
		x := newShared(t)
		x.choose(0, 20)
		x.settle()
		x.accept(20, batchOf(20), 18)
		x.settle()
		harm(x)
		var damage *DamageError
		if err := x.salvage().Lost(); !errors.As(err, &damage) {
			t.Fatalf("Lost: %v", err)
		}
		var err error
		x.Log, err = x.salvage().Reset(paxos.LogState{Identity: 9})
		x.must(err)
		x.Resume()
		for i := range paxos.Instance(100) { // recycles all that it may
			x.accept(100+i, batchOf(100+i), 100+i)
		}
		x.settle()
		r := x.salvage()
		if got := instancesIn(t, r.History(0)); r.Lost() != nil || len(got) != 20 ||
			r.State().Seat != 0 || r.State().Identity != 9 {
			t.Errorf("after %v: delivered are %v, %+v, lost: %v", damage, got, r.State(), r.Lost())
		}
	}
}

// The learner's group commits must not hide a rollback of the acceptor's (W5), also across
// restarts.
func TestOnlyVotesAdvanceNewest(t *testing.T) {
	x := newShared(t)
	x.accept(0, batchOf(0), 0)
	want := x.Newest()
	for i := range paxos.Instance(50) {
		x.deliver(i, batchOf(i), false)
		x.settle()
		if x.Newest() != want {
			t.Fatalf("the last vote is in group %d, want %d", x.Newest(), want)
		}
		x.Log = x.salvage().Log()
	}
}

// While the disk is full the learner stops, and the acceptor goes on with the reserved segments.
func TestFullDiskLeavesRoomForVotes(t *testing.T) {
	x := newShared(t)
	x.choose(0, 3)
	x.settle()
	x.disk.full = true
	next := paxos.Instance(3)
	for i := next; i < 500; i++ {
		if x.Room() < x.cfg.Memory/2 {
			t.Fatalf("no room for instance %d: %+v", i, x.Stats(x.now))
		}
		x.accept(i, batchOf(i), i)
		if _, ok := x.DeliveryRoom(); ok {
			x.deliver(i, batchOf(i), true)
			next++
		}
	}
	x.disk.full, x.now = false, x.now+createAgainNs
	x.settle()
	_, ok := x.DeliveryRoom()
	if got := instancesIn(t, x.salvage().History(0)); !ok || next > 20 || len(got) != int(next) {
		t.Errorf("%d of %d instances are kept; the learner may go on: %v", len(got), next, ok)
	}
}

// Checkpoints bound the log. The segments that they free serve peers until they are reused.
func TestFreeSegmentsServePeers(t *testing.T) {
	x := newShared(t)
	for i := paxos.Instance(0); i < 1000; i += 50 {
		x.choose(i, i+50)
		x.NoteCheckpoint(i + 50)
	}
	x.settle()
	if n := x.Stats(0).Segments; n > 9+reservedSegments+1 { // 50 votes touch 9 at most
		t.Errorf("%d segments", n)
	}
	if got := instancesIn(t, x.History(x.disk, 950)); len(got) != 50 || got[0] != 950 {
		t.Errorf("a peer gets %v", got)
	}
	if x.History(x.disk, 500) != nil || x.History(x.disk, 1000) != nil {
		t.Error("the log claims instances that it does not have")
	}
}

// badBlocks is a file of which some bytes cannot be read.
type badBlocks struct{ from, to int64 }

func (f badBlocks) ReadAt(b []byte, at int64) (int, error) {
	if at < f.to && at+int64(len(b)) > f.from {
		return 0, unix.EIO
	}
	return io.ReadFull(bytes.NewReader(bytes.Repeat([]byte{1}, len(b))), b)
}

func TestUnreadableBlocks(t *testing.T) {
	b := make([]byte, 2<<20)
	err := readBlocks(badBlocks{5 * BlockSize, 5*BlockSize + 512}, b)
	if err != nil || bytes.Index(b, unreadable) != 5*BlockSize ||
		bytes.Count(b, []byte{1}) != len(b)-BlockSize {
		t.Errorf("one bad sector: %v, %d bytes are read", err, bytes.Count(b, []byte{1}))
	}
	if err := readBlocks(badBlocks{0, math.MaxInt64}, b); !errors.Is(err, unix.EIO) {
		t.Errorf("a disk that is gone: %v", err)
	}
}
