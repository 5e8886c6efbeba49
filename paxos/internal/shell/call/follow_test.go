package call

import (
	"bytes"
	"slices"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/runs"
)

// keptEvents is the events of a fakeReplica.
type keptEvents struct {
	oldest, next uint64
	runs         runs.Table
	refusal      Supply
	reads        uint64
	isBehind     bool // the reads do not end
}

// eventOf returns an event whose length and bytes tell its index. Some have the greatest length.
func eventOf(index uint64) []byte {
	length := index % 50
	if index%200 == 199 {
		length = MaxEvent
	}
	event := make([]byte, length)
	for i := range event {
		event[i] = byte(index + uint64(i)/3)
	}
	return event
}

func (k *keptEvents) Refusal() Supply               { return k.refusal }
func (k *keptEvents) Runs() *runs.Table             { return &k.runs }
func (k *keptEvents) Bounds() (oldest, next uint64) { return k.oldest, k.next }
func (k *keptEvents) Await()                        {}

func (k *keptEvents) Sync() uint64 {
	k.reads++
	return k.reads
}

func (k *keptEvents) Synced() uint64 {
	if k.isBehind {
		return 0
	}
	return k.reads
}

func (k *keptEvents) Part(index uint64, offset, n int) ([]byte, int, bool) {
	event := eventOf(index)
	return event[offset:min(offset+n, len(event))], len(event), index >= k.oldest
}

// eventRig is a rig whose replicas keep events.
type eventRig struct {
	*rig
	t    *testing.T
	kept [3]keptEvents
}

func newEventRig(t *testing.T, callers int) *eventRig {
	r := &eventRig{rig: newRig(t, callers), t: t}
	for i, f := range r.replicas {
		r.kept[i].runs.Base = 6
		f.ServeEvents(&r.kept[i])
	}
	return r
}

func (r *eventRig) emit(n uint64) {
	for i := range r.kept {
		r.kept[i].next += n
	}
}

// take checks the events that have arrived, and returns the index of the next one.
func (r *eventRig) take(f *Follower) uint64 {
	for {
		_, index := f.Position()
		event, ok := f.Next()
		if !ok {
			return index
		}
		if !bytes.Equal(event, eventOf(index)) {
			r.t.Fatalf("event %d is wrong", index)
		}
	}
}

// follow runs until a follower has all events or fails, and returns the steps that this took.
func (r *eventRig) follow(f *Follower) (steps int) {
	r.t.Helper()
	for ; r.take(f) != r.kept[0].next && f.failure == 0; steps++ {
		if steps > 20e9/stepNs {
			r.t.Fatalf("the follower stays at %d of %d", f.index, r.kept[0].next)
		}
		r.run(1)
	}
	return steps
}

func (r *eventRig) mustFollow(f *Follower) (steps int) {
	r.t.Helper()
	steps = r.follow(f)
	if f.failure != 0 {
		r.t.Fatalf("the follower fails at %d: %d", f.index, f.failure)
	}
	return steps
}

// framesOf counts the frames of some types since a length of rig.seen.
func (r *eventRig) framesOf(since int, types ...uint8) (n int) {
	for _, p := range r.seen[since:] {
		if slices.Contains(types, p.data[4]) {
			n++
		}
	}
	return n
}

// The replica dies or restarts again and again, and a third of the frames is lost, late or doubled.
func TestFollowerGetsEachEventOnce(t *testing.T) {
	r := newEventRig(t, 1)
	r.lossy = true
	f := r.callers[0].Follow(0, 0)
	for round := range 12 {
		r.emit(250)
		r.run(20)
		peer := max(f.peer, 0)
		r.replicas[peer].down = round%3 == 0
		if round%3 == 1 {
			r.restart(peer)
			r.replicas[peer].ServeEvents(&r.kept[peer])
		}
		r.mustFollow(f)
		r.replicas[peer].down = false
	}
	if history, _ := f.Position(); history != 6 {
		t.Errorf("the history is %d", history)
	}
}

func TestEventTakesOneTrip(t *testing.T) {
	r := newEventRig(t, 1)
	r.emit(7)
	f := r.callers[0].Follow(0, Newest)
	r.run(10)
	if _, index := f.Position(); index != 7 {
		t.Fatalf("a follower of new events begins at %d", index)
	}
	for range 100 {
		r.emit(1)
		if steps := r.mustFollow(f); steps != 2 { // the replica's cycle, and the trip
			t.Fatalf("event %d takes %d steps", f.index, steps)
		}
		r.run(3)
	}
}

// An idle follower sends four requests a second. So it notices the loss of a lone frame.
func TestIdleFollower(t *testing.T) {
	r := newEventRig(t, 1)
	f := r.callers[0].Follow(0, 0)
	r.run(probeNs / stepNs)
	since := len(r.seen)
	r.run(2 * probeNs / stepNs)
	if n := r.framesOf(since, typeFollow, typeEvents); n > 16 {
		t.Errorf("%d frames in two seconds", n)
	}
	r.emit(1)
	r.run(1)
	r.flying = nil
	if steps := r.mustFollow(f); steps > (maxRefreshNs+10e6)/stepNs {
		t.Errorf("a lost event takes %d steps", steps)
	}
}

// A follower that takes nothing, or is dead, gets one buffer of frames. The others go on.
func TestSlowFollowerDelaysNobody(t *testing.T) {
	r := newEventRig(t, 2)
	slow, quick := r.callers[0].Follow(0, 0), r.callers[1].Follow(0, 0)
	r.emit(5000)
	r.mustFollow(quick)
	since := len(r.seen)
	r.run(probeNs / stepNs)
	if n := r.framesOf(since, typeEvents); n > 10 || slow.filled >= followFrames {
		t.Errorf("%d frames of events in a second, and %d in the buffer", n, slow.filled)
	}
	r.mustFollow(slow)
	r.frozen = true
	r.run((idleNs + 2*probeNs) / stepNs)
	for i, f := range r.replicas {
		if len(f.feeds.all) > 0 || len(f.feeds.byKey) > 0 {
			t.Errorf("replica %d keeps %d dead followers", i, len(f.feeds.all))
		}
	}
	r.frozen = false
	r.emit(10)
	r.mustFollow(slow)
}

func TestCycleSendsFewFramesOfEvents(t *testing.T) {
	r := newEventRig(t, 1)
	var all []*Follower
	for range 20 {
		all = append(all, r.callers[0].Follow(0, 0))
	}
	r.run(10)
	r.emit(1)
	since := len(r.seen)
	r.run(1)
	if n := r.framesOf(since, typeEvents); n != eventFrames {
		t.Errorf("a cycle sends %d frames", n)
	}
	for _, f := range all {
		r.mustFollow(f)
		f.Close()
	}
	r.run(2)
	if n := len(r.replicas[r.callers[0].replyPeer].feeds.all); n != 0 {
		t.Errorf("%d closed followers are kept", n)
	}
}

func TestFollowerAsksAllReplicas(t *testing.T) {
	for has := range 3 {
		r := newEventRig(t, 1)
		r.emit(100)
		for i := range r.kept {
			r.kept[i].oldest = 90
		}
		r.kept[has].oldest = 10
		r.mustFollow(r.callers[0].Follow(6, 10))

		f := r.callers[0].Follow(6, 9)
		steps := r.follow(f)
		why, oldest := f.failure, f.refusals.oldest
		if why != Gone || oldest != 10 || steps > 10 {
			t.Errorf("after %d steps the failure is %d, the oldest event %d", steps, why, oldest)
		}

		r.replicas[has].down = true
		f = r.callers[0].Follow(6, 10)
		r.run(probeNs / stepNs)
		r.replicas[has].down = false
		r.mustFollow(f)

		r.replicas[has].down = true
		f = r.callers[0].Follow(6, 10)
		r.follow(f)
		if why, oldest := f.failure, f.refusals.oldest; why != Gone || oldest != 90 {
			t.Errorf("without that replica the failure is %d, the oldest event %d", why, oldest)
		}
	}
}

func TestFollowerIsRefused(t *testing.T) {
	for want, change := range map[Supply]func(*fakeReplica, *keptEvents){
		OtherHistory: func(_ *fakeReplica, k *keptEvents) { k.runs.Base = 10 },
		Withheld:     func(_ *fakeReplica, k *keptEvents) { k.refusal = Withheld },
		KeepsNone:    func(f *fakeReplica, _ *keptEvents) { f.ServeEvents(nil) },
	} {
		r := newEventRig(t, 1)
		r.emit(5)
		for i, f := range r.replicas {
			change(f, &r.kept[i])
		}
		f := r.callers[0].Follow(6, 1)
		r.follow(f)
		if why := f.Failure(); why != want || f.index != 1 {
			t.Errorf("the failure is %d at event %d, want %d", why, f.index, want)
		}
	}
}

// A replica that is cut off from the others answers, but has no new events.
func TestFollowerLeavesAStalledReplica(t *testing.T) {
	r := newEventRig(t, 1)
	f := r.callers[0].Follow(0, 0)
	r.run(10)
	stalled := f.peer
	r.replicas[stalled].stalled = true
	r.emit(5)
	r.kept[stalled].next = 0
	r.run(probeNs / stepNs)
	if index := r.take(f); index != 5 {
		t.Errorf("the follower is at %d", index)
	}
}

// A replica that has forgotten a follower may cut its frames differently. They do not get mixed.
func TestFrameMustContinueTheLast(t *testing.T) {
	r := newEventRig(t, 1)
	f := r.callers[0].Follow(6, 1)
	r.run(10)
	frame := func(number uint32, index uint64) {
		pieces := append(le.AppendUint16(nil, uint16(index)), eventOf(index)...)
		f.receive(&followHead{round: f.round, number: number, history: 6,
			cursor: cursor{index: index}}, pieces)
	}
	frame(1, 3)
	frame(0, 1)
	if index := r.take(f); index != 2 {
		t.Errorf("the follower is at %d", index)
	}
}

func FuzzEventsFrame(f *testing.F) {
	f.Add(append((&followHead{follower: 1, round: 1}).append(nil), 1, 0, 'x', 1, 128, 'y'))
	f.Fuzz(func(t *testing.T, body []byte) {
		r := newEventRig(t, 1)
		follower := r.callers[0].Follow(0, 0)
		r.run(3)
		r.callers[0].readEvents(body[:min(len(body), MaxValue)], follower.peer)
		for ok := true; ok; {
			_, ok = follower.Next()
		}
	})
}

func (r *eventRig) beginRun(history, first uint64) {
	for i := range r.kept {
		r.kept[i].runs.Begin(runs.Run{History: history, First: first})
	}
}

// A follower takes the history of each run that it reaches. One that has lost events is refused.
func TestFollowerProvesItsPast(t *testing.T) {
	r := newEventRig(t, 1)
	r.beginRun(10, 0)
	r.beginRun(14, 30)
	r.emit(60)
	for _, c := range []struct {
		history, index uint64
		want           Supply
	}{{10, 5, 0}, {10, 30, 0}, {10, 31, OtherHistory}, {18, 5, OtherHistory}, {6, 45, 0}} {
		f := r.callers[0].Follow(c.history, c.index)
		r.follow(f)
		if history, _ := f.Position(); f.failure != c.want || (c.want == 0 && history != 14) {
			t.Errorf("%+v ends with %d in history %d", c, f.failure, history)
		}
	}
}

// A follower that has a piece of a lost event must not get the rest of another.
func TestPieceOfALostEventIsRefused(t *testing.T) {
	r := newEventRig(t, 1)
	r.beginRun(10, 0)
	r.beginRun(14, 199)
	r.emit(200)
	f := r.callers[0].Follow(10, 199)
	f.at.offset = 1000
	r.follow(f)
	if f.failure != OtherHistory {
		t.Errorf("it ends with %d", f.failure)
	}
}

// A replica that is cut off may not know the latest run.
func TestStalledReplicaRefusesNoRun(t *testing.T) {
	r := newEventRig(t, 1)
	for _, replica := range r.replicas {
		replica.stalled = true
	}
	f := r.callers[0].Follow(14, 0)
	r.run(2 * refusalGraceNs / stepNs)
	r.beginRun(14, 0)
	r.emit(5)
	r.mustFollow(f)
}

func TestNewEventsFollowARead(t *testing.T) {
	r := newEventRig(t, 1)
	for i := range r.kept {
		r.kept[i].isBehind = true
	}
	f, late := r.callers[0].Follow(0, Newest), r.callers[0].Follow(0, Newest)
	r.run(100)
	late.placeBy = r.now
	r.run(maxRefreshNs / stepNs)
	if f.IsPlaced() || late.failure != Unplaced {
		t.Fatalf("without a read one follower is at %d, and one ends with %d", f.index,
			late.failure)
	}
	r.emit(7)
	for i := range r.kept {
		r.kept[i].isBehind = false
	}
	r.run(2)
	if f.index != 7 {
		t.Errorf("after the read the follower is at %d", f.index)
	}
}

// The requests of many followers wait behind each other, which is no loss.
func TestManyFollowersRepeatNoRequest(t *testing.T) {
	const followers = 1000
	r := newEventRig(t, 1)
	for range followers {
		r.callers[0].Follow(0, 0)
	}
	r.run(2)
	since := len(r.seen)
	r.frozen = true
	r.run(100e6 / stepNs)
	r.callers[0].Step(r.now)
	if n := r.framesOf(since, typeFollow); n > 0 {
		t.Errorf("%d requests are repeated", n)
	}
}

// Followers that time out together back off together, and share their probes.
func TestCrowdOfFollowersBacksOff(t *testing.T) {
	var c crowd
	const followers = 100
	probes := 0
	for now := paxos.Time(probeNs); now < 2*probeNs; now += stepNs {
		if c.noteTimeout(now, followers, 10e6) {
			probes++
		}
	}
	first := (followers - 1) * paxos.Time(turnNs)
	if delay := c.delay(2*probeNs, followers); probes > 10 || delay < 16*first {
		t.Errorf("a second of timeouts has %d probes, and a delay of %d ns", probes, delay)
	}
	if c.delay(2*probeNs, 1) != 0 || c.delay(10*probeNs, followers) != first {
		t.Error("a lone follower backs off, or a crowd does for good")
	}
}

func TestCallerIsStrandedByAnotherCluster(t *testing.T) {
	for replaced, want := range map[int]paxos.Time{3: 3 * probeNs, 1: strandedNs + 3*probeNs} {
		r := newRig(t, 1)
		c := r.callers[0]
		for i, f := range r.replicas {
			f.down = i >= replaced
			f.Server = NewServer(f, f.store, 8, 1, r.keys, 1500)
		}
		for began := r.now; !c.Stranded(); r.run(1) {
			r.now += 100 * stepNs
			if r.now-began > want {
				t.Fatalf("with %d other replicas the caller still waits", replaced)
			}
		}
		if replaced == 1 && r.now < strandedNs {
			t.Error("the caller does not wait for the silent replicas")
		}
	}
}
