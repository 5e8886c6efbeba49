package reads

import (
	"testing"

	"wirepaxos/paxos/internal/core/learnertest"
	"wirepaxos/paxos/internal/core/wire"
)

type rig struct {
	*learnertest.Parts
	Index
}

func newRig() *rig {
	p := learnertest.New()
	return &rig{p, New(&p.Group, &p.Window, &p.Register, 99)}
}

// answer has some acceptors answer the last request that was sent.
func (r *rig) answer(high wire.Instance, acceptors ...int) {
	m := wire.Message{FromSeat: wire.FirstEpoch, High: high}
	wire.SetReadID(&m, wire.ReadID(&r.Out.Now[len(r.Out.Now)-1]))
	for _, k := range acceptors {
		if r.Awaits(&m) {
			r.Count(k, &m)
		}
	}
	r.Tick(0, r.Out)
}

// ask begins a read whose read index is high, and returns its number.
func (r *rig) ask(high wire.Instance) uint64 {
	number := r.Request(0, r.Out)
	r.answer(high, 0, 1)
	return number
}

// A read waits for a quorum that was asked after it began, and for the highest answer.
func TestReadWaitsForItsOwnQuorum(t *testing.T) {
	r := newRig()
	first, second := r.Request(0, r.Out), r.Request(0, r.Out)
	r.answer(3, 0, 0)
	if r.Window.SkipTo(2); r.Served() != 0 {
		t.Error("one acceptor is a quorum")
	}
	if r.answer(1, 1); r.Served() != 0 {
		t.Error("a read runs below the highest answer")
	}
	if r.Window.SkipTo(3); r.Served() != first {
		t.Errorf("reads up to %d may run, want %d", r.Served(), first)
	}
	if r.answer(3, 1, 2); r.Served() != second {
		t.Errorf("reads up to %d may run, want %d", r.Served(), second)
	}
}

// However many requests are pending, no read runs before its read index, and all run in the end.
func TestManyReadIndexes(t *testing.T) {
	const n = 3 * maxPending
	r, numbers := newRig(), [n + 1]uint64{}
	for high := wire.Instance(1); high <= n; high++ {
		numbers[high] = r.ask(high)
	}
	for next := range wire.Instance(n) {
		if r.Window.SkipTo(next); r.Served() > numbers[next] {
			t.Errorf("below %d all is delivered, and reads up to %d may run, want %d at most",
				next, r.Served(), numbers[next])
		}
	}
	if r.Window.SkipTo(n); r.Served() != numbers[n] {
		t.Errorf("reads up to %d may run, want all %d", r.Served(), numbers[n])
	}
}

// A later request may get a lower read index, if an acceptor that accepted more did not answer. It
// is valid for the earlier reads too.
func TestLowerReadIndex(t *testing.T) {
	r := newRig()
	r.ask(9)
	last := r.ask(5)
	if r.Window.SkipTo(5); r.Served() != last {
		t.Errorf("reads up to %d may run, want %d", r.Served(), last)
	}
}

// A learner is as fresh as the latest heartbeat whose end of the log it has reached.
func TestFreshness(t *testing.T) {
	const s = wire.Time(1e9)
	var f Freshness
	for _, step := range []struct {
		rule       string
		at         wire.Time
		ballot     wire.Ballot // 0: no heartbeat comes
		high, next wire.Instance
		fresh      bool
	}{
		{"no leader was heard", 0, 0, 0, 0, false},
		{"it starts with a backlog", 1, 1, 1000, 0, false},
		{"heartbeats alone do not help", s, 1, 2000, 999, false},
		{"it has reached an end that is too old", 3 * s, 1, 3000, 1000, false},
		{"it has caught up, under load", 4 * s, 1, 4000, 3000, true},
		{"it falls behind", 5 * s, 1, 5000, 3999, false},
		{"a new leader has a shorter log", 6 * s, 2, 3999, 3999, false},
		{"that end is reached", 6*s + 1, 2, 3999, 3999, true},
		{"an election is short", 7 * s, 0, 0, 3999, true},
		{"the quorum is lost", 8 * s, 0, 0, 3999, false},
	} {
		if step.ballot != 0 {
			f.Note(step.at, step.ballot, step.high, step.next)
		}
		if f.Covers(step.at-2*s) != step.fresh {
			t.Errorf("%s: fresh is %v", step.rule, !step.fresh)
		}
	}
}
