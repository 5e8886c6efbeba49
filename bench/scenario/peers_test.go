//go:build system || long

package scenario

import (
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/bench"
	"wirepaxos/bench/rig"
	"wirepaxos/dataplane"
	"wirepaxos/internal/sys"
	"wirepaxos/internal/topology"
)

func TestSpreadOver(t *testing.T) {
	for outstanding, want := range map[int][2]int{1: {1, 1}, 256: {1, 256}, 512: {2, 256},
		1024: {4, 256}, 16384: {64, 256}} {
		if clients, each, ok := spreadOver(outstanding); !ok || clients != want[0] ||
			each != want[1] {
			t.Errorf("%d: %d clients with %d, %v", outstanding, clients, each, ok)
		}
	}
	for _, outstanding := range []int{-256, 0, 257, 16640} {
		if _, _, ok := spreadOver(outstanding); ok {
			t.Errorf("%d is taken", outstanding)
		}
	}
}

func TestBytesInFlightAreBounded(t *testing.T) {
	o := PeersOptions{Outstanding: []int{1, 64, 1024}}
	for size, want := range map[int][]int{64: {1, 64, 1024}, 4096: {1, 64, 1024},
		5000: {1, 64, 768}, 65536: {1, 64}} {
		if got := o.outstandingOf(size); !slices.Equal(got, want) {
			t.Errorf("%d bytes: %v outstanding, want %v", size, got, want)
		}
	}
}

func TestPointsOfTheAims(t *testing.T) {
	for _, k := range [][3]string{
		{"memory", "", "afxdp-replicas-1 afxdp-replicas-64 udp-replicas-64 afxdp-floor-64 " +
			"udp-floor-64 etcd-1 etcd-64"},
		{"memory", "udp", "udp-replicas-64 udp-floor-64"},
		{"mtu1500", "udp|etcd", "udp-replicas-64 etcd-64"},
	} {
		c := comparison{only: regexp.MustCompile(k[1]), PeersOptions: &PeersOptions{Aims: true,
			Acceptors: 3, Rows: k[:1], Outstanding: []int{1, 64, 256}, Sizes: []int{1000}}}
		list, err := c.plan([]listedPeer{{Name: "etcd", Title: "etcd/raft", System: "etcd/raft v3"},
			{Name: "b", System: "b"}}, []coreSet{{}})
		if err != nil || len(list) != 2 {
			t.Fatalf("%q: %d scenarios, %v", k, len(list), err)
		}
		points := list[0].points(nil)
		var names []string
		for _, p := range points {
			names = append(names, p.name)
		}
		if strings.Join(names, " ") != k[2] {
			t.Errorf("%q: %v", k, names)
		}
		first := map[string]bool{}
		for range 100 {
			shuffle(points)
			first[points[0].name] = true
		}
		if len(first) != 2 { // the two with the least load
			t.Errorf("%q: rounds begin with %v", k, first)
		}
	}
}

// In a segmented row every system has such links, and in no other row.
func TestSegmentedRows(t *testing.T) {
	for row, want := range map[string]bool{"segmented": true, "mtu1500": false} {
		c := comparison{only: regexp.MustCompile(""), PeersOptions: &PeersOptions{Acceptors: 3,
			Rows: []string{row}, Outstanding: []int{64}, Sizes: []int{4096}}}
		peers := []listedPeer{{Name: "etcd", Title: etcdSeries}}
		list, err := c.plan(peers, []coreSet{{}})
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range list[0].points(nil) {
			got := p.trial.Segmented
			if peer, ok := p.system.(*peerSystem); ok {
				got = slices.Contains(peer.flags, "--segmented")
			}
			if got != want {
				t.Errorf("row %s: %s is segmented: %v", row, p.name, got)
			}
		}
		c.lab = errors.New("no root")
		if _, err := c.plan(peers, []coreSet{{}}); (err != nil) != want {
			t.Errorf("row %s on the loopback: %v", row, err)
		}
	}
}

// The default of --aims has three replicas and etcd/raft. As deployed it adds the floor under one
// load, and one open loop.
func TestRowsOfTheAims(t *testing.T) {
	o := &PeersOptions{Aims: true, Outstanding: []int{1, 64, 256, 1024}}
	if err := o.check(); err != nil {
		t.Fatal(err)
	}
	c := comparison{PeersOptions: o, only: regexp.MustCompile(""),
		peers: []listedPeer{{Name: "etcd", Title: "etcd/raft", System: "etcd/raft v3"},
			{Name: "b", System: "b"}}}
	rows, _ := o.rows()
	got, allowed := map[string]int{}, regexp.MustCompile(`-replicas|^etcd|-floor-64$`)
	for _, c.row = range rows {
		for _, s := range slices.Concat(c.scenarios()) {
			for _, p := range s.points(nil) {
				got[c.row.name]++
				if !allowed.MatchString(p.name) {
					t.Errorf("%s has the point %s", s.Name, p.name)
				}
			}
		}
	}
	if want := map[string]int{"deployed": 35, "mtu1500": 13, "busy": 2}; !maps.Equal(got, want) {
		t.Errorf("points by row: %v, want %v", got, want)
	}
}

// The aims offer half of etcd/raft's peak even if we are slower, and judge no other rate.
func TestRateOfTheOpenLoop(t *testing.T) {
	t.Setenv("TMPDIR", ".") // on a disk, or the row is refused; nothing is written
	if sys.Volatile(".") {
		t.Skip("needs the sources on a disk")
	}
	for aims, want := range map[bool]float64{true: 400, false: 50} {
		c := comparison{only: regexp.MustCompile("udp-replicas|etcd"), PeersOptions: &PeersOptions{
			Aims: aims, Open: !aims, Acceptors: 3, Rows: []string{"deployed"},
			Outstanding: []int{64, 1024}, Sizes: []int{1000}}}
		list, err := c.plan([]listedPeer{{Name: "etcd", Title: etcdSeries, System: "etcd/raft v3",
			Durable: "a disk", TLS: true}}, []coreSet{{}})
		if err != nil || len(list) != 3 {
			t.Fatalf("aims %v: %d scenarios, %v", aims, len(list), err)
		}
		closed, open := list[0].points(nil), list[1].points(nil)
		for i, rate := range []float64{90, 100, 800, 700} { // ours, then etcd/raft
			closed[i].measured.Runs = []bench.Run{{ValuesPerS: rate}}
		}
		c.offerHalf(open, closed)
		if len(open) != 2 || open[0].trial.Load.Rate != want || open[1].trial.Load.Rate != want {
			t.Errorf("aims %v: want %v values/s for both of %+v", aims, want, open)
		}
		var out bench.Scenario
		err = list[2].run(t.Context(), nil, &out)
		if err != nil || strings.HasPrefix(out.Aims[len(out.Aims)-1].Row, "open loop") != aims {
			t.Errorf("aims %v: %+v, %v", aims, out.Aims, err)
		}
	}
}

func TestOnlyPeersSample(t *testing.T) {
	c := comparison{PeersOptions: &PeersOptions{}}
	if !c.trial("udp", rig.LayoutPacked, 1, 64).Load.Sampled ||
		new(Options).defaults("udp").Load.Sampled {
		t.Error("bench peers checks all bytes, or other runs do not")
	}
}

func TestUsualMTU(t *testing.T) {
	old, young := defaultMTU(true), defaultMTU(false)
	if old != 1500 || young != 9000 {
		t.Errorf("%d and %d", old, young)
	}
}

// With four cores or more, replicas and client have one each, and then share two.
func TestPlansByCores(t *testing.T) {
	var cores topology.Machine
	for _, id := range []int{2, 3, 8, 9, 10, 11} {
		cores = append(cores, topology.Core{ID: id, Physical: id})
	}
	for n, want := range map[int][]string{2: {""}, 3: {""}, 4: {"2389", ""}, 6: {"2389", ""}} {
		var got []string
		for i, set := range coreSetsOf(cores[:n]) {
			c := comparison{PeersOptions: &PeersOptions{MTU: 9000}, cores: set}
			plan, err := c.trial("udp", rig.LayoutReplicas, 64, 65536).Plan()
			if err != nil {
				t.Fatal(err)
			}
			pinned := ""
			for line := range strings.Lines(plan.String()) {
				_, core, _ := strings.Cut(line, "on core ")
				pinned += strings.TrimSpace(core)
			}
			got = append(got, pinned)
			if f := plan.File; f.MTU != 8972 || f.MaxValue != 65536 ||
				i > 0 && !slices.Equal(set.cores, cores[:2].IDs()) {
				t.Errorf("%d cores: on %v, mtu %d, max_value %d", n, set.cores, f.MTU, f.MaxValue)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%d cores: loops are on %q, want %q", n, got, want)
		}
	}
}

// Pinned loops get isolated cores, and the report says that other systems do not.
func TestComparisonOnIsolatedCores(t *testing.T) {
	for firstIsolated, want := range map[int]string{
		1: "[1 2 3 4 0] [0] 1; -one-core[0] [0] 0; ",
		3: "[3 4 1 2 0] [1 2 0] 1; -two-cores[1 2] [1 2] 0; ",
		5: "[1 2 3 4 0] [1 2 3 4 0] 0; -two-cores[1 2] [1 2] 0; ",
	} {
		var m topology.Machine
		for id := range 5 {
			m = append(m, topology.Core{ID: id, Physical: id, Isolated: id >= firstIsolated})
		}
		got := ""
		for _, s := range coreSetsOf(m) {
			got += fmt.Sprint(s.name, s.cores, s.unpinned, len(s.caveats()), "; ")
		}
		if got != want {
			t.Errorf("isolated from core %d on: %q, want %q", firstIsolated, got, want)
		}
	}
}

func TestModelRunsOnTheBestCore(t *testing.T) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	var before, during, after, want unix.CPUSet
	want.Set(topology.Choose(topology.Usable(dataplane.Cores()), topology.NoNode)[0])
	_ = unix.SchedGetaffinity(0, &before)
	restore := pinThread()
	_ = unix.SchedGetaffinity(0, &during)
	restore()
	_ = unix.SchedGetaffinity(0, &after)
	if during != want || after != before {
		t.Errorf("the affinity is %x and then %x, want %x and %x", during, after, want, before)
	}
}

func TestChildrenAreConfined(t *testing.T) {
	all := topology.Usable(dataplane.Cores()).IDs()
	allowed := func() string {
		out, err := exec.Command("grep", "Cpus_allowed_list", "/proc/self/status").Output()
		if err != nil {
			t.Fatal(err)
		}
		return strings.Fields(string(out))[1]
	}
	before, one := allowed(), coreSet{cores: all, unpinned: all[:1]}
	restore, err := one.confine()
	if err != nil {
		t.Fatal(err)
	}
	if got := allowed(); got != strconv.Itoa(one.cores[0]) {
		t.Errorf("a child may use cores %s, want %v", got, one.unpinned)
	}
	if err := restore(); err != nil || allowed() != before {
		t.Errorf("afterwards %s, want %s: %v", allowed(), before, err)
	}
}
