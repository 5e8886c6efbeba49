package call

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"wirepaxos/dataplane"
)

// Frames are lost, doubled and delayed, and leaders die and restart.
func TestEachCallOnce(t *testing.T) {
	r := newRig(t, 4)
	r.lossy = true
	var calls []*Call
	for round := range 12 {
		for i, c := range r.callers {
			for k := range 1 + i*i*20 {
				calls = append(calls, r.start(c, fmt.Sprint(round, i, k, strings.Repeat("x", k))))
			}
		}
		calls = append(calls, r.start(r.callers[round%4], fmt.Sprint("long ", round)))
		r.run(3)
		dead := r.leader
		r.replicas[dead].down, r.leader = true, (dead+1)%3
		r.run(400)
		r.replicas[dead].down = false
		r.restart(dead)
	}
	r.check(t, calls...)
}

func TestMoreCallsThanTheSpan(t *testing.T) {
	r := newRig(t, 1)
	r.lossy = true
	var calls []*Call
	for k := range 3 * Span {
		calls = append(calls, r.start(r.callers[0], fmt.Sprint(k)))
	}
	r.check(t, calls...)
}

// senders returns the replicas that have got and sent frames with a body since some packet.
func (r *rig) senders(from int) (got, sent []int) {
	for _, p := range r.seen[from:] {
		if len(p.data) > overhead && p.outbound {
			sent = append(sent, p.replica)
		} else if len(p.data) > overhead {
			got = append(got, p.replica)
		}
	}
	return slices.Compact(got), slices.Compact(sent)
}

func TestThreeHops(t *testing.T) {
	r := newRig(t, 1)
	from := len(r.seen)
	r.check(t, r.start(r.callers[0], "a"))
	if got, sent := r.senders(from); fmt.Sprint(got, sent) != "[0] [1]" {
		t.Errorf("replicas %v got the call, and %v answered", got, sent)
	}
}

func TestLeaderThatIsCutOff(t *testing.T) {
	r := newRig(t, 1)
	r.replicas[0].cut = true
	r.check(t, r.start(r.callers[0], "a"))
}

func TestLongResultNeedsNoTimeout(t *testing.T) {
	r := newRig(t, 1)
	began := r.now
	r.check(t, r.start(r.callers[0], "long"))
	if r.now-began >= r.callers[0].cfg.Retry || r.log != 1 {
		t.Errorf("it took %d ns and %d values", r.now-began, r.log)
	}
}

func TestWindowBoundsAStalledCaller(t *testing.T) {
	r := newRig(t, 1)
	for _, f := range r.replicas {
		f.cut = true
	}
	r.callers[0].lanes[Command].span = Span
	for k := range Span {
		r.start(r.callers[0], fmt.Sprint(k, strings.Repeat("x", 1000)))
	}
	from, bytes := len(r.seen), 0
	r.run(10_000)
	for _, p := range r.seen[from:] {
		bytes += len(p.data)
	}
	if bytes > 8*firstWindow {
		t.Errorf("%d bytes in a second without an answer", bytes)
	}
}

func TestGiveUp(t *testing.T) {
	r := newRig(t, 1)
	c := r.callers[0]
	r.replicas[0].cut = true
	var calls []*Call
	for range Span + 1 {
		calls = append(calls, r.start(c, "a"))
	}
	r.run(2)
	c.GiveUp(func(*Call) bool { return true })
	r.finish(t)
	if first, last := calls[0], calls[Span]; first.Status != 0 || !first.Sent || last.Sent {
		t.Errorf("the first call is %+v, and the last %+v", first, last)
	}
	r.check(t, r.start(c, "b"))
}

func TestIdleCallerAcknowledges(t *testing.T) {
	r := newRig(t, 1)
	r.check(t, r.start(r.callers[0], "long"))
	r.run(probeNs/stepNs + 10)
	if n := r.replicas[2].table.bytes; n != 0 {
		t.Errorf("%d bytes of results are kept", n)
	}
}

// A caller that the table has evicted goes on, since its probes tell it the watermark.
func TestIdleCallerOutlivesItsEntry(t *testing.T) {
	r := newRig(t, 1)
	r.check(t, r.start(r.callers[0], "a"))
	r.run(probeNs/stepNs + 10)
	for id := range uint64(MaxCallers) {
		r.choose((&Head{Caller: id, Since: r.log}).append(nil))
	}
	r.run(probeNs/stepNs + 10)
	r.check(t, r.start(r.callers[0], "b"))
}

// A caller is suspended with the reply to a probe in its socket, and the table forgets it.
func TestSuspendedCallerGoesOn(t *testing.T) {
	r := newRig(t, 1)
	r.check(t, r.start(r.callers[0], "a"))
	r.callers[0].probeAt = 0
	r.run(1)
	r.frozen = true
	r.run(3)
	for id := range uint64(MaxCallers) {
		r.choose((&Head{Caller: id, Since: r.log}).append(nil))
	}
	r.now, r.frozen = r.now+2*staleNs, false
	began := r.now
	r.check(t, r.start(r.callers[0], "b"))
	if r.now-began > probeNs/10 {
		t.Errorf("the call took %d ns", r.now-began)
	}
}

// Each replica has a second address. The caller keeps one connection, and moves it when it must.
func TestSecondAddress(t *testing.T) {
	r := newRig(t, 1)
	c := r.callers[0]
	for i := range r.replicas {
		c.SetPeer(3+i, true)
	}
	for i := range 100 {
		began := r.now
		r.check(t, r.start(c, fmt.Sprint(i)))
		if r.now-began >= c.cfg.Retry {
			t.Fatalf("call %d took %d ns", i, r.now-began)
		}
		r.run(300)
	}
	for i := range 6 {
		if c.Silent(i) {
			t.Errorf("peer %d counts as silent", i)
		}
	}
	r.blocked = 0b000111
	r.check(t, r.start(c, "by the second addresses"))
	r.blocked = 0b111000
	r.check(t, r.start(c, "by the first ones"))
}

// A removed replica still answers, and its successor has its id.
func TestSuccessorWithTheSameID(t *testing.T) {
	r := newRig(t, 0)
	r.replicas[0].lacks = Serves
	r.replicas[1].down = true
	r.replicas[2].down = true
	c := r.addCaller(t, r.keys)
	r.run(10)
	r.replicas[1].index, r.replicas[1].down = 0, false
	r.replicas[1].Server = NewServer(successor{r.replicas[1]}, &Store{}, 7, 1, r.keys, 1500)
	if r.run(probeNs / stepNs); c.Via() != 1 {
		t.Errorf("the caller uses peer %d", c.Via())
	}
}

type successor struct{ *fakeReplica }

func (s successor) Send(to dataplane.Addr, frame []byte) { s.rig.send(packet{1, to, true, frame}) }

// Calls time out one after the other while no replica serves.
func TestTimeoutsWithoutAReplica(t *testing.T) {
	r := newRig(t, 1)
	c := r.callers[0]
	c.lanes[Command].span, r.replicas[0].cut = Span, true
	var calls []*Call
	for _, data := range []string{"a", "b", "c"} {
		calls = append(calls, r.start(c, data))
		r.run(30)
	}
	for _, lacks := range []Flags{Serves, 0} {
		for _, f := range r.replicas {
			f.lacks, f.cut = lacks, false
		}
		c.probeAt = 0
		r.run(1000)
	}
	r.check(t, calls...)
}

// A caller awaits more than the replicas keep, or a long result holds up the acknowledgement of
// many short ones.
func TestCallerIsSlowedDown(t *testing.T) {
	for name, sizes := range map[string][]int{
		"long ones":       slices.Repeat([]int{1 << 10}, 70),
		"long then short": append([]int{12 << 10}, slices.Repeat([]int{56}, Span)...),
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, 1)
			r.replicas[2].table.horizon = 1 << 62 // it applies nothing, which saves time
			c := r.callers[0]
			if len(sizes) > Span {
				c.lanes[Command].span = 16
			}
			var calls []*Call
			for i, size := range sizes {
				calls = append(calls, r.start(c, fmt.Sprint(i, " KiB=", size)))
			}
			for ; c.Pending(); r.seen = nil {
				if r.run(1); r.replicas[1].table.bytes > MaxResults/2 {
					t.Fatalf("a replica keeps %d bytes", r.replicas[1].table.bytes)
				}
			}
			r.check(t, calls...)
		})
	}
}

func TestSpanGrowsWithShortResults(t *testing.T) {
	r := newRig(t, 1)
	for k := range 2 * Span {
		r.start(r.callers[0], fmt.Sprint(k))
	}
	if r.run(40); r.callers[0].Pending() {
		t.Errorf("after 20 round trips the span is %d", r.callers[0].lanes[Command].span)
	}
}

// The result is lost on the way, and the table forgets the caller before the retry.
func TestEvictedCallIsNotRepeated(t *testing.T) {
	r := newRig(t, 1)
	call := r.start(r.callers[0], "a")
	r.run(2)
	r.flying = nil
	for id := range uint64(MaxCallers) {
		r.choose((&Head{Caller: id, Since: r.log}).append(nil))
	}
	r.callers[0].probeAt = 0 // it hears the new watermark first
	r.check(t)
	if call.Status != Expired || len(r.applied) != 1 {
		t.Errorf("status %d after %q", call.Status, r.applied)
	}
}

func TestCallerStaysWithItsCluster(t *testing.T) {
	r := newRig(t, 1)
	for _, f := range r.replicas {
		f.Server = NewServer(f, f.store, 8, 1, r.keys, 1500)
	}
	r.start(r.callers[0], "a")
	r.run(5000)
	if len(r.applied) > 0 || !r.callers[0].Foreign() {
		t.Errorf("another cluster has applied %q", r.applied)
	}
}

// FuzzAnswers gives a caller any body, and any frame.
func FuzzAnswers(f *testing.F) {
	for _, a := range []Answer{{Status: Result, Data: []byte("a")}, {Status: paused, Offset: 9},
		{Status: more, Sequence: 1 << 63}, {Status: 99, Data: []byte("b")},
		{Status: Lost, Sequence: 1 << laneShift}, {Status: Expired, Sequence: 1 << laneShift}} {
		f.Add(a.appendTo(a.appendTo(nil)))
	}
	f.Add(newRig(f, 1).seen[3].data)
	f.Fuzz(func(t *testing.T, b []byte) {
		r := newRig(t, 1)
		r.start(r.callers[0], "a")
		r.ask(r.callers[0], Query, 0)
		r.run(1)
		r.callers[0].readAnswers(b, 1)
		r.callers[0].Receive(r.now, b)
		if s := r.replicas[0]; len(b) <= MaxValue {
			r.callers[0].cfg.Roster = func(uint32, string) {}
			s.begin(s.all[0])
			s.out = append(s.out, b...)
			s.flush(typeRoster)
		}
		r.run(5)
	})
}

// A caller is suspended with an answer in its socket: the first to a probe, or one to a command.
func TestStallIsNoLatency(t *testing.T) {
	r := newRig(t, 0)
	c := r.addCaller(t, forCallers(t, r.keys[0]))
	stall := func() {
		r.frozen = true
		r.run(3)
		r.now, r.frozen = r.now+10e9, false
		r.run(1)
		if timeout := c.lanes[Command].timeout(); timeout > 2*c.cfg.Retry {
			t.Errorf("after a stall a command times out in %d ns", timeout)
		}
	}
	for c.peers[0].aead == nil {
		r.run(1)
	}
	stall()
	r.check(t, r.start(c, "a"))
	call := r.start(c, "b")
	r.run(1)
	stall()
	r.check(t, call)
}
