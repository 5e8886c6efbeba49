//go:build system || long

package scenario

import (
	"slices"
	"strings"
	"testing"
)

// On any number of cores the experiment says which loops it pins, and pins those.
func TestPaperFitsTheCores(t *testing.T) {
	for cores, want := range map[int][2]string{
		1: {"unpinned", "packed, unpinned"}, 2: {"unpinned", "packed, pinned"},
		3: {"unpinned", "packed, pinned"}, 4: {"pinned", "packed, pinned"},
		5: {"pinned", "packed, pinned"}, 6: {"pinned", "process-per-role, pinned"},
		64: {"pinned", "process-per-role, pinned"},
	} {
		o := PaperOptions{Batch: "off"}
		c, err := o.comparison()
		if err != nil {
			t.Fatal(err)
		}
		c.lab, c.cores = nil, coreSet{}
		for core := range cores {
			c.cores.cores = append(c.cores.cores, core)
		}
		s, err := o.scenario(c, []listedPeer{{Name: "etcd", Title: "etcd/raft"},
			{Name: "dragonboat", Title: "dragonboat"}, {Name: "libpaxos", Title: "libpaxos"}})
		if err != nil {
			t.Fatal(err)
		}
		var series []string
		for _, p := range s.points(nil) {
			series = append(series, p.series)
			plan, _ := p.trial.Plan() // the scenario has checked it
			pinned := strings.Contains(plan.String(), "on core")
			if p.system == nil && pinned != strings.HasSuffix(p.series, " pinned") {
				t.Errorf("%d cores: %s has the plan %v", cores, p.series, plan)
			}
			if l := p.trial.Load; l.Clients != p.measured.Config.Outstanding ||
				l.Outstanding != 1 || p.trial.Storage != "memory" || p.trial.Batch != "off" {
				t.Errorf("%s is %+v", p.name, p.trial)
			}
		}
		const afxdp, udp = "wirepaxos, AF_XDP, ", "wirepaxos, kernel UDP, "
		series = slices.Compact(series)
		if !slices.Equal(series, []string{afxdp + "replicas, " + want[0],
			udp + "replicas, " + want[0], afxdp + want[1], udp + want[1],
			"AF_XDP, floor of the replicas", "kernel UDP, floor of the replicas", "etcd/raft",
			"libpaxos"}) {
			t.Errorf("%d cores: the series are %q", cores, series)
		}
		if strings.Contains(c.notes[0], "stands in") != (cores < 6) {
			t.Errorf("%d cores: the notes are %q", cores, c.notes)
		}
	}
}
