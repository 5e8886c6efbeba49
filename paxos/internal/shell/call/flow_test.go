package call

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"wirepaxos/internal/tier"
	"wirepaxos/paxos"
)

// line is the link between the replicas and the callers, with a drop-tail queue each way.
type line struct {
	mbit, queueKiB int64
	rtt, jitter    paxos.Time
	loss           float64

	freeAt         [2]paxos.Time
	due            map[paxos.Time][]packet // by step
	bytes, dropped int64                   // of both directions
}

// carry takes the packets that were sent, and returns those that arrive in this step.
func (l *line) carry(r *rig, sent []packet) []packet {
	if l.due == nil {
		l.due = map[paxos.Time][]packet{}
	}
	for _, p := range sent {
		free, size := &l.freeAt[0], int64(len(p.data)+28) // with the headers of IP and UDP
		if p.outbound {
			free = &l.freeAt[1]
		}
		l.bytes += size
		if max(*free-r.now, 0)*l.mbit/8000+size > l.queueKiB<<10 {
			l.dropped += size
			continue
		}
		*free = max(*free, r.now) + size*8000/l.mbit
		if r.random.Float64() >= l.loss {
			step := (*free + l.rtt/2 + r.random.Int64N(l.jitter+1)) / stepNs
			l.due[step] = append(l.due[step], p)
		}
	}
	r.seen = nil
	defer delete(l.due, r.now/stepNs)
	return l.due[r.now/stepNs]
}

// behind returns a rig whose caller has connected over a line.
func behind(t *testing.T, l *line) (*rig, *Caller) {
	r := newRigFor(t, 0, MaxLongValue)
	r.line = l
	c := r.addCaller(t, r.keys)
	r.run(probeNs / stepNs)
	return r, c
}

// load keeps calls in flight until it has made n, and returns the results' share of the line.
func (r *rig) load(t *testing.T, kind Kind, inFlight, n, kib int) (percent int64) {
	began, c := r.now, r.callers[0]
	var open []*Call
	for left := n; left > 0 || len(open) > 0; r.run(1) {
		open = slices.DeleteFunc(open, func(k *Call) bool {
			endedShort := k.Status != 0 && len(k.Result) < kib<<10
			if endedShort || r.now-began > 60e9 {
				t.Fatalf("a call has status %d after %d ns", k.Status, r.now-began)
			}
			return k.Status != 0
		})
		for ; left > 0 && len(open) < inFlight; left-- {
			if kind == Command {
				open = append(open, r.start(c, fmt.Sprint("KiB=", kib)))
			} else {
				open = append(open, r.ask(c, kind, kib))
			}
		}
	}
	return 100 * int64(n*kib<<10) * 8000 / r.line.mbit / (r.now - began)
}

// Headers take 11 % of a link, and 21 % with results of 1 KiB. A lone call also leaves it idle for
// a round trip, so its result must be long.
func TestResultsFillALink(t *testing.T) {
	type load struct {
		kind          Kind
		inFlight, kib int
		want          int64
	}
	for _, c := range tier.Variants(t, 2, load{Query, 1, 1024, 80}, load{Query, 128, 32, 80},
		load{Command, 1, 1024, 80}, load{Command, 128, 32, 80}, load{Query, 128, 4, 80},
		load{Command, 128, 1, 75}, load{Query, 1024, 1, 75}) {
		for _, l := range []line{{mbit: 20, rtt: 10e6}, {mbit: 100, rtt: 2e6}, {mbit: 100}} {
			l.queueKiB = 64
			r, _ := behind(t, &l)
			share := r.load(t, c.kind, c.inFlight, 12<<10/c.kib, c.kib)
			t.Logf("%d Mbit/s, %d ms, %+v: %d %%, %d %% dropped", l.mbit, l.rtt/1e6, c, share,
				100*l.dropped/l.bytes)
			if share < c.want || l.dropped > l.bytes/50 {
				t.Error("that is too slow, or more than 2 % are dropped")
			}
		}
	}
}

// The link's window shrinks by each lost frame, so a loss of 2 % leaves it about five frames.
func TestResultsOnBadLinks(t *testing.T) {
	for name, c := range map[string]struct {
		line
		share int64
	}{
		"reordering":      {line{mbit: 100, rtt: 20e6, queueKiB: 256, jitter: 5e5}, 60},
		"much reordering": {line{mbit: 20, rtt: 10e6, queueKiB: 64, jitter: 10e6}, 60},
		"loss":            {line{mbit: 20, rtt: 10e6, queueKiB: 64, loss: 0.02}, 15},
		"a short queue":   {line{mbit: 20, rtt: 10e6, queueKiB: 8}, 60},
		"far":             {line{mbit: 20, rtt: 300e6, queueKiB: 256}, 40},
		"near":            {line{mbit: 20, queueKiB: 64}, 80},
	} {
		r, _ := behind(t, &c.line)
		share := r.load(t, Query, 1, 1, 8<<10)
		t.Logf("%s: %d %%, %d bytes", name, share, c.bytes)
		if share < c.share || c.bytes > 11<<20 || len(r.ran) != 1 {
			t.Errorf("%s: want %d %% and one run, have %d", name, c.share, len(r.ran))
		}
	}
}

// A result that fits the free window needs no second round trip.
func TestResultWithinTheCredit(t *testing.T) {
	for _, kind := range []Kind{Command, Query} {
		r := newRig(t, 1)
		r.line = &line{mbit: 1e6, queueKiB: 1024}
		r.load(t, kind, 1, 3, 40)
		began := r.now
		if r.load(t, kind, 1, 1, 40); r.now-began > 4*stepNs {
			t.Errorf("kind %d: %d steps", kind, (r.now-began)/stepNs)
		}
	}
}

func TestResultHoldsUpNoOther(t *testing.T) {
	r, c := behind(t, &line{mbit: 20, rtt: 10e6, queueKiB: 64})
	long := r.ask(c, Query, 2048)
	r.run(1000)
	short := r.ask(c, StaleQuery, 10)
	if r.run(1500); short.Status != Result || long.Status != 0 {
		t.Errorf("the statuses are %d and %d", short.Status, long.Status)
	}
}

func TestPartsNeedNoStateMachine(t *testing.T) {
	r := newRig(t, 1)
	query, command := r.ask(r.callers[0], Query, 1024), r.start(r.callers[0], "long")
	r.run(2)
	for _, f := range r.replicas {
		f.busy, f.cut = true, true
	}
	r.checkQueries(t, query)
	r.check(t, command)
	r.run(1)
	r.checkEmpty(t)
}

func (r *rig) checkEmpty(t *testing.T) {
	t.Helper()
	for i, f := range r.replicas {
		s := f.store
		if n := s.commandBytes.Load() + s.queryBytes.Load() + s.uploadBytes.Load(); n != 0 {
			t.Errorf("replica %d keeps %d bytes", i, n)
		}
	}
}

// A replica drops a result and forgets its query. Then a late copy of the query runs again.
func TestPartsOfAnotherRun(t *testing.T) {
	r := newRig(t, 1)
	c, f := r.callers[0], r.replicas[1]
	k := r.ask(c, Query, 200)
	r.run(3)
	f.all[0].vacate()
	f.runner.table = Table{}
	f.query(append(c.lanes[Query].head().append(nil), 3, 0, 0, 0, '2', '0', '0'))
	r.checkQueries(t, k)
}

// A query leaves a replica whose store is full, and the caller returns once there is space.
func TestQueriesLeaveAFullStore(t *testing.T) {
	r := newRig(t, 1)
	c, s := r.callers[0], r.replicas[1].store
	r.run(probeNs / stepNs)
	s.queryBytes.Add(MaxResults)
	began := r.now
	if r.checkQueries(t, r.ask(c, Query, 2)); r.now-began > 2*c.cfg.Retry {
		t.Errorf("the query took %d ns", r.now-began)
	}
	s.queryBytes.Add(-MaxResults)
	if r.run(3 * probeNs / stepNs); c.reader != 1 {
		t.Errorf("the reader is %d", c.reader)
	}
	r.checkEmpty(t)
}

// If all stores are full, queries wait for space in their order. None runs twice, however long a
// fetch takes.
func TestQueriesWaitForSpace(t *testing.T) {
	r := newRig(t, 4)
	s := r.replicas[1].store
	r.line = &line{mbit: 1, queueKiB: 8}
	r.replicas[0].store.queryBytes.Add(MaxResults)
	r.replicas[2].store.queryBytes.Add(MaxResults)
	r.run(2 * probeNs / stepNs)
	s.queryBytes.Add(MaxResults - 1)
	var calls []*Call
	for i, c := range r.callers {
		calls = append(calls, r.ask(c, Query, []int{900, 2, 2, 2}[i]))
		c.cfg.Retry = 200e6
	}
	if r.run((idleNs + probeNs) / stepNs); len(r.ran) != 1 {
		t.Errorf("%d queries have run without space", len(r.ran)-1)
	}
	r.checkQueries(t, calls...)
	for i, k := range calls {
		if int(k.Result[0]) != i+1 || r.ran[i] != 1 {
			t.Errorf("query %d has run %d of %v", i, k.Result[0], r.ran)
		}
	}
}

func TestCommandNeedsNoSpace(t *testing.T) {
	r := newRig(t, 1)
	r.replicas[1].store.commandBytes.Add(MaxResults)
	if r.check(t, r.start(r.callers[0], "long")); r.log != 4 {
		t.Errorf("it took %d values", r.log)
	}
}

// echo starts a query that is its own result.
func echo(c *Caller, kind Kind, length int) *Call {
	var text strings.Builder
	for text.Len() < length {
		fmt.Fprint(&text, "byte number ", text.Len(), " of ", length)
	}
	call := &Call{Data: []byte(text.String()[:length]), Kind: kind}
	c.Start(call)
	return call
}

func (r *rig) checkEchoes(t *testing.T, calls ...*Call) {
	t.Helper()
	r.finish(t)
	for _, k := range calls {
		if k.Status != Result || !slices.Equal(k.Result, k.Data) {
			t.Fatalf("%d bytes have status %d, and %d bytes", len(k.Data), k.Status, len(k.Result))
		}
	}
}

// A caller that is suspended loses its memory at the replica, but not its calls.
func TestIdleTransfersAreFreed(t *testing.T) {
	r := newRig(t, 1)
	c := r.callers[0]
	query := r.ask(c, Query, 500)
	command := r.start(c, "long")
	long := echo(c, StaleQuery, 100_000)
	r.run(3)
	r.frozen = true
	r.run(2)
	r.now += 2 * idleNs
	r.run(1)
	r.checkEmpty(t)
	r.frozen = false
	r.checkQueries(t, query)
	r.check(t, command)
	r.checkEchoes(t, long)
}

func TestGiveUpFreesTransfers(t *testing.T) {
	r := newRig(t, 1)
	c := r.callers[0]
	r.ask(c, Query, 500)
	echo(c, StaleQuery, 100_000)
	command := r.start(c, "long")
	r.run(3)
	c.GiveUp(func(*Call) bool { return true })
	r.run(3)
	r.checkEmpty(t)
	for _, f := range c.flows {
		if s := f.link.State(); s.InFlight != 0 || s.Queued != 0 || !command.Applied {
			t.Errorf("the link is %+v, and applied is %v", s, command.Applied)
		}
	}
}

// Frames are lost, doubled and delayed, and the replica restarts or dies in the middle.
func TestQueriesInParts(t *testing.T) {
	r := newRig(t, 1)
	c := r.callers[0]
	r.lossy = true
	for i, n := range []int{c.Largest(), c.Largest() + 1, 3 * (c.Largest() - putHeader), 50_000,
		60_000, 1 + MaxQuery} {
		calls := []*Call{echo(c, Query, n), echo(c, StaleQuery, n)}
		r.run(3)
		f := r.replicas[max(c.reader, 0)]
		r.restart(f.index)
		f.down = i%2 == 0
		r.checkEchoes(t, calls...)
		f.down = false
	}
}

func TestQueryInPartsFillsALink(t *testing.T) {
	r, c := behind(t, &line{mbit: 20, rtt: 10e6, queueKiB: 64})
	began := r.now
	r.checkEchoes(t, echo(c, Query, MaxQuery))
	if share := 100 * 2 * MaxQuery * 8000 / 20 / (r.now - began); share < 80 {
		t.Errorf("query and result have %d %% of the link", share)
	}
}

func TestUploadsAreBounded(t *testing.T) {
	r := newRig(t, 4)
	s := r.replicas[1].store
	s.uploadBytes.Add(maxUploadBytes - 200_000)
	var calls []*Call
	for _, c := range r.callers {
		calls = append(calls, echo(c, Query, 100_000))
	}
	for range 2000 {
		if r.run(1); s.uploadBytes.Load() > maxUploadBytes {
			t.Fatalf("the replica holds %d bytes", s.uploadBytes.Load())
		}
	}
	if r.checkEchoes(t, calls...); fmt.Sprint(r.ran) != "[1 1 1 1]" {
		t.Errorf("the queries ran on %v", r.ran)
	}
}

// The loop must not reuse the memory of a query while it runs.
func TestRunningUploadIsKept(t *testing.T) {
	r := newRig(t, 1)
	f := r.replicas[1]
	f.during = func() {
		if r.run((idleNs + 2*probeNs) / stepNs); f.store.uploadBytes.Load() == 0 {
			t.Error("it was freed")
		}
	}
	r.checkEchoes(t, echo(r.callers[0], Query, 5000))
	r.run(1)
	r.checkEmpty(t)
}

// Two copies of a command are applied before the loop sends the first burst.
func TestRepeatedBurstIsNoLoss(t *testing.T) {
	r := newRig(t, 1)
	k, f := r.start(r.callers[0], "long"), r.replicas[1]
	r.run(2)
	f.pass(Answer{Caller: r.callers[0].id, Status: stored})
	f.Flush()
	r.check(t, k)
}

func TestInvalidParts(t *testing.T) {
	r := newRig(t, 1)
	c := r.callers[0]
	for i, k := range []struct{ index, length, size, data int }{
		{0, 25, 10, 10}, // only this one is valid
		{3, 25, 10, 5}, {2, 25, 10, 10}, {1, 25, 10, 9}, {1, 25, 10, 0}, {0, 25, 0, 1},
		{99, 2500, 10, 10}, {1, 25, 5, 5}, {0, 2 + MaxQuery, 10, 10},
	} {
		p := part{length: k.length, size: k.size, data: make([]byte, k.data)}
		r.flying = nil
		c.lanes[Query].add(0, typeParts, 1<<laneShift+uint64(k.length/MaxQuery),
			p.append(le.AppendUint32([]byte{recordPut}, uint32(k.index))))
		c.flush()
		_, _, drop := r.replicas[0].Receive(r.now, r.flying[0].data, addressOf(0))
		if (drop == paxos.DropNone) != (i == 0) {
			t.Errorf("%+v is dropped for %v", k, drop)
		}
	}
}
