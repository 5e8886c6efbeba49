package store

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	"wirepaxos/internal/tier"
)

// Nine of ten keys or elements are deleted. Afterwards the heap's spans hold little more than the
// survivors, and no step has allocated much.
func TestSurvivorsMoveTogether(t *testing.T) {
	tier.OneGoroutine(t)
	short, long := strings.Repeat("v", 500), strings.Repeat("v", 1100)
	for _, lines := range [][2]string{
		{"SET k%d " + short, "DEL k%d"},
		{"SET k%d " + short + " EX 1000", "DEL k%d"},
		{"SET k%d " + long, "DEL k%d"},
		{"HSET k%d f " + short, "DEL k%d"},
		{"RPUSH k%d " + long + " " + long, "DEL k%d"},
		{"RPUSH k%d" + strings.Repeat(" "+long, 4), "DEL k%d"},
		{"XADD k%d 1-1 f " + long, "DEL k%d"},
		{"HSET k f%d " + short, "HDEL k f%d"},
		{"SADD k %d" + short, "SREM k %d" + short},
		{"ZADD k 1 %d" + short, "ZREM k %d" + short},
	} {
		c := newClient(t)
		c.do("SELECT 15")
		unused := func() int64 { m := memory(); return int64(m.HeapInuse - m.HeapAlloc) }
		base := unused()
		for pass, line := range lines {
			for i := range 10_000 {
				if pass == 0 || i%10 != 0 {
					c.do(fmt.Sprintf(line, i))
				}
			}
		}
		before, largest := unused()-base, uint64(0)
		for f, more := c.NewDefragmenter(), true; more; {
			largest = max(largest, allocatedBy(func() { more = f.Step() }))
		}
		after := unused() - base
		t.Logf("%.20s: %d unused bytes, then %d; a step allocates %d", lines[0], before, after,
			largest)
		// The spans that took the copies keep holes where their own survivors were. That is a
		// third for the long lists, and without a move nothing shrinks.
		if after > before/2 || largest > 4*defragStep {
			t.Errorf("%.20s: too much", lines[0])
		}
		runtime.KeepAlive(c)
	}
}

// A replica that defragments between its commands answers, counts and saves as any other does, and
// its frozen states stay as they were.
func TestDefragmentingDoesNotShow(t *testing.T) {
	tier.OneGoroutine(t)
	for seed := range uint64(3) {
		plain, c, r := newClient(t), newClient(t), rand.New(rand.NewPCG(seed, 1))
		both := func(args [][]byte) {
			got, want := c.run(args), plain.run(args)
			if got != want || c.call.spent != plain.call.spent || c.Bytes() != plain.Bytes() {
				t.Fatalf("seed %d: %.20q: got %.80q, want %.80q", seed, args, got, want)
			}
		}
		f, passes := c.NewDefragmenter(), 0
		for range 10 {
			write, want := c.Checkpoint(), written(t, plain.Checkpoint())
			for range 40 {
				both(words(randomWrite(r)))
				both(collectionCommand(r))
				both(words(largeWrite(r)))
				if !f.Step() {
					f, passes = c.NewDefragmenter(), passes+1
				}
			}
			if written(t, write) != want || c.state() != plain.state() {
				t.Fatalf("seed %d: the states differ", seed)
			}
		}
		if passes < 10 {
			t.Errorf("seed %d: only %d passes have ended", seed, passes)
		}
	}
}

// largeWrite changes a value that takes several steps, or a string that stays in its place.
func largeWrite(r *rand.Rand) string {
	var pairs strings.Builder
	for range 300 {
		fmt.Fprint(&pairs, " ", r.IntN(2000), " ", r.IntN(2000))
	}
	p := pairs.String()
	forms := []string{"HSET big" + p, "HDEL big" + p, "SADD big" + p, "ZADD big" + p,
		"RPUSH big" + p, "LTRIM big 0 200", "XADD big *" + p, "DEL big", "SET big text",
		fmt.Sprint("SETRANGE long ", maxMoved+r.IntN(9), " ", r.Int())}
	return forms[r.IntN(len(forms))]
}
