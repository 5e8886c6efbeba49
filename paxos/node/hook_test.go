package node

import (
	"math"
	"strings"
	"testing"

	"wirepaxos/paxos"
	"wirepaxos/paxos/client"
)

// hookSource is an event-loop hook, and the Source of its values.
type hookSource struct {
	idleSource
	fd, work, fills int
	due             int64
}

func (g *hookSource) FD() int                         { return g.fd }
func (g *hookSource) Cycle(int64) int                 { return g.work }
func (g *hookSource) Deadline() int64                 { return g.due }
func (g *hookSource) Fill(paxos.Time, *client.Client) { g.fills++ }

// A hook's input is submitted in the same cycle, and only then does the client step.
func TestGuest(t *testing.T) {
	g := &hookSource{fd: 1, due: math.MaxInt64}
	r := newRig(t, rigFile(t), "m", func(s *Spec) { s.Guest, s.Client.Source = g, g })
	for r.loop.Turn(r.now) > 0 {
	}
	for _, g.work = range []int{0, 1, 0} {
		g.fills = 0
		if work := r.loop.Turn(r.now); work != g.work || g.fills != g.work {
			t.Errorf("the guest has %d to do, the loop %d, and Fill is called %d times", g.work,
				work, g.fills)
		}
	}
	if n := testing.AllocsPerRun(100, func() { r.loop.Turn(r.now) }); n != 0 {
		t.Errorf("%v allocations", n)
	}
	both := hookedTask{r.node, g}
	if both.Deadline() != r.node.Deadline() {
		t.Error("the roles' deadline is lost")
	}
	g.due = 7
	if both.Deadline() != 7 {
		t.Error("the guest's deadline is lost")
	}
	s := r.spec
	s.Guest, s.StateDir = &hookSource{fd: 1 << 20}, t.TempDir()
	if _, err := Open(s); err == nil || !strings.Contains(err.Error(), "descriptor 1048576") {
		t.Errorf("with a closed descriptor: %v", err)
	}
}
