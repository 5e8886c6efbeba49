package window

import (
	"fmt"
	"strings"
	"testing"

	"wirepaxos/paxos/internal/core/ring"
	"wirepaxos/paxos/internal/core/wire"
)

// A window stops a proposer that is about to break one of its invariants.
func TestBrokenInvariantsPanic(t *testing.T) {
	const low, size = 8, 4
	propose := func(instances ...wire.Instance) func(*Window) {
		return func(w *Window) {
			for _, i := range instances {
				w.Put(0, i, nil, 0)
			}
		}
	}
	for _, c := range []struct {
		name string
		do   func(*Window)
		want string // in the panic; "": none
	}{
		{"a full window", propose(8, 9, 10, 11), ""},
		{"a second value", propose(8, 9, 8), "must not propose in instance 8"},
		{"a hole", propose(9), "must not propose in instance 9"},
		{"beyond the window", propose(8, 9, 10, 11, 12), "must not propose in instance 12"},
		{"below the window", propose(7), "must not propose in instance 7"},
		{"chosen above next", func(w *Window) { w.Lead(10, 9) }, "out of order"},
		{"reopened below low", func(w *Window) { w.Reopen(7, 8) }, "out of order"},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := New(low, size, 1500, 8, ring.New(4096))
			w.Restart(wire.MakeBallot(1, 1))
			w.Lead(low, low)
			defer func() {
				got := recover()
				if (got == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(got), c.want) {
					t.Errorf("the panic is %v, want %q", got, c.want)
				}
			}()
			c.do(&w)
		})
	}
}
