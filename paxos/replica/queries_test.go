package replica

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"strconv"
	"sync"
	"testing"
	"time"

	"wirepaxos/internal/tier"
	"wirepaxos/paxos"
	"wirepaxos/paxos/internal/core/wire"
	"wirepaxos/paxos/internal/shell/call"
)

// counted answers a query with the number of its lines, and a number with so many bytes. It
// answers a long query with its checksum, and panics at "panic".
type counted struct {
	journal
	short bool
}

func (m *counted) IsShort(data []byte) bool {
	if string(data) == "panic" {
		panic("a bug")
	}
	return m.short
}

func (m *counted) Query(query []byte) []byte {
	m.IsShort(query)
	if len(query) > 1000 {
		return fmt.Append(nil, crc32.ChecksumIEEE(query))
	}
	if n, err := strconv.Atoi(string(query)); err == nil {
		return make([]byte, n)
	}
	return fmt.Append(nil, len(m.lines))
}

func TestQuery(t *testing.T) {
	d, c := newServed(t, func(i int) Machine { return &counted{short: i == 1} })
	other := dial(t, ClientConfig{File: d.file, KeyFile: d.keyFile})
	ctx := within(t, 2*time.Minute)
	shows := func(query func(context.Context, []byte) ([]byte, error), want int) {
		t.Helper()
		if result, err := query(ctx, nil); err != nil || string(result) != fmt.Sprint(want) {
			t.Fatalf("the result is %q, %v, want %d", result, err, want)
		}
	}
	for i := 1; i <= 20; i++ {
		_, err := c.Submit(ctx, []byte("a"))
		must(t, err)
		shows(c.QueryStale, i)
		shows(other.Query, i)
	}
	for _, n := range []int{0, call.Burst, call.Burst + 1, 1 << 20} {
		result, err := c.Query(ctx, fmt.Append(nil, n))
		if err != nil || !bytes.Equal(result, make([]byte, n)) {
			t.Errorf("%d bytes came as %d: %v", n, len(result), err)
		}
	}
	long := bytes.Repeat([]byte("0123456789abcdefg"), MaxQuery/16)
	largest := int(c.largest.Load())
	for _, n := range []int{largest, largest + 1, MaxQuery} {
		result, err := c.Query(ctx, long[:n])
		if err != nil || string(result) != fmt.Sprint(crc32.ChecksumIEEE(long[:n])) {
			t.Errorf("a query of %d bytes has the result %q, %v", n, result, err)
		}
	}
	_, err := c.Query(ctx, []byte("panic"))
	if !errors.Is(err, ErrNotApplied) || !errors.Is(err, errPanicked) {
		t.Errorf("a query that panics: %v", err)
	}
	if _, err = c.Query(ctx, long[:MaxQuery+1]); !errors.Is(err, ErrNotApplied) {
		t.Errorf("a query that is too long: %v", err)
	}

	// Without a quorum only stale queries are answered.
	until(t, "replica 3 serves", func() bool { return d.replicas[2].queue.caughtUp.Load() })
	must(t, d.replicas[2].Read(ctx, func() {}))
	d.close(0)
	d.close(1)
	shows(c.QueryStale, 20)
	if _, err = c.Query(within(t, 100*time.Millisecond), nil); !errors.Is(err, ErrNotApplied) ||
		!errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a query without a quorum: %v", err)
	}
}

func TestQueryWithoutAQueryMachine(t *testing.T) {
	_, c := newServed(t, func(int) Machine { return &journal{} })
	ctx := within(t, time.Minute)
	_, err := c.Query(ctx, []byte("a"))
	if !errors.Is(err, errors.ErrUnsupported) || !errors.Is(err, ErrNotApplied) {
		t.Errorf("the error is %v", err)
	}
	if result, err := c.Submit(ctx, nil); err != nil || string(result) != "0" {
		t.Errorf("the first command has the result %q, %v", result, err)
	}
}

func TestQueryThatPanics(t *testing.T) {
	c := newCallee(&counted{})
	var why any
	c.applier.callers.panicked = func(v any) { why = v }
	c.service.callee.Query(append(callsOf(1, ""), "\x06\x00\x00\x00\x01panic"...), true)
	answers := c.take(wire.LevelCalls, callsOf(2, "a"))
	if fmt.Sprint(answers) != "[7: 1:0]" || why != "a bug" {
		t.Errorf("the answers are %q, after the panic %v", answers, why)
	}
}

// batched notes the end of each batch of commands, and each query.
type batched struct {
	journal
	seen []byte
}

func (m *batched) Apply(c Command) []byte {
	if m.seen = append(m.seen, c.Data...); !c.More {
		m.seen = append(m.seen, '.')
	}
	return nil
}

func (m *batched) Query([]byte) []byte {
	m.seen = append(m.seen, '?')
	return nil
}

// A query ends a batch of commands, and is no part of the replicated state.
func TestQueryLeavesNoTrace(t *testing.T) {
	var states [2]bytes.Buffer
	for i, want := range []string{"abc.", "ab.?c."} {
		m := &batched{}
		c := newCallee(m)
		c.take(wire.LevelCalls, callsOf(1, ""))
		c.deliver(&paxos.Delivery{Sequence: 1, Level: paxos.Level{Library: wire.LevelCalls},
			Data: callsOf(1, "ab")})
		if i == 1 {
			c.service.callee.Query(callsOf(2, "q"), true)
		}
		c.take(wire.LevelCalls, callsOf(1, "c"))
		must(t, c.applier.freeze(forCheckpoint)(&states[i]))
		if string(m.seen) != want {
			t.Errorf("the machine has seen %s, want %s", m.seen, want)
		}
	}
	if states[0].String() != states[1].String() {
		t.Error("the checkpoints differ")
	}
}

// Queries leave half of the applier's ring to the log.
func TestQueriesLeaveSpaceInTheRing(t *testing.T) {
	c := newCallee(&counted{})
	for range ringBytes / call.HeadSize {
		c.service.callee.Query(callsOf(1, "q"), true)
	}
	if !c.applier.feeder.takes(paxos.MaxValueBytes) {
		t.Error("the ring is full")
	}
}

// Frames of queries that arrive together share a read index. If that may never be chosen, one no-op
// in the log serves those that had arrived before it.
func TestQueriesWaitForTheirReadIndex(t *testing.T) {
	f, m := newFeedReads(), &batched{}
	f.applier.machine = m
	f.service.client.MaxValue = call.MaxValue
	f.service.serveCalls(1)
	query := func(letters string) { f.service.callee.Query(callsOf(1, letters), false) }
	ran := func(want int, when string) {
		t.Helper()
		if len(m.seen) != want {
			t.Fatalf("%d queries have run %s", len(m.seen), when)
		}
	}
	query("a")
	query("bc")
	f.step()
	ran(0, "before an acceptor has answered")
	f.step(f.answer(0))
	ran(3, "after one answer")

	query("d")
	f.step()
	f.step(f.answer(5))
	for f.queue.first == nil {
		f.step()
	}
	query("e")
	for range 30 {
		f.step()
	}
	ran(3, "before their read index is delivered")
	barrier := f.queue.first
	if barrier.next != nil {
		t.Fatal("a second no-op is queued")
	}
	f.queue.prompt = func() {}
	barrier.read()
	f.step()
	ran(4, "after the no-op")
}

// A replica is stalled while no quorum answers, or while its applier stays at one record.
func TestReplicaSaysThatItIsStalled(t *testing.T) {
	f := newFeedReads()
	f.applier.machine = &batched{}
	f.service.client.MaxValue = call.MaxValue
	f.service.serveCalls(1)
	says := func(after paxos.Time, want bool, when string) {
		t.Helper()
		f.now += after
		if _, flags := f.service.callee.Limit(f.now); (flags&call.Stalled != 0) != want {
			t.Errorf("the flags are %b %s", flags, when)
		}
	}
	f.service.callee.Query(callsOf(1, "a"), false)
	f.step()
	says(0, false, "at once")
	says(quorumTimeouts*f.timeout, true, "without a quorum")
	f.step(f.answer(0))
	says(2*stalledNs, false, "when idle")
	f.service.callee.Query(callsOf(1, "b"), true)
	says(stalledNs, false, "at the first sight of a record")
	says(stalledNs, true, "behind a slow record")
	f.step()
	says(0, false, "after it")
	f.service.SetCutOff(true)
	says(0, true, "while it is cut off from the leader")
}

// Together the results exceed the replica's memory for them.
func TestLongResultsAtOnce(t *testing.T) {
	tier.Long(t)
	const clients, size = 12, call.MaxResults / 8
	d, _ := newServed(t, func(int) Machine { return &counted{} })
	ctx := within(t, 5*time.Minute)
	var all []*Client
	for range clients {
		all = append(all, dial(t, ClientConfig{File: d.file, KeyFile: d.keyFile}))
	}
	var running sync.WaitGroup
	for _, c := range all {
		running.Go(func() {
			if result, err := c.Query(ctx, fmt.Append(nil, size)); len(result) != size {
				t.Errorf("%d bytes came: %v", len(result), err)
			}
		})
	}
	running.Wait()
}

func TestQueriesAllocateNothing(t *testing.T) {
	f := newFeedReads()
	f.applier.machine = &batched{seen: make([]byte, 0, 1000)}
	f.service.client.MaxValue = call.MaxValue
	f.service.serveCalls(1)
	value, answer := callsOf(1, "a"), make([]paxos.Message, 1)
	allocations := testing.AllocsPerRun(200, func() {
		value[10]++ // the next sequence
		f.service.callee.Query(value, false)
		f.step()
		answer[0] = f.answer(0)
		f.step(answer...)
	})
	if seen := f.applier.machine.(*batched).seen; allocations != 0 || len(seen) != 201 {
		t.Errorf("%v allocations for each of %d queries", allocations, len(seen))
	}
}

// While the learner is frozen, another goroutine restores the state through the ring. A replica
// that has diverged refuses its clients meanwhile.
func TestQueriesLeaveTheRingToARestore(t *testing.T) {
	for _, refusal := range []error{nil, ErrClosed} {
		f := newFeedReads()
		f.service.client.MaxValue = call.MaxValue
		f.service.serveCalls(1)
		f.l.Quarantine()
		if refusal != nil {
			f.queue.prompt = func() {}
			f.queue.refuse(byState, refusal, true)
		}
		f.step()
		f.service.callee.Query(callsOf(1, "a")[:call.HeadSize], true)
		if f.applier.ring.pending() {
			t.Errorf("with the refusal %v, the loop has written to the ring", refusal)
		}
		var restore sync.WaitGroup
		restore.Go(func() { f.applier.feeder.do(func() {}) })
		f.service.callee.Limit(f.now) // for the race detector
		restore.Wait()
	}
}
