package server

import (
	"bytes"
	"runtime"
	"runtime/metrics"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"wirepaxos/cmd/paxoskv/store"
)

func TestGarbagePercent(t *testing.T) {
	for _, test := range []struct {
		live, scanned uint64 // MB
		want          int
	}{
		{0, 0, 100}, {20, 1, 100}, {80, 1, 40}, {200, 20, 15}, {8000, 100, 15}, // strings
		{1000, 500, 50}, {1000, 1000, 100}, // trees
	} {
		if got := garbagePercent(test.live<<20, test.scanned<<20); got != test.want {
			t.Errorf("%+v: got %d", test, got)
		}
	}
}

// The pace follows the heap, unless the operator has set one.
func TestPaceOfCollector(t *testing.T) {
	pace := func(gogc, limit string) *atomic.Int64 {
		t.Setenv("GOGC", gogc)
		t.Setenv("GOMEMLIMIT", limit)
		percent := new(atomic.Int64)
		paceCollector(t.Context(), func(n int) int { return int(percent.Swap(int64(n))) })
		return percent
	}
	byPercent, byLimit, own := pace("200", ""), pace("", "1GiB"), pace("", "")
	strings := make([]byte, 512<<20) // never touched, so not resident
	for end := time.Now().Add(patience); own.Load() == 0 || own.Load() > 20; runtime.GC() {
		if time.Now().After(end) {
			t.Fatalf("GOGC is %d", own.Load())
		}
	}
	runtime.KeepAlive(strings)
	if byPercent.Load() != 0 || byLimit.Load() != 0 {
		t.Error("the operator's setting was changed")
	}
}

func TestWhenToCollect(t *testing.T) {
	for _, test := range []struct{ sizes, want []int }{ // MB, and looks from 0
		{[]int{0}, nil},
		{[]int{100, 200, 160, 200, 151}, nil},
		{[]int{7, 0}, nil},
		{[]int{200, 0}, []int{1, 6, 20}},
		{[]int{200, 180, 160, 140, 120, 100}, []int{3, 5, 10, 24}},
	} {
		var s shrinkage
		var got []int
		for i := range 1000 {
			if s.look(test.sizes[min(i, len(test.sizes)-1)] << 20) {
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
			time.Sleep(shrinkPause + shrinkPause/10)
		}
		return forced() > before
	})
}
