//go:build system || long

package rig

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"testing"

	"wirepaxos/bench/netlab"
	"wirepaxos/dataplane"
	"wirepaxos/internal/topology"
	"wirepaxos/paxos/cluster"
)

// Each group of a plan has a queue, and a steering rule for it, and its own cores if there are
// enough for all loops.
func TestPlanOfGroupsInOneProcess(t *testing.T) {
	for link, first := range map[cluster.Link]netlab.Rule{
		cluster.LinkEthernet: {Offset: 12, Bytes: []byte{0x88, 0xB6}, Queue: 1},
		cluster.LinkUDP4:     {Offset: 36, Bytes: []byte{7472 >> 8, 7472 & 0xFF}, Queue: 1},
	} {
		config := NewConfig()
		config.Groups, config.Layout, config.Link = 3, LayoutPacked, link
		config.Cores = []int{0, 1, 2, 3, 4, 5}
		p, err := config.Plan()
		if err != nil {
			t.Fatal(err)
		}
		for _, h := range p.hosts {
			if h.Queues != 3 || len(h.Steer) != 2 || !reflect.DeepEqual(h.Steer[0], first) ||
				h.Steer[1].Queue != 2 {
				t.Errorf("%s: host %+v, want a first rule %+v", link, h, first)
			}
		}
		var hosts []netlab.Host
		for i := range p.hosts {
			hosts = append(hosts, netlab.Host{Name: p.hosts[i].Name, Interface: "wp0",
				MAC: []byte{2, 0, 0, 0, 0, byte(i + 1)},
				IP:  netip.AddrFrom4([4]byte{10, 0, 0, byte(i + 1)})})
		}
		if err := p.address(hosts, 0); err != nil {
			t.Fatal(err)
		}
		for i, f := range p.File.Split() {
			for k, e := range f.Endpoints() {
				if e.Queue != i || e.Core != 2*i+k || link == cluster.LinkUDP4 &&
					e.Port != 7471+uint16(i) {
					t.Errorf("%s: group %d: endpoint %+v", link, i+1, e)
				}
			}
		}
	}
}

// There are as many replicas as acceptors, each in a process and on a host of its own. Proposers
// and learners beyond that have their own too, as the client has.
func TestPlanOfReplicas(t *testing.T) {
	for _, c := range []struct {
		acceptors, proposers, learners int
		want                           []cluster.Roles
	}{
		{3, 1, 1, []cluster.Roles{cluster.Replica, cluster.Replica, cluster.Replica,
			cluster.Client}},
		{1, 2, 3, []cluster.Roles{cluster.Replica, cluster.Proposer, cluster.Learner,
			cluster.Learner, cluster.Client}},
	} {
		config := NewConfig()
		config.Layout = LayoutReplicas
		config.Acceptors, config.Proposers, config.Learners = c.acceptors, c.proposers, c.learners
		p, err := config.Plan()
		if err != nil {
			t.Fatal(err)
		}
		var got []cluster.Roles
		for i, q := range p.procs {
			if len(q.nodes) != 1 || q.host != i {
				t.Errorf("process %d has the nodes %v on host %d", i, q.nodes, q.host)
			}
			got = append(got, p.File.Nodes[q.nodes[0]-1].Roles)
		}
		if !slices.Equal(got, c.want) || len(p.hosts) != len(c.want) {
			t.Errorf("processes %v on %d hosts, want %v", got, len(p.hosts), c.want)
		}
	}
}

// onMachine plans for a fake machine, whose cores are isolated from firstIsolated on.
func onMachine(t *testing.T, cores, firstIsolated int) {
	former := topology.Usable
	t.Cleanup(func() { topology.Usable = former })
	topology.Usable = func(topology.CoreSet, error) (m topology.Machine) {
		for id := range cores {
			m = append(m, topology.Core{ID: id, Physical: id, Isolated: id >= firstIsolated})
		}
		return m
	}
}

// By default each role has a process only if each loop then has a core. Isolated cores count.
func TestPlanFitsTheMachine(t *testing.T) {
	for _, c := range []struct {
		cores, firstIsolated, groups int
		storage                      cluster.Storage
		want                         string
	}{
		{3, 3, 1, cluster.StorageMemory, "replicas []"},
		{5, 3, 1, cluster.StorageMemory, "replicas [3 4 1 2]"},
		{6, 1, 1, cluster.StorageMemory, "process-per-role [1 2 3 4 5 0]"},
		{6, 6, 1, cluster.StorageWAL, "replicas [1 2 3 4]"},
		{9, 9, 2, cluster.StorageMemory, "replicas [1 5 2 6 3 7 4 8]"},
		{64, 60, 1, cluster.StorageWAL, "process-per-role [60 61 62 63 1 2]"},
	} {
		onMachine(t, c.cores, c.firstIsolated)
		config := NewConfig()
		config.Groups, config.Storage = c.groups, c.storage
		p, err := config.Plan()
		if err != nil {
			t.Fatal(err)
		}
		var cores []int
		for _, q := range p.procs {
			cores = append(cores, q.cores...)
		}
		if got := fmt.Sprint(p.Layout, " ", cores); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

// Clusters side by side differ in their group. Either each loop has a core of its own, or none has.
func TestSideBySide(t *testing.T) {
	onMachine(t, 4, 4)
	for _, n := range []int{1, 2, 3} {
		plans := make([]*Plan, n)
		for i := range plans {
			c := NewConfig()
			c.Transport, c.Layout = cluster.TransportMem, LayoutPacked
			var err error
			plans[i], err = c.Plan()
			if err != nil {
				t.Fatal(err)
			}
		}
		if err := SideBySide(plans); err != nil {
			t.Fatal(err)
		}
		cores := map[int]int{}
		for g, p := range plans {
			if p.File.Group != uint16(g+1) {
				t.Errorf("group %d has the id %d", g+1, p.File.Group)
			}
			for _, q := range p.procs {
				cores[q.core]++
			}
		}
		enough := 2*n <= 4
		for core, loops := range cores {
			if enough && (core == dataplane.NoCore || loops > 1) ||
				!enough && core != dataplane.NoCore {
				t.Errorf("%d groups: %d loops on core %d", n, loops, core)
			}
		}
	}
}
