package store

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"wirepaxos/internal/seedtest"
	"wirepaxos/internal/tier"
)

// cut removes just its range from a tree of any shape, keeps the indexes right, and leaves a copy
// alone. The shapes of trees differ between replicas.
func TestCut(t *testing.T) {
	tier.OneGoroutine(t)
	random := seedtest.Rand(t)
	for range 60 {
		tree := newOrdered(func(a, b int) bool { return a < b })
		for range 6 {
			for range random.IntN(1 << random.IntN(16)) {
				tree.Set(random.IntN(1 << 20))
			}
			before := tree.Items()
			copied := tree.Copy()
			from := random.IntN(len(before)+1) * random.IntN(2)
			to := min(from+random.IntN(1<<random.IntN(16)), len(before))
			cut(tree, from, to)
			want := slices.Concat(before[:from], before[to:])
			if !slices.Equal(tree.Items(), want) || tree.Len() != len(want) ||
				!slices.Equal(copied.Items(), before) {
				t.Fatalf("%d of %d are left without [%d, %d)", tree.Len(), len(before), from, to)
			}
			for i := 0; i < len(want); i += 7 {
				if got, _ := tree.GetAt(i); got != want[i] {
					t.Fatalf("index %d is wrong after [%d, %d) of %d", i, from, to, len(before))
				}
			}
		}
	}
}

// Removing a range gives the same replies, elements and size as removing its elements one by one.
func TestRangesOfLongCollections(t *testing.T) {
	tier.OneGoroutine(t)
	const n = 3000
	for whole, parts := range map[string]map[string]int{
		"LTRIM l 100 -201":            {"LPOP l": 100, "RPOP l": 200},
		"LTRIM l 2000 2100":           {"LPOP l": 2000, "RPOP l": 899},
		"LPOP l 2900":                 {"LPOP l": 2900},
		"RPOP l 70":                   {"RPOP l": 70},
		"ZREMRANGEBYRANK z 500 -400":  {"ZREMRANGEBYRANK z 500 500": 2101},
		"ZREMRANGEBYSCORE z 0 (2990":  {"ZPOPMIN z": 2990},
		"ZREMRANGEBYSCORE z -inf inf": {"DEL z": 1},
	} {
		a, b := newClient(t), newClient(t)
		for i := range n {
			element := fmt.Sprint(i, strings.Repeat("x", i%7))
			for _, c := range []*client{a, b} {
				c.do("RPUSH l " + element)
				c.do(fmt.Sprint("ZADD z ", i, " ", element))
			}
		}
		got := a.do(whole)
		var replies []string
		for part, times := range parts {
			for range times {
				replies = append(replies, b.do(part))
			}
		}
		want := fmt.Sprint("*", len(replies), " ", strings.Join(replies, " "))
		if strings.Contains(whole, "POP") && got != want {
			t.Errorf("%s replies %.60s, want %.60s", whole, got, want)
		}
		for _, read := range []string{"LRANGE l 0 -1", "ZRANGE z 0 -1", "ZSCAN z 0 COUNT 9999"} {
			if a.do(read) != b.do(read) || a.Bytes() != b.Bytes() {
				t.Errorf("%s: %s differs, or %d bytes from %d", whole, read, a.Bytes(), b.Bytes())
			}
		}
	}
}
