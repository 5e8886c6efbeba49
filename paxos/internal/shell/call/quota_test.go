package call

import (
	"fmt"
	"slices"
	"testing"
)

// admit makes all replicas together take only so many more commands.
func (r *rig) admit(n int) {
	r.takes = func(Turn) bool {
		n--
		return n >= 0
	}
}

// Declined commands wait at the caller as if they were never sent, and only a few try again.
func TestDeclinedCommandsWait(t *testing.T) {
	r := newRig(t, 1)
	c := r.callers[0]
	c.lanes[Command].span = Span
	r.admit(5)
	var calls []*Call
	for i := range 100 {
		calls = append(calls, r.start(c, fmt.Sprint("call ", i)))
	}
	r.run(100)
	tries := 0
	r.takes = func(Turn) bool {
		tries++
		return false
	}
	r.run(probeNs / stepNs)
	if len(r.applied) != 5 || tries < 5 || tries > 20 || !c.Throttled() {
		t.Errorf("%d are applied, and %d tried in a second", len(r.applied), tries)
	}
	c.GiveUp(func(k *Call) bool { return k == calls[5] })
	if calls[5].Sent {
		t.Error("a declined command may have been applied")
	}
	r.takes = nil
	r.check(t, slices.Delete(calls, 5, 6)...)
	if len(r.applied) != 99 {
		t.Errorf("%d commands are applied", len(r.applied))
	}
}

// A decline may be late, or be for a copy of a command that was applied.
func TestDeclinesApplyNothingTwice(t *testing.T) {
	r := newRig(t, 2)
	r.lossy = true
	r.takes = func(Turn) bool { return r.random.IntN(3) > 0 }
	var calls []*Call
	for i := range 400 {
		calls = append(calls, r.start(r.callers[i%2], fmt.Sprint("call ", i)))
	}
	r.check(t, calls...)
}

// In an overload the oldest command with time for an answer goes first, and else the newest.
func TestTimelyCommandsGoFirst(t *testing.T) {
	r := newRig(t, 1)
	c := r.callers[0]
	r.admit(0)
	for i, deadline := range []int64{1, 3, 2, r.now + 9e9, 0, r.now + 8e9} {
		r.start(c, fmt.Sprint(i)).Deadline = deadline
	}
	r.run(5)
	r.takes = nil
	r.finish(t)
	if want := []string{"3", "4", "5", "1", "2", "0"}; !slices.Equal(r.applied, want) {
		t.Errorf("the order is %q, want %q", r.applied, want)
	}
}

// Several commands are declined together, and then one at a time is taken.
func TestDeclinedCommandsKeepTheirOrder(t *testing.T) {
	r := newRig(t, 1)
	c := r.callers[0]
	c.lanes[Command].span = Span
	r.admit(0)
	var want []string
	for i := range 8 {
		want = append(want, fmt.Sprint(i))
		r.start(c, want[i])
	}
	for range want {
		r.run(100)
		r.admit(1)
		r.run(1000)
	}
	if !slices.Equal(r.applied, want) {
		t.Errorf("the order is %q", r.applied)
	}
}
