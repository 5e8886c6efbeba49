package call

import (
	"bytes"
	"fmt"
	"slices"
	"strconv"
	"testing"
)

// ask starts a query whose result has so many KiB, and a byte.
func (r *rig) ask(c *Caller, kind Kind, kib int) *Call {
	call := &Call{Data: fmt.Append(nil, kib), Kind: kind}
	c.Start(call)
	return call
}

// checkQueries wants each result to be whole, and from one run.
func (r *rig) checkQueries(t *testing.T, calls ...*Call) {
	t.Helper()
	r.finish(t)
	for _, k := range calls {
		kib, _ := strconv.Atoi(string(k.Data))
		if k.Status != Result || len(k.Result) != 1+kib<<10 ||
			bytes.Count(k.Result, k.Result[:1]) != len(k.Result) {
			t.Fatalf("query %s has status %d, and %d bytes of the runs %v", k.Data, k.Status,
				len(k.Result), slices.Compact(k.Result))
		}
	}
}

// Neither a query nor the acknowledgement of its result reaches the log.
func TestQueriesWriteNothing(t *testing.T) {
	r := newRig(t, 1)
	c := r.callers[0]
	r.checkQueries(t, r.ask(c, Query, 0), r.ask(c, StaleQuery, 200), r.ask(c, Query, 200))
	r.run(probeNs/stepNs + 10)
	kept := r.replicas[1].store.queryBytes.Load()
	if r.log != 0 || kept != 0 || fmt.Sprint(r.ran) != "[1 1 1]" {
		t.Errorf("%d values, runs on %v, and %d bytes are kept", r.log, r.ran, kept)
	}
}

// Without a quorum commands and queries wait. Stale queries pass them.
func TestStaleQueriesPassOtherCalls(t *testing.T) {
	r := newRig(t, 1)
	c := r.callers[0]
	for _, f := range r.replicas {
		f.cut = true
	}
	r.start(c, "a")
	r.ask(c, Query, 0)
	for i := range 2 * Span {
		k := r.ask(c, StaleQuery, 0)
		if r.run(3); k.Status != Result {
			t.Fatalf("stale query %d has status %d", i, k.Status)
		}
	}
	for _, f := range r.replicas {
		f.cut = false
	}
	r.finish(t)
}

// Frames are lost, doubled and delayed, and replicas restart in the middle of long results.
func TestResultIsFromOneRun(t *testing.T) {
	r := newRig(t, 2)
	r.lossy = true
	var queries, commands []*Call
	for round := range 30 {
		for _, c := range r.callers {
			queries = append(queries, r.ask(c, Query, 150), r.ask(c, StaleQuery, 0))
			commands = append(commands, r.start(c, fmt.Sprint(len(commands))))
		}
		r.run(5 + round)
		dead := max(0, r.callers[0].reader)
		r.replicas[dead].down = true
		r.run(round % 3 * 2000)
		r.replicas[dead].down = false
		r.restart(dead)
		r.finish(t)
		r.seen = nil
	}
	r.checkQueries(t, queries...)
	r.check(t, commands...)
}

// The first replica's fragments or parts arrive after the first one of another replica. A short
// result comes in fragments only if the frames are shorter.
func TestLateFragmentsOfAnotherReplica(t *testing.T) {
	lateFragments(t, FrameSize, 30)
	lateFragments(t, 400, 1)
}

func lateFragments(t *testing.T, frameSize, resultKiB int) {
	r := newRig(t, 1)
	for _, f := range r.replicas {
		f.out = make([]byte, 0, frameSize)
	}
	k := r.ask(r.callers[0], Query, resultKiB)
	r.run(2)
	late := r.flying
	r.flying, r.replicas[1].down = nil, true
	for len(r.ran) < 2 {
		r.run(1)
	}
	after := 1 + slices.IndexFunc(r.flying, func(p packet) bool { return len(p.data) == frameSize })
	r.flying = slices.Insert(r.flying, after, late...)
	r.checkQueries(t, k)
}

func TestReaderDiesInALongResult(t *testing.T) {
	r := newRig(t, 1)
	k := r.ask(r.callers[0], Query, 200)
	r.run(3)
	r.replicas[1].down = true
	r.checkQueries(t, k)
}

func TestReaderThatIsCutOff(t *testing.T) {
	r := newRig(t, 1)
	r.replicas[1].cut = true
	r.checkQueries(t, r.ask(r.callers[0], Query, 0))
}

// A stale query names what its caller has seen in answers, and not what probes have told it.
func TestStaleQueryIsNotOlderThanAnAnswer(t *testing.T) {
	r := newRig(t, 2)
	c, f := r.callers[0], r.replicas[1]
	r.check(t, r.start(c, "a"))
	r.check(t, r.start(r.callers[1], "b"))
	f.cut = true
	f.lacks = Stalled
	f.lags = 1
	c.probeAt = 0
	r.run(5)
	r.checkQueries(t, r.ask(c, StaleQuery, 0))
	f.lags, f.lacks = r.log, 0
	r.checkQueries(t, r.ask(c, StaleQuery, 0))
	if r.ran[0] != 1 || r.ran[1] == 1 {
		t.Errorf("the queries ran on %v", r.ran)
	}
}

// Replicas without a QueryMachine get no query.
func TestReplicasWithoutQueries(t *testing.T) {
	r := newRig(t, 0)
	r.replicas[0].lacks, r.replicas[1].lacks = Queries, Queries
	r.replicas[2].lacks = Serves
	c := r.addCaller(t, r.keys)
	k := r.ask(c, Query, 0)
	r.run(100)
	r.replicas[2].lacks = 0
	r.checkQueries(t, k)
	r.replicas[2].down = true
	k = r.ask(c, Query, 0)
	r.check(t, r.start(c, "a"))
	if k.Status != Unsupported || fmt.Sprint(r.ran, r.applied) != "[2] [a]" {
		t.Errorf("status %d after runs on %v and the commands %q", k.Status, r.ran, r.applied)
	}
}

// Results that do not fit the replica together wait for each other. One that never fits is lost.
func TestQueriesBeyondTheTable(t *testing.T) {
	r := newRig(t, 1)
	c := r.callers[0]
	c.lanes[Query].span = Span
	calls := []*Call{r.ask(c, Query, MaxResults>>10-100), r.ask(c, Query, 200)}
	huge := r.ask(c, Query, MaxResults>>10)
	for c.Pending() {
		r.run(1)
		r.seen = nil
	}
	r.checkQueries(t, calls...)
	if huge.Status != Lost {
		t.Errorf("the status is %d", huge.Status)
	}
}

// A slow query stays with its replica, whatever that says of itself. Other calls go elsewhere.
func TestSlowQueryRunsOnce(t *testing.T) {
	r := newRig(t, 2)
	c, f := r.callers[0], r.replicas[1]
	f.during = func() {
		other := r.ask(r.callers[1], Query, 0)
		if r.run(5000); len(r.ran) != 1 || c.lanes[Query].window < firstWindow/2 {
			t.Errorf("runs on %v, and a window of %d", r.ran, c.lanes[Query].window)
		}
		f.stalled = true
		r.run(20_000)
		f.lacks = Serves
		if r.run(50_000); other.Status != Result || len(r.ran) != 2 {
			t.Errorf("the other query has status %d, after runs on %v", other.Status, r.ran)
		}
	}
	r.checkQueries(t, r.ask(c, Query, 0))
}

// Only the first call waits for a replica that is cut off. The caller returns once it is well.
func TestCallsLeaveAStalledReplica(t *testing.T) {
	r := newRig(t, 1)
	c, f := r.callers[0], r.replicas[1]
	f.cut = true
	for n := range 6 {
		began, limit := r.now, c.cfg.Retry
		if n == 0 {
			limit *= 4
		}
		if r.checkQueries(t, r.ask(c, Query, 0)); r.now-began >= limit || c.replyPeer == 1 {
			t.Errorf("query %d took %d ns, and %d answers", n, r.now-began, c.replyPeer)
		}
		r.run(2 * probeNs / stepNs)
	}
	f.cut = false
	r.check(t, r.start(c, "a"))
	if r.run(2 * probeNs / stepNs); c.reader != 1 {
		t.Errorf("the reader is %d", c.reader)
	}
}

// The timeouts of a near replica are too short for the receipts of a far one.
func TestQueryToAFarReplicaRunsOnce(t *testing.T) {
	r, c := behind(t, &line{mbit: 20, rtt: 300e6, queueKiB: 64})
	r.run(3 * probeNs / stepNs)
	c.lanes[Query].latency = 0
	if r.checkQueries(t, r.ask(c, Query, 0)); len(r.ran) != 1 {
		t.Errorf("it ran on %v", r.ran)
	}
}

func TestBackoffOfAReplica(t *testing.T) {
	r := newRig(t, 1)
	c := r.callers[0]
	for _, want := range []int64{1, 2, 4, 8, 8, 1} {
		if want == 1 {
			r.checkQueries(t, r.ask(c, Query, 0))
		}
		began := r.now
		for c.suspect(1); c.reader != 1; r.run(3) {
			r.now, c.probeAt = r.now+probeNs/4, 0
		}
		if got := (r.now - began) / probeNs; got != want {
			t.Errorf("the caller returns after %d s, want %d", got, want)
		}
	}
}

// A slow query does not hold up the later ones of its own caller.
func TestQueriesPassASlowOne(t *testing.T) {
	r := newRig(t, 1)
	c, f := r.callers[0], r.replicas[1]
	f.during = func() {
		f.stalled = true
		for n := range 5 {
			quick := r.ask(c, Query, 0)
			if r.run(probeNs / stepNs); quick.Status != Result {
				t.Errorf("query %d waits, after runs on %v", n, r.ran)
			}
		}
	}
	r.checkQueries(t, r.ask(c, Query, 0))
}
