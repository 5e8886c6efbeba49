package wal

import (
	"slices"
	"testing"

	"wirepaxos/paxos"
)

// Release 0.5.0 had several group commits under way at once. A recovery must still read its logs.

// overlap composes one more group commit while some are under way, as that release did. It reports
// false if that release would have waited.
func (l *Log) overlap(flight []write) ([]write, bool) {
	if len(flight) >= MaxWrites || !l.Shared() || flight[0].op.offset == 0 || !l.isUrgent() ||
		l.needsSegment() || l.next.bytes()+l.sizeAt(l.taken()) > l.space() {
		return flight, false
	}
	appended, _ := l.load()
	l.write.buf = nil // the earlier group commits keep theirs
	l.compose(appended)
	l.write.header.confirmed = flight[0].header.previousSequence
	l.write.header.put(l.write.op.data)
	l.next.previousCheck = l.write.header.check
	return append(flight, l.write), true
}

// inFlight writes votes without waiting for the disk between them, and reports the end of none.
func (x *shared) inFlight(instances ...paxos.Instance) (flight []write) {
	ok := false
	if !x.progress.running.Load() {
		x.write()
	} else {
		flight = append(flight, x.Log.write)
	}
	for _, i := range instances {
		x.Append(vote(i, batchOf(i)), 0)
		if len(flight) > 0 {
			flight, ok = x.overlap(flight)
		} else {
			_, ok = x.Next(x.now)
			flight = append(flight, x.Log.write)
		}
		if !ok {
			x.t.Fatalf("no write for instance %d", i)
		}
		x.must(x.op.Do(x.disk))
	}
	x.must(x.disk.Sync())
	return flight
}

// confirm reports the end of the writes of inFlight.
func (x *shared) confirm(flight []write) {
	for _, x.Log.write = range flight {
		x.Finish(x.Log.write.op, x.now, nil)
	}
}

// Of several writes in flight any may be torn. The log ends before the first of those, and what
// was cut never comes back. Once a later header confirms a write, its loss is damage.
func TestWritesInFlight(t *testing.T) {
	votes := func(r *Recovery) (list []paxos.Instance) {
		_ = r.Replay(func(r *paxos.Record) error { list = append(list, r.Instance); return nil })
		return list
	}
	x := newShared(t)
	x.inFlight(0, 1, 2, 3)
	clear(x.find(batchOf(1)))
	r := x.salvage()
	if r.Lost() != nil || r.Torn() == "" || !slices.Equal(votes(r), []paxos.Instance{0}) {
		t.Fatalf("votes %v, lost: %v", votes(r), r.Lost())
	}
	x.Log = r.Log()
	x.inFlight(7)
	if r = x.salvage(); r.Lost() != nil || !slices.Equal(votes(r), []paxos.Instance{0, 7}) {
		t.Fatalf("votes %v, lost: %v", votes(r), r.Lost())
	}
	x.Log = r.Log()
	x.confirm(x.inFlight(8, 9))
	x.settle()
	clear(x.find(batchOf(8)))
	if x.salvage().Lost() == nil {
		t.Error("a confirmed write is lost in silence")
	}
}

// Intact group commits behind a torn one are cut. The learner must not rely on them, since they may
// be overwritten. Nor may they make a hole of the torn one if the log goes on in another segment.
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
