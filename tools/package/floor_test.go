package main

import (
	"strings"
	"testing"

	"wirepaxos/bench/netlab"
)

// Three lines of docs/performance.md measure the floor, and then a cluster on the same machines.
func TestLongReadmeOfTheFloor(t *testing.T) {
	lines := manualLines(t, "../../docs/performance.md", "## On your own machines", 3)
	m := newMachines(t, "floor", 4, netlab.HostSpec{})
	t.Parallel()
	floor, replica, _ := strings.Cut(lines[0], "&&")
	for id := 1; id <= 3; id++ {
		m.start(id, "export TMPDIR="+m.folder+"\n"+floor+"|| exit", replica)
	}
	for i, head := range []string{"the floor over afxdp", "storage memory"} {
		out := m.sh(4, lines[1+i]+" --warmup 50ms")
		for _, want := range []string{head, "64 outstanding, 1000-byte", "values/s", "from (µs)"} {
			if !strings.Contains(out, want) {
				t.Errorf("%s does not say %q:\n%s", lines[1+i], want, out)
			}
		}
	}
}
