package call

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"wirepaxos/paxos/internal/core/wire"
)

// newStream returns a rig whose only caller keeps order, and has left its slow start.
func newStream(t *testing.T) (*rig, *Caller) {
	r := newRig(t, 0)
	r.level = wire.LevelStreams
	c := r.addCaller(t, forCallers(t, r.keys[0]))
	c.KeepOrder()
	c.lanes[Command].span = Span
	r.run(10)
	return r, c
}

// offer starts n commands, of which about ten fit a frame.
func (r *rig) offer(c *Caller, n int) (calls []*Call) {
	for range n {
		data := fmt.Sprintf("%0100d", c.lanes[Command].arrivals)
		calls = append(calls, r.start(c, data))
	}
	return calls
}

// checkOrder is check for all calls of a stream. It returns how often they were sent.
func (r *rig) checkOrder(t *testing.T, calls []*Call) (requests int) {
	t.Helper()
	r.check(t, calls...)
	for i, k := range calls {
		if r.applied[i] != string(k.Data) {
			t.Fatalf("command %s was applied as %d", strings.TrimLeft(r.applied[i], "0"), i)
		}
		requests += k.requests
	}
	return requests
}

// loseFirst drops the first frame with a body that is on its way in one direction.
func (r *rig) loseFirst(t *testing.T, outbound bool) {
	t.Helper()
	for range 10 {
		i := slices.IndexFunc(r.flying, func(p packet) bool {
			return p.outbound == outbound && len(p.data) > overhead+HeadSize
		})
		if i >= 0 {
			r.flying = slices.Delete(r.flying, i, i+1)
			return
		}
		r.run(1)
	}
	t.Fatal("no such frame is on its way")
}

func TestStreamKeepsItsOrderUnderFaults(t *testing.T) {
	r, c := newStream(t)
	r.lossy = true
	r.takes = func(Turn) bool { return r.random.IntN(50) > 0 }
	calls := r.offer(c, 3000)
	for leader := range r.replicas {
		r.run(300)
		r.restart(leader)
		r.leader = (leader + 1) % len(r.replicas)
	}
	r.checkOrder(t, calls)
}

// Each of the frames behind a gap is answered, but the caller goes back only once. It needs no
// timeout, even if it loses the same frame again.
func TestGapCostsOneRepetition(t *testing.T) {
	for losses := 1; losses <= 2; losses++ {
		r, c := newStream(t)
		calls, began := r.offer(c, 200), r.now
		for range losses {
			r.loseFirst(t, false)
			r.run(2)
		}
		requests := r.checkOrder(t, calls)
		if requests > (1+losses)*len(calls) || r.now-began >= c.cfg.Retry {
			t.Errorf("%d losses cost %d requests and %d ns", losses, requests, r.now-began)
		}
	}
}

// The same holds if the caller gets those answers one by one, and sends between two of them.
func TestLateAnswersToAGapCostNothing(t *testing.T) {
	r, c := newStream(t)
	calls := r.offer(c, 200)
	r.loseFirst(t, false)
	r.run(1)
	answers := r.flying
	r.flying = nil
	for _, p := range answers {
		r.arrive(p)
		c.Step(r.now)
	}
	if requests := r.checkOrder(t, calls); len(answers) < 10 || requests > 2*len(calls) {
		t.Errorf("%d answers cost %d requests", len(answers), requests)
	}
}

// In an overload nearly every call is declined once. If none of them were measured, the timeout
// would stay as long as the longest wait has made it.
func TestDeclinedCallsAreMeasured(t *testing.T) {
	r, c := newStream(t)
	l := &c.lanes[Command]
	l.latency = probeNs
	r.takes = func(Turn) bool { return false }
	calls := r.offer(c, 100)
	r.run(10)
	r.takes = nil
	r.checkOrder(t, calls)
	if l.latency > probeNs/10 {
		t.Errorf("after 100 quick answers the latency counts as %d ns", l.latency)
	}
}

// After an overload the timeout is long. A call that the replicas have passed does not wait for it,
// even if its repetition is lost too.
func TestPassedCallNeedsNoLongTimeout(t *testing.T) {
	for _, outbound := range []bool{false, true} {
		r, c := newStream(t)
		c.lanes[Command].latency = 1000 * probeNs
		calls, began := r.offer(c, 15), r.now
		r.loseFirst(t, outbound)
		r.run(2)
		r.flying = nil
		r.checkOrder(t, calls)
		if r.now-began > 2*probeNs {
			t.Errorf("outbound %v: two losses cost %d ns", outbound, r.now-began)
		}
	}
}

// The window shrinks with each gap, so a path that loses much does not carry mostly repetitions.
func TestGapsShrinkTheWindow(t *testing.T) {
	r, c := newStream(t)
	calls := r.offer(c, 10_000)
	for c.Pending() {
		r.run(1)
		r.flying = slices.DeleteFunc(r.flying, func(packet) bool { return r.random.IntN(20) == 0 })
	}
	if requests := r.checkOrder(t, calls); requests > 3*len(calls) {
		t.Errorf("%d commands cost %d requests", len(calls), requests)
	}
}

func TestLostAnswersNeedNoTimeout(t *testing.T) {
	r, c := newStream(t)
	calls, began := r.offer(c, 200), r.now
	r.loseFirst(t, true)
	requests := r.checkOrder(t, calls)
	if requests > len(calls)+10 || r.now-began >= c.cfg.Retry {
		t.Errorf("a lost frame costs %d requests and %d ns", requests, r.now-began)
	}
}

// In an overload the stream waits at the first command that was declined, and only that one tries
// again. A replica gives no room to the commands behind it in the same frame.
func TestDeclinedStreamWaits(t *testing.T) {
	r, c := newStream(t)
	tries := 0
	r.takes = func(Turn) bool {
		tries++
		return tries <= 5
	}
	calls := r.offer(c, 100)
	r.run(probeNs / stepNs)
	if len(r.applied) != 5 || tries < 20 || tries > 45 || !c.Throttled() {
		t.Errorf("%d are applied, and %d tried in a second", len(r.applied), tries)
	}
	r.takes = nil
	r.checkOrder(t, calls)
}

// If only the first command ended, the second would open a new entry, and be applied after a gap.
func TestForgottenStreamEndsAtOnce(t *testing.T) {
	r, c := newStream(t)
	for _, f := range r.replicas {
		f.table.horizon = r.log + 1
	}
	calls := r.offer(c, 1)
	r.run(1)
	r.log++
	c.delivered = r.log
	calls = append(calls, r.offer(c, 100)...)
	c.lanes[Command].window = 1
	r.finish(t)
	if calls[0].Status != Expired || calls[100].Status != 0 || len(r.applied) != 0 {
		t.Errorf("the status is %d, and %d are applied", calls[0].Status, len(r.applied))
	}
}

// Only a stream gets the level: callers of other languages may read its byte as a part of peer.
func TestStreamWaitsForItsLevel(t *testing.T) {
	r := newRig(t, 1)
	r.level = wire.LevelStreams - 1
	c := r.addCaller(t, forCallers(t, r.keys[0]))
	c.KeepOrder()
	calls := r.offer(c, 1)
	r.run(probeNs / stepNs)
	if flags, _ := c.Heard(); flags&(LowLevel|Serves) != LowLevel || calls[0].Sent {
		t.Errorf("the flags are %b", flags)
	}
	r.level++
	r.checkOrder(t, calls)
	for _, p := range r.seen {
		if h, _ := parse(p.data); p.caller == addressOf(0) && h.Level != 0 {
			t.Fatalf("a frame of type %d has the level", h.kind)
		}
	}
}
