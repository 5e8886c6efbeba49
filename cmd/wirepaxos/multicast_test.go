package main

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"wirepaxos/bench"
	"wirepaxos/bench/netlab"
	"wirepaxos/bench/rig"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
)

// multicastRuns have every transport, link and layout; many of each role, large values, a bad
// network. Frames are compared for large values alone: a slow election or a busy neighbour adds a
// few frames to every value, and a large one saves twenty. What small values save is counted in
// virtual time (sim.TestSteadyFrames).
var multicastRuns = []demoRun{
	{flags: "--values 300 --layout proposers-apart --proposers 3 --learners 3 --batch frame",
		layout: "proposers-apart", batch: "frame", proposers: 3, learners: 3,
		hops: -1},
	{flags: "--values 300 --layout shared-nic --link udp4 --learners 2",
		layout: "shared-nic", link: "udp4", learners: 2, hops: -1},
	{flags: "--values 100 --size 20000 --layout packed --idle block", size: 20000,
		layout: "packed", hops: 2},
	{flags: "--values 300 --transport udp --layout process-per-role --learners 2 --drop 0.05 --dup 0.05",
		transport: "udp", link: "udp4", layout: "process-per-role",
		learners: 2, hops: 4, unreliable: true},
	{flags: "--values 100 --layout packed", layout: "packed", hops: 2},
	{flags: "--values 300 --acceptors 7 --learners 3 --layout process-per-role",
		acceptors: 7, learners: 3, layout: "process-per-role", hops: 4},
	{flags: "--values 400 --size 20000 --layout process-per-role --outstanding 4 --drop 0.02",
		size: 20000, inFlight: 4, layout: "process-per-role", hops: 4,
		unreliable: true},
	{flags: "--values 300 --transport mem --layout packed --size 20000 --idle block",
		transport: "mem", link: "none", layout: "packed", size: 20000, hops: 0},
	{flags: "--values 300 --layout process-per-role", layout: "process-per-role",
		hops: 4},
	{flags: "--values 300 --layout proposers-apart", layout: "proposers-apart",
		hops: -1},
	{flags: "--values 300 --layout shared-nic", layout: "shared-nic", hops: -1},
	{flags: "--values 300 --link udp4 --layout packed", link: "udp4", layout: "packed",
		hops: 2},
	{flags: "--values 300 --link udp4 --layout process-per-role", link: "udp4",
		layout: "process-per-role", hops: 4},
	{flags: "--values 300 --acceptors 7 --learners 3 --layout packed", acceptors: 7,
		learners: 3, layout: "packed", hops: 2},
	{flags: "--values 2000 --batch off --outstanding 64 --layout packed", batch: "off",
		inFlight: 64, layout: "packed", hops: 2},
	{flags: "--values 5000 --outstanding 256 --clients 2", inFlight: 256, clients: 2,
		hops: -1},
	{flags: "--values 500 --drop 0.05 --dup 0.05", hops: -1, unreliable: true},
	{flags: "--values 1000 --drop 0.05 --dup 0.05 --layout process-per-role --acceptors 5 --learners 3 --outstanding 32",
		layout: "process-per-role", acceptors: 5,
		learners: 3, inFlight: 32, hops: 4, unreliable: true},
	{flags: "--values 500 --drop 0.05 --dup 0.05 --layout shared-nic --learners 2 --outstanding 8",
		layout: "shared-nic", learners: 2, inFlight: 8, hops: -1,
		unreliable: true},
	{flags: "--values 300 --transport udp --layout packed", transport: "udp", link: "udp4",
		layout: "packed", hops: 2},
	{flags: "--values 300 --transport mem --layout packed", transport: "mem", link: "none",
		layout: "packed", hops: 0},
	{flags: "--values 300 --transport mem --layout process-per-role --acceptors 7",
		transport: "mem", link: "none", layout: "process-per-role", acceptors: 7,
		hops: 0},
}

// With multicast every combination ends as it does without: learners that agree, nothing lost,
// doubled or reordered. Large values do with fewer frames.
func TestLongDemoMulticast(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, r := range multicastRuns {
		t.Run(strings.ReplaceAll(r.flags, " ", ""), func(t *testing.T) {
			if r.transport == "" || r.unreliable {
				netlab.Need(t)
			}
			if r.size == 0 || r.unreliable {
				r.multicast(t, "--multicast")
				return
			}
			// On a busy machine one run has more repeats and heartbeats than the other.
			const saved, tries = 20, 3
			for range tries {
				with, apart := r.multicast(t, "--multicast"), r.multicast(t, "--multicast=apart")
				t.Logf("%.2f frames a value with multicast, %.2f with each node's own",
					with.FramesPerValue, apart.FramesPerValue)
				if with.FramesPerValue <= apart.FramesPerValue-saved {
					return
				}
			}
			t.Errorf("%d times multicast did not save %v frames a value", tries, saved)
		})
	}
}

// multicast runs the demo with a flag for multicast and checks it like every other run.
func (r *demoRun) multicast(t *testing.T, flag string) *bench.Report {
	t.Helper()
	path := filepath.Join(t.TempDir(), "r.json")
	args := append([]string{"demo", "--warmup", "50ms", "--json", path, flag},
		strings.Fields(r.flags)...)
	status, stdout, stderr := runProgram(t, args...)
	if status != 0 || stderr != "" {
		t.Fatalf("%s: status %d\n%s\n%s", flag, status, stdout, stderr)
	}
	r.checkText(t, stdout)
	r.check(t, path)
	report := readReport(t, path)
	return &report
}

// With "auto" a leader finds out whom the multicast address reaches: those that answer its
// heartbeats. One that is gone is not among them for long.
func TestLongMulticastAuto(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportAFXDP, Multicast: "auto"})
	b.startAll()
	b.goesOn("the start")
	reached := func(want ...paxos.NodeID) {
		t.Helper()
		var s *control.Status
		eventually(t, fmt.Sprintf("the leader reaches nodes %v", want), func() bool {
			s = b.status(4)
			return slices.Equal(s.Reached, want)
		}, func() string { return fmt.Sprint(s.Reached) })
	}
	reached(1, 2, 3)
	eventually(t, "learner 5 is in none of its frames",
		func() bool { return b.status(5).Border.Ignored > 100 }, b.describe)
	b.kill(2)
	reached(1, 3)
	b.goesOn("the death of an acceptor")
	b.agree()
}

// Processes of which some have multicast and some have not work together: each takes what the
// others send, whatever it sends itself.
func TestLongMulticastOfSome(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	sets := [][]uint16{{1, 4, 5}, {4}, {1, 2, 3}, {2, 3, 6, 7}}
	for _, with := range sets {
		for _, transport := range transports {
			t.Run(fmt.Sprint(transport, with), func(t *testing.T) {
				b := newBed(t, rig.Config{Transport: transport, Learners: 2})
				for _, id := range with {
					b.nodes[id].Args = append(b.nodes[id].Args, "--multicast")
				}
				b.startAll()
				b.goesOn("the start")
				if transport == cluster.TransportAFXDP {
					b.listen()
				}
				b.agree()
			})
		}
	}
}

// The same of a file that says multicast and processes that are told otherwise.
func TestLongMulticastRefusedBySome(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportAFXDP, Multicast: "true", Learners: 2})
	for _, id := range []uint16{1, 5} {
		b.nodes[id].Args = append(b.nodes[id].Args, "--multicast=false")
	}
	b.startAll()
	b.goesOn("the start")
	b.listen()
	b.agree()
}

// listen checks that the interfaces of acceptors and learners let the multicast address in, whether
// or not their processes send to it, and those of others do not. An XDP program on veth sees every
// packet, so that nothing else would show it here.
func (b *bed) listen() {
	b.t.Helper()
	for _, n := range b.File.Nodes {
		var text []byte
		err := b.Lab.Do(b.nodes[n.ID].Host, func() (err error) {
			text, err = os.ReadFile("/proc/thread-self/net/dev_mcast")
			return err
		})
		if err != nil {
			b.t.Fatal(err)
		}
		if want := n.Roles&(cluster.Acceptor|cluster.Learner) != 0; strings.Contains(string(text),
			"035750") != want {
			b.t.Errorf("the interface of node %d, %v, listens to the group: %v; it lists\n%s", n.ID,
				n.Roles, !want, text)
		}
	}
}

// Behind one MAC an acceptor dies and the other goes on: what is for both was never in one frame,
// which would come in where the dead one was.
func TestLongSharedNICMulticast(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportAFXDP, Layout: rig.LayoutSharedNIC,
		Learners: 3, Multicast: "true"})
	// acceptors 1 and 2; acceptor 3 and proposer 4; learners 5 and 6; learner 7 and client 8
	b.startAll()
	b.goesOn("the start")
	b.kill(5)
	b.goesOn("the death of a learner")
	b.start(5)
	b.kill(1)
	b.goesOn("the death of the first acceptor of its NIC")
	b.start(1)
	b.tells(1, "does not vote")
	b.goesOn("its return")
	b.agree()
}

// A process of whose nodes none is named by what comes to all counts it, and tells so; it is no
// drop.
func TestLongIgnoredIsTold(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportAFXDP, Multicast: "true"})
	b.startAll()
	b.goesOn("the start")
	var s *control.Status
	eventually(t, "the client's process ignores what is for others", func() bool {
		s = b.status(b.Client)
		return s.Border.Ignored > 0
	}, b.describe)
	if len(s.Dropped) != 0 {
		t.Errorf("it dropped %v", s.Dropped)
	}
	status, stdout, stderr := runProgram(t, "status", b.nodes[b.Client].Socket)
	if status != 0 || stderr != "" || !strings.Contains(stdout, `"Ignored": `) ||
		strings.Contains(stdout, `"Ignored": 0`) {
		t.Errorf("status %d: %s\n%s", status, stdout, stderr)
	}
	b.agree()
}
