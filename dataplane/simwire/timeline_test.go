package simwire

import (
	"math/rand/v2"
	"slices"
	"testing"
)

// Events are ordered by time, with ties in insertion order.
func TestTimeline(t *testing.T) {
	type moment struct{ at, order int64 }
	compare := func(a, b moment) int {
		return slices.Compare([]int64{a.at, a.order}, []int64{b.at, b.order})
	}
	r := rand.New(rand.NewPCG(1, 2))
	var l Timeline[moment]
	var want []moment
	for i := range int64(5000) {
		m := moment{r.Int64N(100), i}
		l.Add(m.at, m)
		want = append(want, m)
		if i%3 == 0 {
			first := slices.MinFunc(want, compare)
			at, ok := l.Next()
			if got := l.Take(); !ok || got != first || at != first.at || l.Len() != len(want)-1 {
				t.Fatalf("%v at %d, %v, instead of %v", got, at, ok, first)
			}
			want = slices.DeleteFunc(want, func(m moment) bool { return m == first })
		}
	}
	for range want {
		l.Take()
	}
	if _, ok := l.Next(); ok || l.Len() != 0 {
		t.Error("something is left")
	}
}
