package server

import (
	"bytes"
	"context"
	"runtime"
	"runtime/metrics"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"wirepaxos/cmd/paxoskv/internal/store"
	"wirepaxos/paxos/replica"
)

func TestGarbageRoom(t *testing.T) {
	for _, test := range []struct{ live, scanned, data, want uint64 }{ // MB
		{220, 22, 0, 6}, {260, 30, 40, 10}, {600, 50, 440, 100}, {6000, 100, 6000, 1000}, // packed
		{1000, 524, 500, 500}, {1200, 1024, 700, 1000}, // trees
	} {
		got := garbageLimit(test.live<<20, test.scanned<<20, test.data<<20) >> 20
		if got != test.want {
			t.Errorf("%+v: got %d", test, got)
		}
	}
}

// Garbage is collected long before Go would, unless the operator has set a pace.
func TestCollectsEarly(t *testing.T) {
	strings := make([]byte, 512<<20) // never touched, so not resident
	runtime.GC()
	more := make([]byte, 200<<20)
	for _, test := range [][2]string{{"200", ""}, {"", "8GiB"}, {"", ""}} {
		t.Setenv("GOGC", test[0])
		t.Setenv("GOMEMLIMIT", test[1])
		ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
		new(gcScheduler).collectEarly(ctx, cancel)
		if collected := ctx.Err() == context.Canceled; collected != (test == [2]string{}) {
			t.Errorf("GOGC and GOMEMLIMIT %q: collected: %v", test, collected)
		}
		cancel()
	}
	runtime.KeepAlive(strings)
	runtime.KeepAlive(more)
}

// Garbage stays while the store shrinks, and is collected afterwards.
func TestEarlyCollectionWaitsForDeletion(t *testing.T) {
	t.Setenv("GOGC", "")
	t.Setenv("GOMEMLIMIT", "")
	strings := make([]byte, 512<<20) // never touched, so not resident
	runtime.GC()
	more := make([]byte, 200<<20)
	c := &gcScheduler{applying: make(chan int, 5)}
	for mb := 5; mb > 0; mb-- {
		c.applying <- mb << 20
	}
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	var unread []int // sizes, at each collection
	c.collectEarly(ctx, func() {
		unread = append(unread, len(c.applying))
		if len(c.applying) == 0 {
			cancel()
		}
	})
	// Only the second size shows that the store shrinks.
	if !slices.Equal(slices.Compact(unread), []int{5, 4, 0}) {
		t.Errorf("it collects with %v sizes to come", unread)
	}
	runtime.KeepAlive(strings)
	runtime.KeepAlive(more)
}

// A queue that drains beside many other writes is no large deletion.
func TestEarlyCollectionBesideASlowDecline(t *testing.T) {
	t.Setenv("GOGC", "")
	t.Setenv("GOMEMLIMIT", "")
	kept := [][]byte{make([]byte, 512<<20)} // never touched, so not resident
	runtime.GC()
	c := &gcScheduler{applying: make(chan int)}
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	go c.collectEarly(ctx, cancel)
	const writeBytes, urgentAt = 4 << 20, 300 << 20
	for size := 256 << 20; ctx.Err() == nil && len(kept)*writeBytes < urgentAt; size -= 100 {
		select {
		case c.applying <- size:
		case <-ctx.Done():
		}
		kept = append(kept, make([]byte, writeBytes))
	}
	if ctx.Err() != context.Canceled {
		t.Errorf("there is no collection after %d MB of garbage", len(kept)*writeBytes>>20)
	}
}

// A write or a tick wakes the collector, and tells it the size of the store.
func TestWritesWakeTheCollector(t *testing.T) {
	c := New(Config{}).gcScheduler.applying
	s := &gcScheduler{Store: store.New(), applying: c}
	r := store.Request{Protocol: 2, Commands: [][][]byte{bytes.Fields([]byte("SET a 1"))}}
	for _, want := range []int{0, 98} {
		s.Apply(replica.Command{Data: r.Append(nil)})
		s.Apply(replica.Command{Data: r.Append(nil)}) // it does not wait
		if len(c) != 1 || <-c != want {
			t.Fatalf("the collector is not told of %d bytes", want)
		}
	}
	s.Expire(replica.Tick{})
	if len(c) != 1 {
		t.Error("the collector is not told of a tick")
	}
}

// announcing is a file that calls a function for each write.
type announcing func()

func (c announcing) Write(b []byte) (int, error) {
	c()
	return len(b), nil
}

func TestCollectionsAndCheckpointsTakeTurns(t *testing.T) {
	c, collections := &gcScheduler{Store: store.New()}, 0
	collect := func() { collections++ }
	err := c.Checkpoint()(announcing(func() {
		if c.try(collect, false) || collections != 0 {
			t.Error("it collects beside a checkpoint")
		}
		if !c.try(collect, true) || collections != 1 {
			t.Error("an urgent collection waits")
		}
	}))
	var collected atomic.Bool
	written := make(chan error, 1)
	tried := c.try(func() {
		go func() {
			written <- c.Checkpoint()(announcing(func() {
				if !collected.Load() {
					t.Error("a checkpoint is written beside a collection")
				}
			}))
		}()
		time.Sleep(50 * time.Millisecond)
		collected.Store(true)
	}, false)
	if err != nil || !tried || <-written != nil {
		t.Errorf("it collects after a checkpoint: %v (%v)", tried, err)
	}
}

func TestWhenToCollect(t *testing.T) {
	for _, test := range []struct{ sizes, want []int }{ // MB, and looks from 0
		{[]int{0}, nil},
		{[]int{100, 200, 160, 200, 151}, []int{5}},
		{[]int{7}, nil},
		{[]int{10, 20, 40, 40, 49, 49, 50}, []int{3, 7}},
		{[]int{7, 0}, nil},
		{[]int{200, 0}, []int{2, 7, 21}},
		{[]int{200, 180, 160, 140, 120, 100}, []int{6, 11, 25}},
		{[]int{200, 100, 100, 100, 100, 100, 90, 80, 80}, []int{2, 9, 23}},
		{[]int{2000, 1502, 1501, 1500, 1499, 1498}, []int{3, 8, 22}}, // a slow decline
	} {
		var s shrinkage
		var got []int
		for i := range 1000 {
			bytes := test.sizes[min(i, len(test.sizes)-1)] << 20
			if !s.isFalling(bytes) && s.poll(bytes) {
				got = append(got, i)
			}
		}
		if !slices.Equal(got, test.want) {
			t.Errorf("%v: it collects at %v, want %v", test.sizes, got, test.want)
		}
	}
}

func TestCollectsAfterFlush(t *testing.T) {
	t.Setenv("GOGC", "")
	all := start(t, nil)
	forced := func() uint64 {
		sample := []metrics.Sample{{Name: "/gc/cycles/forced:gc-cycles"}}
		metrics.Read(sample)
		return sample[0].Value.Uint64()
	}
	submit := func(line string) {
		r := store.Request{Protocol: 2, Commands: [][][]byte{bytes.Fields([]byte(line))}}
		if _, err := all.servers[0].replica.Submit(t.Context(), r.Append(nil)); err != nil {
			t.Fatal(err)
		}
	}
	before := forced()
	all.await(func() bool { // until a server has looked at both sizes
		for _, line := range []string{"SETRANGE a 9000000 x", "FLUSHALL"} {
			submit(line)
			time.Sleep(shrinkInterval + shrinkInterval/10)
		}
		time.Sleep(shrinkInterval) // and has seen that the deletion is over
		return forced() > before
	})
}

// A checkpoint is requested once for each shrink, also if the replica has only restored the larger
// state, or has frozen the smaller one for a digest.
func TestWhenToRequestACheckpoint(t *testing.T) {
	c, restored := &gcScheduler{Store: store.New()}, &gcScheduler{Store: store.New()}
	apply := func(line string) {
		r := store.Request{Protocol: 2, Commands: [][][]byte{bytes.Fields([]byte(line))}}
		c.Apply(replica.Command{Data: r.Append(nil)})
	}
	apply("SETRANGE a 30000000 x")
	var saved bytes.Buffer
	if c.outlivedCheckpoint(0) || c.Checkpoint()(&saved) != nil || restored.Restore(&saved) != nil {
		t.Fatal("a state that was never saved needs a checkpoint, or cannot be saved")
	}
	apply("DEL a")
	c.Digest()
	for i, c := range []*gcScheduler{c, restored} {
		if c.outlivedCheckpoint(21e6) || !c.outlivedCheckpoint(19e6) || c.outlivedCheckpoint(19e6) {
			t.Errorf("store %d does not ask once, at two thirds", i)
		}
	}
}
