package call

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"wirepaxos/paxos/internal/core/longframe"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/bootstrap"
)

// newLongRig returns replicas that take long frames, and a caller that has left its slow start.
func newLongRig(t *testing.T, ordered bool) (*rig, *Caller) {
	r := newRigFor(t, 0, MaxLongValue)
	r.level = wire.LevelLongCalls
	c := r.addCaller(t, r.keys)
	if ordered {
		c.KeepOrder()
	}
	c.lanes[Command].span = Span
	r.run(10)
	return r, c
}

// startLong starts n commands of a length.
func (r *rig) startLong(c *Caller, n, length int) (calls []*Call) {
	for range n {
		number := fmt.Sprint(c.id, " ", c.lanes[Command].arrivals)
		calls = append(calls, r.start(c, number+strings.Repeat(".", length-len(number))))
	}
	return calls
}

// longPackets counts the packets of long frames in one direction since a length of rig.seen.
func (r *rig) longPackets(since int, outbound bool) (n int) {
	for _, p := range r.seen[since:] {
		if p.outbound == outbound && longframe.IsOfCall(p.data) {
			n++
		}
	}
	return n
}

// A replica gives the server all that Is claims, before it looks for messages.
func TestFramesOfNodesAreNoCalls(t *testing.T) {
	for _, kind := range []uint8{wire.FrameMessages, wire.FrameSealed, wire.FrameEncrypted,
		wire.FrameShared, longframe.Kind, bootstrap.FrameKind} {
		frame := append(le.AppendUint16(nil, wire.Magic), wire.Version, kind)
		if Is(append(frame, make([]byte, overhead)...)) {
			t.Errorf("a frame of kind %d counts as a call", kind)
		}
	}
}

func TestCallsShareALongValue(t *testing.T) {
	r, c := newLongRig(t, true)
	c.lanes[Command].window = maxWindow
	r.checkOrder(t, r.startLong(c, 15, 1000))
	if r.log != 1 {
		t.Errorf("15,000 bytes took %d values", r.log)
	}
	r.check(t, r.startLong(c, 1, c.LargestCommand())...)
	if c.LargestCommand() != MaxLongValue-HeadSize-recordHeader || r.log != 2 {
		t.Errorf("a command of %d bytes took %d values", c.LargestCommand(), r.log-1)
	}
	for _, p := range r.seen {
		if len(p.data) > FrameSize {
			t.Fatalf("a packet has %d bytes", len(p.data))
		}
	}
}

// Neither end sends a long frame, or names a long limit, to one that has not offered them.
func TestLongFramesNeedBothEnds(t *testing.T) {
	for _, limit := range []uint16{MaxValue, MaxLongValue} {
		r := newRigFor(t, 0, limit)
		c := r.addCaller(t, r.keys)
		if limit == MaxLongValue {
			c.flags &^= takesLong
		}
		r.run(10)
		r.check(t, append(r.startLong(c, 50, 1000), r.start(c, "KiB=5"))...)
		if n := r.longPackets(0, false) + r.longPackets(0, true); n != 0 {
			t.Errorf("under the limit %d there are %d packets of long frames", limit, n)
		}
		if c.LargestCommand() != c.Largest() || c.peers[0].Limit != MaxValue {
			t.Errorf("under the limit %d the caller hears %d", limit, c.peers[0].Limit)
		}
	}
}

// A replica below the level would submit a value that is ignored, or that a later level applies.
func TestLongValueWaitsForItsLevel(t *testing.T) {
	r, c := newLongRig(t, false)
	r.limit = MaxValue
	calls := r.startLong(c, 1, 5000)
	r.run(probeNs / stepNs)
	if r.log != 0 {
		t.Fatal("the value was submitted")
	}
	r.limit = MaxLongValue
	r.check(t, calls...)
}

func TestLongFramesShrinkWithLoss(t *testing.T) {
	r, c := newLongRig(t, true)
	calls := r.startLong(c, 3000, 1000)
	for c.Pending() {
		r.run(1)
		r.flying = slices.DeleteFunc(r.flying, func(packet) bool { return r.random.IntN(20) == 0 })
	}
	requests := r.checkOrder(t, calls)
	if requests > 3*len(calls) || c.LargestCommand() != c.Largest() || c.packetsFrom(0) != 0 {
		t.Errorf("%d commands cost %d requests, and %d bytes stay whole", len(calls), requests,
			c.LargestCommand())
	}
	r.check(t, r.startLong(c, 3000, 1000)...)
	if c.LargestCommand() < 15_000 {
		t.Errorf("after the loss only %d bytes stay whole", c.LargestCommand())
	}
}

// If one frame had all open commands, each loss would cost a timeout.
func TestLossyPathGetsSeveralFrames(t *testing.T) {
	r, c := newLongRig(t, true)
	c.noteLoss()
	calls, began := r.startLong(c, 64, 64), r.now
	r.loseFirst(t, false)
	r.checkOrder(t, calls)
	if r.now-began >= c.cfg.Retry {
		t.Errorf("a lost packet costs %d ns", r.now-began)
	}
}

// Commands that were left whole still arrive when the path begins to lose every long frame.
func TestPathWithoutLongFrames(t *testing.T) {
	for _, ordered := range []bool{false, true} {
		r, c := newLongRig(t, ordered)
		calls := r.startLong(c, 2, c.LargestCommand())
		for range 40 {
			calls = append(calls, r.startLong(c, 1, 4000)...)
			calls = append(calls, r.startLong(c, 2, 100)...)
		}
		queries := []*Call{echo(c, Query, 10_000)}
		for steps := 0; c.Pending(); steps++ {
			if steps > 5e8/stepNs {
				t.Fatalf("ordered %v: the calls do not end", ordered)
			}
			if steps == 8e7/stepNs {
				r.restart(0) // it loses the parts that it has
			}
			r.run(1)
			r.flying = slices.DeleteFunc(r.flying,
				func(p packet) bool { return longframe.IsOfCall(p.data) })
		}
		r.checkEchoes(t, queries...)
		r.check(t, calls...)
		if ordered {
			r.checkOrder(t, calls)
		}
	}
}

// Packets from another address, or without the connection's tag, take no memory and spoil no frame.
func TestStrangerSpoilsNoLongFrame(t *testing.T) {
	r, c := newLongRig(t, false)
	calls := r.startLong(c, 1, 5000)
	r.run(1)
	first := r.flying[0]
	f := r.replicas[first.replica]
	for i := range 1000 {
		forged, from := bytes.Clone(first.data), addressOf(7)
		forged[len(forged)-1]++
		if i%2 == 0 {
			from = first.caller
			le.PutUint32(forged[4:], r.random.Uint32())
		}
		if _, _, drop := f.Receive(r.now, forged, from); drop != wire.DropDestination {
			t.Fatalf("packet %d is dropped for %v", i, drop)
		}
		le.PutUint32(forged[4:], r.random.Uint32())
		c.Receive(r.now, forged)
	}
	if f.joining.joiner != nil || c.joining.joiner != nil {
		t.Error("forged packets have taken memory")
	}
	r.check(t, calls...)
	if calls[0].requests != 1 {
		t.Errorf("the command was sent %d times", calls[0].requests)
	}
}

// The packets of many callers interleave, and one of them leaves incomplete frames behind.
func TestCallersTakeNoPlaceFromEachOther(t *testing.T) {
	r := newRigFor(t, serverPlaces, MaxLongValue)
	var calls []*Call
	for _, c := range r.callers[1:] {
		calls = append(calls, r.startLong(c, 1, 5000)...)
	}
	r.run(1)
	slices.SortStableFunc(r.flying,
		func(a, b packet) int { return int(a.data[14]) - int(b.data[14]) })
	litter := longframe.Header{OfCall: true, Start: r.callers[0].peers[0].tag(),
		Length: 4, Count: 2}
	for ; litter.Number < 1000; litter.Number++ {
		p := packet{caller: addressOf(0), data: litter.Append(nil, make([]byte, 4), 0)}
		r.flying = slices.Insert(r.flying, 2*serverPlaces, p)
	}
	r.check(t, calls...)
	for i, k := range calls {
		if k.requests != 1 {
			t.Fatalf("the command of caller %d was sent %d times", i+1, k.requests)
		}
	}
}

// A query and a result of a few packets take one frame each, and no memory of the Store.
func TestQueriesAndResultsUseLongFrames(t *testing.T) {
	r, c := newLongRig(t, false)
	since := len(r.seen)
	query := echo(c, Query, 5000)
	r.run(3)
	r.checkEchoes(t, query)
	if sent, got := r.longPackets(since, false), r.longPackets(since, true); sent != 5 || got != 5 {
		t.Errorf("the query took %d packets of long frames, and its result %d", sent, got)
	}
	for _, f := range r.replicas {
		if f.store.queryBytes.Load()+f.store.uploadBytes.Load() != 0 {
			t.Error("the Store holds them")
		}
	}
}

// Without credit only the window of a flow bounds long results.
func TestResultsBeyondTheCreditGoInParts(t *testing.T) {
	r, c := newLongRig(t, false)
	c.lanes[Query].span = Span
	var queries []*Call
	for range 100 {
		k := &Call{Kind: Query, Data: []byte("10")}
		c.Start(k)
		queries = append(queries, k)
	}
	r.run(2)
	bytes := 0
	for _, p := range r.flying {
		bytes += len(p.data)
	}
	r.finish(t)
	if bytes > Burst || len(queries[99].Result) != 1+10<<10 {
		t.Errorf("%d bytes came unasked, and a result has %d", bytes, len(queries[99].Result))
	}
}

func TestEventsUseLongFrames(t *testing.T) {
	for _, lossy := range []bool{false, true} {
		r := newEventRig(t, 1)
		r.limit = MaxLongValue
		r.run(2 * probeNs / stepNs)
		r.lossy = lossy
		since := len(r.seen)
		r.emit(2000)
		r.mustFollow(r.callers[0].Follow(0, 0))
		long, short := r.longPackets(since, true), r.framesOf(since, typeEvents, typeBundle)
		if !lossy && long < 5*short {
			t.Errorf("events came in %d packets of long frames, and %d others", long, short)
		}
	}
}

func TestLongFramesWearAKeyByTheirLength(t *testing.T) {
	r, c := newLongRig(t, false)
	r.check(t, r.startLong(c, 10, 15_000)...)
	if worn := c.peers[0].extra; worn < 10*15_000/renewBytes-10 {
		t.Errorf("150,000 bytes count as %d further frames", worn)
	}
}

// A lone follower gets events as fast as they come, however many a cycle brings.
func TestFollowerKeepsUp(t *testing.T) {
	long, c := newLongRig(t, false)
	r := &eventRig{rig: long, t: t}
	for i, replica := range r.replicas {
		r.kept[i].runs.Base = 6
		replica.ServeEvents(&r.kept[i])
	}
	f := c.Follow(0, 0)
	const eventsInCycle = 600 // of 200 KB
	for range 100 {
		r.emit(eventsInCycle)
		r.run(1)
		r.take(f)
		r.seen = nil
	}
	if lag := r.kept[0].next - f.index; lag > 20*eventsInCycle {
		t.Errorf("the follower lags by %d events", lag)
	}
}
