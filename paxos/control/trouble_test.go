package control

import (
	"strings"
	"testing"

	"wirepaxos/dataplane"
	"wirepaxos/paxos/cluster"
)

// Without a leader, Status names multicast as a possible reason if it may be one.
func TestGroupTrouble(t *testing.T) {
	f := cluster.New()
	f.Transport, f.Link, f.Multicast = cluster.TransportAFXDP, cluster.LinkEthernet, true
	waits := ProposerStatus{ID: 4, SinceS: 2 * f.Timing.LeaderTimeout.Seconds()}
	told := groupWarnings(f, []ProposerStatus{{ID: 3, Leader: 3, SinceS: 1e6}, waits})
	if len(told) != 1 || !strings.Contains(told[0], "proposer 4 finds no leader") ||
		!strings.Contains(told[0], "03:57:50:") || !strings.Contains(told[0], "multicast = false") {
		t.Errorf("told is %q", told)
	}
	stopped, early := waits, waits
	stopped.Stopped, early.SinceS = true, f.Timing.LeaderTimeout.Seconds()/2
	if told := groupWarnings(f, []ProposerStatus{stopped, early}); len(told) != 0 {
		t.Errorf("told is %q", told)
	}
	for _, change := range []func(){
		func() { f.Multicast = false }, func() { f.Link = cluster.LinkUDP4 },
		func() { f.Transport = cluster.TransportUDP },
		func() { f.Transport = cluster.TransportMem },
	} {
		was := *f
		change()
		if told := groupWarnings(f, []ProposerStatus{waits}); len(told) != 0 {
			t.Errorf("multicast %t, %s, %s: told is %q", f.Multicast, f.Transport, f.Link, told)
		}
		*f = was
	}
}

// A durable cluster with one or two learners may lose what it trimmed with a single disk. The
// leader warns of it.
func TestCopiesTrouble(t *testing.T) {
	leader := []ProposerStatus{{ID: 1, Leads: true}}
	for learners, want := range map[int]int{1: 1, 2: 1, 3: 0} {
		f := cluster.New()
		f.Storage = cluster.StorageWAL
		for id := range learners {
			f.Nodes = append(f.Nodes, cluster.NewNode(uint16(id+1), cluster.Learner))
		}
		if told := copiesWarnings(f, leader); len(told) != want {
			t.Errorf("%d learners: told is %q", learners, told)
		}
		f.Storage = cluster.StorageMemory
		if told := append(copiesWarnings(f, leader), copiesWarnings(f, nil)...); len(told) != 0 {
			t.Errorf("%d learners in memory: told is %q", learners, told)
		}
	}
}

// Status explains long stalls of a loop, and ignores short ones.
func TestAwayTrouble(t *testing.T) {
	s := dataplane.LoopStats{LongestGapNs: 250e6}
	s.Away.Others = dataplane.Lengths{1000, 100, 10, 0}
	if trouble := stallWarnings(&s); len(trouble) != 0 {
		t.Errorf("%q", trouble)
	}
	s.Away.Others[3], s.Away.Host[3] = 2, 1
	trouble := stallWarnings(&s)
	if len(trouble) != 2 || !strings.Contains(trouble[0], "2 times") ||
		!strings.Contains(trouble[0], "250 ms): other threads") ||
		!strings.Contains(trouble[1], "hypervisor") {
		t.Errorf("%q", trouble)
	}
}

// A port that hears only unknown peers names the last one.
func TestPortTrouble(t *testing.T) {
	p := PortStatus{Info: dataplane.Info{Interface: "eth1", Stranger: "02:09:09:09:09:09"}}
	if told := portWarnings([]PortStatus{p}); len(told) != 0 {
		t.Errorf("of a silent port: %q", told)
	}
	p.RxStrangers = 3
	told := portWarnings([]PortStatus{p})
	if len(told) != 1 || !strings.Contains(told[0], p.Interface) ||
		!strings.Contains(told[0], p.Stranger) {
		t.Errorf("told: %q", told)
	}
}
