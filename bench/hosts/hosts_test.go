//go:build system || long

package hosts

import (
	"fmt"
	"io"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"time"

	"wirepaxos/bench"
	"wirepaxos/dataplane/doctor"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/loopsurvey"
)

func TestBadConfigIsRefused(t *testing.T) {
	for want, spoil := range map[string]func(*Config){
		`"-v" is no host`:      func(c *Config) { c.Hosts[0] = "-v" },
		`"a b" is no host`:     func(c *Config) { c.Hosts[0] = "a b" },
		`"" is no host`:        func(c *Config) { c.Hosts[3] = "" },
		"named twice":          func(c *Config) { c.Hosts[1] = "a" },
		"name 2 or more":       func(c *Config) { c.Hosts = c.Hosts[:1] },
		"--replicas 9":         func(c *Config) { c.Replicas = 9 },
		"--core: want":         func(c *Config) { c.Cores = []int{1, 2} },
		"use --link":           func(c *Config) { c.Settings = []string{"link=udp4"} },
		"windoe":               func(c *Config) { c.Settings = []string{"windoe=1"} },
		"64 is there twice":    func(c *Config) { c.Sizes = []int{64, 64} },
		"name a --rate":        func(c *Config) { c.Kills = 1 },
		"--interface is":       func(c *Config) { c.Interfaces = nil },
		"or 4 with commas":     func(c *Config) { c.Interfaces = []string{"x", "y"} },
		"--setups tcp":         func(c *Config) { c.Setups = []string{"tcp"} },
		"--queues -1":          func(c *Config) { c.Queues = -1 },
		"--rounds 0":           func(c *Config) { c.Rounds = 0 },
		"rising order":         func(c *Config) { c.Steps = []int{4, 2} },
		"--size 0":             func(c *Config) { c.Cluster.Load.Size = 0 },
		"absolute path":        func(c *Config) { c.Cluster.StateDir = "logs" },
		"a build of wirepaxos": func(c *Config) { c.Program = "doc.go" },
	} {
		c := NewConfig()
		c.Hosts, c.Interfaces = []string{"a", "user@b", "fe80::1%x", "d"}, []string{"eth1"}
		c.SSH = []string{"false"}
		spoil(&c)
		if _, err := Run(t.Context(), c); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("want %q, got %v", want, err)
		}
	}
}

func TestSilenceEndsAChannel(t *testing.T) {
	_, blocked := io.Pipe()
	defer blocked.Close()
	c := &channel{to: blocked}
	if err := c.keepAlive(t.Context(), time.Millisecond); err != errSilent {
		t.Errorf("got %v", err)
	}
	var got []string
	c.receive(strings.NewReader("Welcome!\n{}\n"+`{"kind":"hello"}`+"\n"),
		func(m message) { got = append(got, m.Kind) })
	if !slices.Equal(got, []string{kindHello}) || c.silent.Load() != 0 {
		t.Errorf("got %q, and %d silent heartbeats", got, c.silent.Load())
	}
}

func TestEachLoopGetsAFreeCore(t *testing.T) {
	on := func(boot string, cores ...int) *host {
		return &host{name: boot, facts: facts{Boot: boot, Cores: cores}}
	}
	hosts := []*host{on("own", 5, 0), on("large", 2, 1, 0), on("large", 2, 1, 0),
		on("small", 1, 0), on("small", 1, 0), on("single", 0)}
	cores := func() (all []int) {
		for _, h := range hosts {
			all = append(all, h.core)
		}
		return all
	}
	crowded := chooseCores(hosts, nil)
	if !slices.Equal(cores(), []int{5, 2, 1, -1, -1, -1}) || len(crowded) != 3 {
		t.Errorf("the cores are %v, and %q have none", cores(), crowded)
	}
	chooseCores(hosts, []int{0})
	if slices.Max(cores()) != 0 || slices.Min(cores()) != 0 {
		t.Errorf("with --core 0 the cores are %v", cores())
	}
}

// inspected returns a measurement of so many inspected machines with a core each.
func inspected(t *testing.T, hosts int, change func(*Config)) *measurement {
	c := NewConfig()
	c.Interfaces = []string{"eth1"}
	for i := range hosts {
		c.Hosts = append(c.Hosts, string(rune('a'+i)))
	}
	change(&c)
	if err := c.check(); err != nil {
		t.Fatal(err)
	}
	m := newMeasurement(c)
	for i, h := range m.hosts {
		n := byte(i + 1)
		h.facts = facts{Boot: h.name, Cores: []int{2, 0}, Hardware: bench.Host{MTU: 1500},
			MAC: []byte{2, 0, 0, 0, 0, n}, IP: netip.AddrFrom4([4]byte{10, 0, 0, n})}
	}
	p, err := m.plan(cluster.TransportAFXDP, c.Cluster.Load)
	if err != nil {
		t.Fatal(err)
	}
	m.assignNodes(p)
	return m
}

func fourHosts(t *testing.T) *measurement { return inspected(t, 4, func(*Config) {}) }

// No set-up forces zero-copy, which has a bug in some drivers: each node chooses its mode.
func TestSetupsLeaveTheModeToTheNodes(t *testing.T) {
	m := fourHosts(t)
	m.adapt()
	for _, s := range m.setups {
		jobs, err := m.jobs(s)
		if err != nil {
			t.Fatal(err)
		}
		for _, j := range jobs {
			f, _, err := cluster.Parse(clusterFile, j.Cluster)
			if err != nil {
				t.Fatal(err)
			}
			flags := fmt.Sprint(j.Args, m.recipe(m.hosts[0], s))
			if f.Mode != cluster.ModeAuto || strings.Contains(flags, "--mode") {
				t.Errorf("%s: %s has mode %q and %s", s.series, j.Name, f.Mode, flags)
			}
		}
	}
}

// A veth cannot be polled, so no test with hosts runs these set-ups.
func TestOnlySetupsThatPollDeferInterrupts(t *testing.T) {
	m := fourHosts(t)
	m.adapt()
	for _, s := range m.setups {
		jobs, err := m.jobs(s)
		if err != nil {
			t.Fatal(err)
		}
		want := strings.HasSuffix(s.series, "with busy polling")
		recipe := strings.Join(m.recipe(m.hosts[0], s), "\n")
		for _, j := range jobs {
			polls := strings.Contains(string(j.Cluster), `= "prefer"`)
			if polls != want || j.Tuning.BusyPoll != want || j.Tuning.Core != 2 {
				t.Errorf("%s: %s has %+v and\n%s", s.series, j.Name, j.Tuning, j.Cluster)
			}
		}
		if strings.Contains(recipe, "--core 2 --busy-poll prefer") != want {
			t.Errorf("%s:\n%s", s.series, recipe)
		}
	}
	polls := bench.Node{Setup: &loopsurvey.Setup{BusyPoll: "prefer"}}
	nodes := []bench.Node{polls, polls, polls, polls}
	if err := m.whyNoPolling(nodes); err != nil || len(m.setups) != 6 {
		t.Errorf("%d set-ups, %v", len(m.setups), err)
	}
	nodes[2].Setup = &loopsurvey.Setup{BusyPoll: "stalled"}
	if err := m.whyNoPolling(nodes); err == nil || !strings.HasPrefix(err.Error(), "c: ") {
		t.Errorf("with one node that does not poll: %v", err)
	}
}

func TestStagesAreTracedOnEveryHost(t *testing.T) {
	m := fourHosts(t)
	m.Cluster.Stages = 7
	for _, s := range m.setups {
		jobs, err := m.jobs(s)
		if err != nil {
			t.Fatal(err)
		}
		for _, j := range jobs {
			if strings.Contains(strings.Join(j.Args, " "), "--stages 7") == s.floor {
				t.Errorf("%s: %s has %q", s.series, j.Name, j.Args)
			}
		}
	}
}

func TestMeasurementAdaptsToTheHosts(t *testing.T) {
	m := fourHosts(t)
	m.hosts[2].facts.Hardware.MTU = 1400
	m.adapt()
	p, err := m.place(m.setups[0])
	if err != nil || p.File.MTU != 1400 {
		t.Errorf("%v, with the notes %q", err, m.sweep().Notes)
	}
}

func TestStepsWithoutANodeAreLeftOut(t *testing.T) {
	step := func(activity *loopsurvey.Activity) bench.Point {
		return bench.Point{Runs: make([]bench.Run, 1), Nodes: []bench.Node{
			{Name: "replica 1", Activity: &loopsurvey.Activity{}},
			{Name: "replica 2", Activity: activity}}}
	}
	steps := []bench.Point{step(nil), step(&loopsurvey.Activity{})}
	err := checkAllAnswered(steps)
	if err != nil || len(steps[0].Sound().Runs) != 0 || len(steps[1].Sound().Runs) != 1 {
		t.Errorf("%v, with the steps %+v", err, steps)
	}
	err = checkAllAnswered([]bench.Point{step(nil), step(nil)})
	if err == nil || !strings.HasPrefix(err.Error(), "replica 2 never answered") {
		t.Errorf("without the node in all steps: %v", err)
	}
}

func TestQueuesReachTheNICAndTheRecipe(t *testing.T) {
	m := fourHosts(t)
	m.Cluster.Link = cluster.LinkUDP4
	h := m.hosts[0]
	h.facts.Queues = 8
	for queues, steers := range map[int]bool{1: false, 4: true} {
		m.Queues = queues
		own := m.tuningOf(h, m.setups[0])
		if own.fixes(doctor.Line{Mend: "wirepaxos nic tune eth1 --queues 2"}) != (queues <= 2) {
			t.Errorf("--queues %d and the advice of 2 queues", queues)
		}
		recipe := strings.Join(m.recipe(h, m.setups[0]), "\n")
		if int(*own.prompt().Queues) != queues || own.Steers != steers ||
			!strings.Contains(recipe, fmt.Sprint("--queues ", queues)) {
			t.Errorf("--queues %d: %+v\n%s", queues, own, recipe)
		}
	}
}

func TestAdviceCanBeFollowed(t *testing.T) {
	for fix, want := range map[string]string{
		"wirepaxos nic tune eth1 --queues 4":       "add --queues 4 to this command",
		"wirepaxos nic tune eth1 --keep-vlan-tags": "",
		"ip link set dev eth1 mtu 1500, or chunk = 4096 in the cluster file": "ip link set dev " +
			"eth1 mtu 1500",
		"run with --dma-latency, or: echo 1 > disable":             "echo 1 > disable",
		`choose a core with core = in the cluster file, or --core`: "choose a core with --core",
		`boot 6.14 or later, or mode = "copy"`:                     "boot 6.14 or later",
		"for i in 1 2; do echo 0 > $i; done":                       "for i in 1 2; do echo 0 > $i; done",
	} {
		if got := fitFix(fix); got != want {
			t.Errorf("%q became %q, want %q", fix, got, want)
		}
	}
	for text, want := range map[string]string{
		"node 2 is silent: run `wirepaxos bench floor replica` there": "node 2 is silent",
		"bytes were lost: lower --outstanding, or --frames to those of the ring": "bytes were " +
			"lost: lower --outstanding",
		"eth1: --busy-poll defers nothing": "eth1: --busy-poll defers nothing",
	} {
		if got := fitText(text); got != want {
			t.Errorf("%q became %q, want %q", text, got, want)
		}
	}
	t.Setenv("PATH", t.TempDir())
	got := findingOf(doctor.Line{What: "eth1", Text: "LRO", Mend: "ethtool -K eth1 lro off"})
	if !strings.HasSuffix(got, "(install ethtool first)") {
		t.Errorf("on a host without ethtool: %s", got)
	}
}

func TestRefusedSettingsAreKept(t *testing.T) {
	const refused = "eth1: coalesce/rx-usecs stays 50: invalid argument"
	a := &agent{need: &need{Interface: "eth1"}}
	got := a.refusals(&layer{lines: []string{"eth1: coalesce/rx-usecs: 50 -> 0", refused,
		"eth1: gro_flush_timeout: 0 already, so nothing changes",
		"eth1: a is skipped: the driver does not have it",
		"eth1: b is skipped: the driver does not have it"}}, &layer{lines: []string{refused}})
	if !slices.Equal(got, []string{refused, "eth1: the driver has no setting a, b"}) {
		t.Errorf("got %q", got)
	}
}
