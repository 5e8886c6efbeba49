package store

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// From level 7 on, memory that a script has given back does not count. What it holds still does.
func TestMemoryThatIsGivenBack(t *testing.T) {
	for _, test := range []struct {
		calls string
		fits  bool
	}{
		{"r('set', 'a', s)", true},
		{"r('get', 'old')", true},
		{"r('set', 'a', s) r('del', 'a')", true},
		{"r('rpush', 'list', s) r('lpop', 'list')", true},
		{"r('hset', 'hash', 'f', s) r('hgetall', 'hash')", true},
		{"r('set', i, s)", false},
		{"r('setrange', 'a', 7e4, 'x') r('del', 'a')", false}, // over a sixteenth of the budget
		{"r('rpush', 'list', s)", false},
		{"r('del', 'old' .. i) r('set', i, s)", false}, // the undo log holds the old ones
		{"r('lpop', 'long') r('rpush', 'long', s)", false},
		{"r('flushall') r('set', 'a', s)", false},
		{"r('setrange', 'old', 0, s)", false},
		{"r('publish', 'news', s)", false},
		{"r('set', s, 1) r('del', s)", false},
		{"r('sadd', s, 1) r('srem', s, 1)", false},
	} {
		for _, level := range []uint32{6, 7} {
			c := atLevel(t, level)
			c.eval("local s = ('x'):rep(1e4) redis.call('set', 'old', s) for i = 1, 200 do "+
				"redis.call('set', 'old' .. i, s) redis.call('rpush', 'long', s) end", "0")
			c.budget.bytes = 1 << 20
			got := c.eval("local r, s = redis.call, ('y'):rep(1e4) for i = 1, 200 do "+
				test.calls+" end", "0")
			if fits := test.fits && level == 7; fits != (got == "$-1") ||
				!fits && !strings.HasPrefix(got, "-"+errSpace.Error()) {
				t.Errorf("level %d, %s: %.100s", level, test.calls, got)
			}
		}
	}
}

// A transaction holds its replies, but no value that it has replaced.
func TestTransactionsGiveBack(t *testing.T) {
	c := newClient(t)
	c.budget.bytes = 1 << 20
	set := slices.Repeat([]string{"SET a " + strings.Repeat("x", 10_000)}, 200)
	if got := c.request(transaction(set...)); !strings.HasPrefix(got, "*200 ") {
		t.Errorf("writes: %.100s", got)
	}
	if c.call.spent.steps < 200*(2*10_000+10_000/2) {
		t.Errorf("the memory was not counted as work: %+v", c.call.spent)
	}
	got := c.request(transaction(slices.Repeat([]string{"GET a"}, 200)...))
	if !strings.Contains(got, errSpace.Error()) {
		t.Errorf("reads: %.100s", got)
	}
}

// Below level 10 a script pays steps for each string that it may keep, but not for one that it has
// already.
func TestScriptsReuseValues(t *testing.T) {
	// It has steps for 10 MB more.
	const nearlyAll = "local s = ('x'):rep(1e6) for i = 1, 389 do s:sub(1) end " +
		"redis.call('set', 'a', s) for i = 1, 20 do "
	for calls, fits := range map[string]bool{
		"redis.call('set', 'a', s)":                                true,
		"assert(redis.call('get', 'a') == s)":                      true,
		"redis.call('setrange', 'a', 0, i) redis.call('get', 'a')": false,
		"redis.pcall('expire', 'a', 1, s)":                         false, // the error quotes s
	} {
		got := atLevel(t, 9).eval(nearlyAll+calls+" end", "0")
		if fits != (got == "$-1") || !fits && !strings.Contains(got, "ran for too long") {
			t.Errorf("%s: %.100s", calls, got)
		}
	}
}

// LINSERT costs what it passes, whatever follows, and keeps the order.
func TestInsertionsNearTheHead(t *testing.T) {
	for level, fits := range map[uint32]bool{6: false, 7: true} {
		c, r := atLevel(t, level), rand.New(rand.NewPCG(1, 2))
		c.eval(pushes, "1 l 20000")
		want, all := c.texts("LRANGE l 0 -1"), transaction()
		for i := range 1000 {
			pivot := fmt.Sprint(1 + 50*r.IntN(3))
			want = slices.Insert(want, slices.Index(want, pivot)+1, fmt.Sprint("new", i))
			line := fmt.Sprint("LINSERT l AFTER ", pivot, " new", i)
			all.Commands = append(all.Commands, words(line))
		}
		c.budget = work{20_000_000, 2 << 20}
		got := c.request(all)
		c.budget = defaultBudget
		if fits != slices.Equal(c.texts("LRANGE l 0 -1"), want) {
			t.Errorf("level %d: %.100s", level, got)
		}
	}
}
