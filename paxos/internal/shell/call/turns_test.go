package call

import (
	"fmt"
	"slices"
	"testing"
)

// lineUp has each caller's command declined, one after the other.
func lineUp(t *testing.T, callers int) (*rig, []*Call) {
	r := newRig(t, callers)
	r.admit(0)
	var calls []*Call
	for i, c := range r.callers {
		calls = append(calls, r.start(c, fmt.Sprint(i)))
		r.run(770) // a little less than the longest pause, so they try again in reverse order
	}
	r.run(probeNs / stepNs)
	return r, calls
}

func isNext(turn Turn) bool { return turn.Position == 1 }

func TestDeclinedCallersKeepTheirOrder(t *testing.T) {
	r, calls := lineUp(t, 6)
	r.takes = isNext
	r.check(t, calls...)
	if want := []string{"0", "1", "2", "3", "4", "5"}; !slices.Equal(r.applied, want) {
		t.Errorf("the order is %q, want %q", r.applied, want)
	}
}

func TestCallerThatGivesUpLeavesTheLine(t *testing.T) {
	r, calls := lineUp(t, 3)
	r.callers[0].GiveUp(func(*Call) bool { return true })
	r.takes = isNext
	r.check(t, calls[1:]...)
	if l := r.replicas[r.leader].line; l.left != l.joined {
		t.Errorf("%d callers have joined the line, and %d have left it", l.joined, l.left)
	}
}

func TestReplicaLearnsTheTimeLeft(t *testing.T) {
	for _, left := range []int64{0, 5 * probeNs} {
		r := newRig(t, 1)
		var last Turn
		r.takes = func(turn Turn) bool {
			last = turn
			return false
		}
		if k := r.start(r.callers[0], "call"); left != 0 {
			k.Deadline = r.now + left
		}
		r.run(probeNs / stepNs)
		want := max(0, left-probeNs)
		if last.TimeLeft < want || last.TimeLeft > want+want/10 {
			t.Errorf("a second after a deadline of %d ns was set, the turn is %+v", left, last)
		}
	}
}

func TestTurnIsForOneCommand(t *testing.T) {
	r := newRig(t, 1)
	c := r.callers[0]
	r.admit(0)
	r.start(c, "first")
	r.start(c, "second")
	r.run(10)
	c.lanes[Command].span = Span
	c.lanes[Command].resume(Span) // both leave in one frame
	var positions []int64
	r.takes = func(turn Turn) bool {
		positions = append(positions, turn.Position)
		return true
	}
	r.finish(t)
	if want := []int64{1, 0}; !slices.Equal(positions, want) {
		t.Errorf("the commands have the positions %v, want %v", positions, want)
	}
}
