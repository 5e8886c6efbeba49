package node

import (
	"slices"
	"strings"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/internal/core/wire"
)

// A learner without an application, or with one that allows gaps, installs only the learner's part
// of a snapshot. The sender need not serialize its application.
func TestStateWithoutAnApplication(t *testing.T) {
	for _, c := range []struct {
		what   string
		change func(s *Spec)
		gets   bool // values that come later
	}{
		{"no application", func(s *Spec) { s.Deliver, s.States = nil, nil }, false},
		{"an application that allows gaps", func(s *Spec) { s.AllowGaps = true }, true},
	} {
		t.Run(c.what, func(t *testing.T) {
			x := newExchange(t, cluster.StorageMemory, func(id paxos.NodeID, s *Spec) {
				if id == 7 {
					c.change(s)
				}
			})
			x.takesState(5)
			_, _, a := x.learner(7).Delivered()
			_, _, b := x.learner(5).Delivered()
			if n := x.diaries[5].frozen; n != 0 || a != b {
				t.Errorf("the giver froze its state %d times; hash %x, the giver has %x", n, a, b)
			}
			got, all := x.diaries[7].entries, x.diaries[5].entries
			if later := all[len(all)-len(got):]; len(got) > 0 != c.gets || len(got) == len(all) ||
				!slices.Equal(got, later) {
				t.Errorf("the application got %d values of %d", len(got), len(all))
			}
		})
	}
}

// An application that allows no gaps installs no snapshot from one that does. A warning is shown
// while no other learner responds.
func TestStateThatLacksTheApplication(t *testing.T) {
	x := newExchange(t, cluster.StorageMemory, func(id paxos.NodeID, s *Spec) {
		s.AllowGaps = id == 5
	})
	x.trims(5, 6)
	for !x.learner(7).Stuck() {
		x.pass(5, 7)
		if at, _, _ := x.learner(7).Delivered(); at != 0 {
			t.Fatalf("it goes on at instance %d", at)
		}
	}
	x.follow(5, 6)
	x.check(6)
}

// An application that must miss nothing, but cannot save its state, gets none from another learner.
// If it missed values, its learner leaves for good and says why.
func TestApplicationMissesValues(t *testing.T) {
	var x *exchange
	x = newExchange(t, cluster.StorageMemory, func(id paxos.NodeID, s *Spec) {
		s.States = nil
		s.Observe = func(step Stepped) {
			if n := len(step.Out.Now); id == 7 && n > 0 && x.learner(7).Missed() > 0 &&
				step.Out.Now[n-1].Kind != wire.KindDelete {
				t.Errorf("it sends %v after it has left", step.Out.Now[n-1].Kind)
			}
		}
	})
	x.trims(5)
	for x.learner(7).Missed() == 0 {
		x.pass(5, 7)
	}
	for range 1000 {
		x.pass(5, 7)
	}
	s, err := x.learners[7].statusHere()
	if err != nil {
		t.Fatal(err)
	}
	if l, warning := s.Learners[0], strings.Join(s.Trouble, "\n"); !l.Stuck || l.Watermark != 0 ||
		!strings.Contains(warning, "values were trimmed") {
		t.Errorf("%+v, trouble %q", l, warning)
	}
}

// A snapshot without application state is not sent to a learner that needs that state.
func TestOffersOfBothKinds(t *testing.T) {
	x := newExchange(t, cluster.StorageMemory, func(id paxos.NodeID, s *Spec) {
		s.AllowGaps = id == 6
	})
	for range 300 {
		x.choose(0, 5)
	}
	for range 40 {
		x.pass(5)
	}
	x.choose(300, 5, 6)
	for x.parts == 0 {
		x.pass(5, 6)
	}
	x.choose(300, 5, 6, 7)
	for k := 0; k < 100 || x.learner(6).Behind() || x.learner(7).Behind(); k++ {
		for id := paxos.NodeID(6); id <= 7 && k%10 == 0; id++ {
			r := x.learners[id]
			r.ports["e4"].In = append(r.ports["e4"].In,
				r.frame(4, id, paxos.Message{Kind: wire.KindOK}))
		}
		x.pass(5, 6, 7)
	}
	x.check(5)
}
