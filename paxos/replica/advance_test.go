package replica

import (
	"testing"

	"wirepaxos/paxos"
)

// A replica that lags makes progress only while a quorum answers it and its log advances.
func TestProgressOfALaggingReplica(t *testing.T) {
	f, instance := newFeedReads(), paxos.Instance(0)
	for i, c := range []struct{ answers, delivers, progress bool }{
		{false, true, false}, // a peer in the same minority has a backlog
		{true, false, false}, // there is no leader
		{true, false, false},
		{false, true, true},
		{false, true, false},
		{true, true, true},
	} {
		before := f.advance.count.Load()
		f.add(newRead(func() { t.Error("a read runs before its read index") }))
		if f.step(); c.answers {
			f.step(f.answer(10))
		}
		if c.delivers {
			f.l.Redeliver(&paxos.Record{Instance: instance}, f.out)
			instance++
		}
		if f.step(); (f.advance.count.Load() != before) != c.progress {
			t.Errorf("round %d: want %+v", i, c)
		}
	}
}

// Each part of a large command is progress. The values of other replicas are not.
func TestProgressOfALargeCommand(t *testing.T) {
	f, reads := newFeed(t), newFeedReads()
	reads.queue = f.q
	id := f.open(1)
	s := submission{queue: f.q, command: make([]byte, 150), partBytes: 50}
	s.next()
	f.step()
	for _, c := range []struct{ sequence, progress uint64 }{{1, 1}, {9, 1}, {2, 2}} {
		f.deliver(id, c.sequence)
		if reads.step(); reads.advance.count.Load() != c.progress {
			t.Errorf("%+v: it is %d", c, reads.advance.count.Load())
		}
	}
}
