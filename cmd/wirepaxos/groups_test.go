package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"wirepaxos/bench"
	"wirepaxos/bench/netlab"
	"wirepaxos/bench/rig"
	"wirepaxos/internal/systemtest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/client"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
)

// groupBeds are the ways for groups to be apart: a queue and an EtherType, a queue and a UDP port,
// a UDP port, rings of their own.
var groupBeds = map[string]rig.Config{
	"ethernet": {Transport: cluster.TransportAFXDP},
	"udp4":     {Transport: cluster.TransportAFXDP, Link: cluster.LinkUDP4},
	"udp":      {Transport: cluster.TransportUDP},
	"mem":      {Transport: cluster.TransportMem, Shared: true},

	"ethernet, two processes a NIC": {Transport: cluster.TransportAFXDP,
		Layout: rig.LayoutSharedNIC},
	"udp4, two processes a NIC": {Transport: cluster.TransportAFXDP, Link: cluster.LinkUDP4,
		Layout: rig.LayoutSharedNIC},
}

// in is a process's status in one of the groups.
func (b *bed) in(group, id uint16) *control.Status {
	b.t.Helper()
	var err error
	for range 5 { // as status does
		s := &control.Status{}
		if err = control.Ask(b.nodes[id].Socket, control.ForGroup("status", group), s); err == nil {
			return s
		}
	}
	b.t.Fatalf("node %d: %v\n%s", id, err, b.told[b.nodes[id]].String())
	return nil
}

// allGoOn waits until the client has got someValues more in each group.
func (b *bed) allGoOn(after string) {
	b.t.Helper()
	delivered :=
		func(group uint16) uint64 {
			return b.in(group, b.Client).Clients[0].Counters.Delivered
		}
	groups := b.File.AllGroups()
	from := map[uint16]uint64{}
	for _, g := range groups {
		from[g] = delivered(g)
	}
	for _, g := range groups {
		eventually(b.t, fmt.Sprintf("values of group %d go on after %s", g, after),
			func() bool { return delivered(g) >= from[g]+someValues }, b.describe)
	}
}

// leads is the proposer that leads a group.
func (b *bed) leads(group uint16) (id uint16) {
	b.t.Helper()
	eventually(b.t, "a proposer leads", func() bool {
		for _, n := range b.File.Proposers() {
			if s := b.in(group, n.ID); s.Proposers[0].Leads {
				id = n.ID
			}
		}
		return id != 0
	}, b.describe)
	return id
}

// Nodes are acceptors 1 to 3, proposers 4 and 5, learners 6 and 7, client 8. Two groups in each
// process, over everything that carries them: the processes of a leader, of an acceptor and of a
// learner are killed with -9 and the first and the last started again. Values of both groups go on;
// at the end each group's learners agree, each by its own account, and no value of one group is in
// the other.
func TestGroupsKilledAndBack(t *testing.T) {
	tier.System(t)
	t.Parallel()
	beds := tier.Variants(t, 1, "ethernet", "udp", "udp4", "mem",
		"ethernet, two processes a NIC", "udp4, two processes a NIC")
	for _, name := range beds {
		t.Run(name, func(t *testing.T) {
			c := groupBeds[name]
			c.Groups, c.Proposers, c.Learners = 2, 2, 2
			b := newBed(t, c)
			b.startAll()
			b.allGoOn("the start")

			led := b.leads(1)
			b.kill(led)
			b.allGoOn("a leader's death")
			b.start(led)
			b.allGoOn("its return")
			b.kill(2)
			b.allGoOn("an acceptor's death")
			b.kill(7)
			b.start(7)
			b.allGoOn("a learner's return")
			// it does not answer any more
			b.Processes = slices.DeleteFunc(b.Processes,
				func(k *rig.Process) bool { return k == b.nodes[2] })

			if err := b.EndLoad(); err != nil {
				t.Fatal(err)
			}
			report, err := b.Check(t.Context())
			if err != nil {
				t.Fatal(err)
			}
			if len(report.Problems) > 0 || !report.Equal || report.Values == 0 ||
				len(report.Groups) != 2 || len(report.Learners) != 4 {
				t.Errorf("%q; %d groups, learners %v", report.Problems, len(report.Groups),
					report.Learners)
			}
			if one, two := report.Learners[0], report.Learners[2]; one.Group != 1 ||
				two.Group != 2 || one.Hash == two.Hash || two.Delivered == 0 {
				t.Errorf("learners of different groups: %+v, %+v", one, two)
			}
		})
	}
}

// A process for each group does as well: --group runs one of them, on its queue and port, beside
// another process with the other.
func TestLongGroupsInProcessesOfTheirOwn(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, name := range []string{"ethernet", "mem", "udp4", "udp"} {
		t.Run(name, func(t *testing.T) {
			c := groupBeds[name]
			c.Groups = 2
			b := newBed(t, c)
			first := b.nodes[1]
			second := first.Again("acceptor 1 of group 2", "--group", "2")
			first.Args = append(first.Args, "--group", "1")
			b.told[second] = &systemtest.Output{}
			if err := second.Start(); err != nil {
				t.Fatal(err)
			}
			b.start(3, 4, 5, 6) // a quorum needs both halves of acceptor 1
			b.start(1)
			b.allGoOn("the start")
			s := &control.Status{}
			if err := control.Ask(second.Socket, "status", s); err != nil || s.Group != 2 ||
				b.status(1).Group != 1 {
				t.Errorf("group %d, %v, and group %d", s.Group, err, b.status(1).Group)
			}
			second.Signal(syscall.SIGKILL)
			<-second.Done()
			from := b.in(1, 6).Clients[0].Counters.Delivered
			eventually(t, "group 1 goes on alone", func() bool {
				return b.in(1, 6).Clients[0].Counters.Delivered > from+someValues
			}, b.describe)
			stuck := b.in(2, 6).Clients[0].Counters.Delivered
			time.Sleep(50 * time.Millisecond)
			if now := b.in(2, 6).Clients[0].Counters.Delivered; now > stuck+8 {
				t.Errorf("group 2 went on from %d to %d with one acceptor", stuck, now)
			}
		})
	}
}

// The network takes the frames of group 2 to the queue of group 1. With the same EtherType they are
// dropped there, and with another one they take the slow path. Status says what to do.
func TestLongGroupsOnTheWrongQueue(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	for _, c := range []struct {
		name, old, new, trouble string
		delivers                bool
	}{
		{"one EtherType", "ethertypes  = [0x88B5, 0x88B6]", "ethertype = 0x88B5",
			"frames of other groups arrived on this queue and were dropped", false},
		{"another EtherType", "ethertypes  = [0x88B5, 0x88B6]", "ethertypes = [0x88B5, 0x88B9]",
			"--ethertype 0x88B9 --queue 1", true},
	} {
		t.Run(c.name, func(t *testing.T) {
			b := newBed(t, rig.Config{Transport: cluster.TransportAFXDP, Groups: 2,
				Layout: rig.LayoutPacked})
			text := string(b.File.Encode())
			if !strings.Contains(text, c.old) {
				t.Fatal(text)
			}
			b.rewrite(strings.Replace(text, c.old, c.new, 1))
			b.startAll()
			eventually(t, "group 1 goes on",
				func() bool { return b.in(1, 5).Clients[0].Counters.Delivered > someValues },
				b.describe)
			eventually(t, "status tells", func() bool {
				return strings.Contains(strings.Join(append(b.in(1, 1).Trouble,
					b.in(2, 1).Trouble...), "\n"), c.trouble)
			}, b.describe)
			eventually(t, fmt.Sprint("group 2 delivers: ", c.delivers), func() bool {
				return b.in(2, 5).Clients[0].Counters.Delivered > 0 == c.delivers
			}, b.describe)
		})
	}
}

// One group that cannot start ends the others: nothing of the process is left, and the line says
// which and why.
func TestGroupsStartTogether(t *testing.T) {
	tier.System(t)
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportUDP, Groups: 2})
	taken := begin(t, "acceptor", "--config", rig.FileIn(b.Dir), "--id", "1", "--group", "2",
		"--state-dir", b.state())
	taken.shows("node 1: acceptor")
	refused(t, []string{"acceptor", "--config", rig.FileIn(b.Dir), "--id", "1",
		"--state-dir", b.state()},
		"group 2: ", "already")
	taken.signal(syscall.SIGTERM)
	if status := taken.status(); status != 0 {
		t.Errorf("status %d", status)
	}
	all := begin(t, "acceptor", "--config", rig.FileIn(b.Dir), "--id", "1",
		"--state-dir", b.state())
	all.shows("group 2: port: udp")
	all.signal(syscall.SIGTERM)
	if status := all.status(); status != 0 {
		t.Errorf("status %d:\n%s", status, all.Stderr.String())
	}
	all.leavesNothing()
}

// The commands that ask a process know its groups.
func TestLongGroupsAsked(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportUDP, Groups: 2, Proposers: 2,
		LeaderTimeout: steady}, "--outstanding", "2")
	b.startAll()
	b.allGoOn("the start")
	from := b.leads(2)
	other, socket := 9-from, b.nodes[from].Socket

	var each []control.Status
	status, stdout, _ := runProgram(t, "status", socket)
	if err := json.Unmarshal([]byte(stdout), &each); status != 0 || err != nil || len(each) != 2 ||
		each[0].Group != 1 || each[1].Group != 2 {
		t.Errorf("status %d, %v: %s", status, err, stdout)
	}
	var one control.Status
	status, stdout, _ = runProgram(t, "status", socket, "--group", "2")
	if err := json.Unmarshal([]byte(stdout), &one); status != 0 || err != nil || one.Group != 2 ||
		one.Usage.PID != each[0].PID {
		t.Errorf("status %d, %v: %s", status, err, stdout)
	}
	status, stdout, _ = runProgram(t, "admin", "status", socket, "--details")
	if status != 0 || !strings.Contains(stdout, fmt.Sprintf("group 1: proposer %d", from)) ||
		!strings.Contains(stdout, fmt.Sprintf("group 2: proposer %d", from)) {
		t.Errorf("status %d: %s", status, stdout)
	}
	status, _, stderr := runProgram(t, "admin", "handover", socket, fmt.Sprint(other))
	if status != 1 || !strings.Contains(stderr,
		"handover is for one group: name it, of groups 1, 2") {
		t.Errorf("status %d: %s", status, stderr)
	}
	led := b.leads(1)
	status, stdout, stderr = runProgram(t, "admin", "handover", socket, fmt.Sprint(other),
		"--group", "2")
	if status != 0 || !strings.Contains(stdout, fmt.Sprintf("node %d leads", other)) {
		t.Errorf("status %d: %s%s", status, stdout, stderr)
	}
	if one, two := b.leads(1), b.leads(2); one != led || two != other {
		t.Errorf("node %d leads group 1, and it was %d; node %d leads group 2, want %d", one,
			led, two, other)
	}
	b.allGoOn("the handover")
}

// The demo, the lab's file and the bench with several groups; and what cannot be asked of them.
func TestDemoGroups(t *testing.T) {
	tier.System(t)
	t.Parallel()
	refused(t, []string{"demo", "--groups", "0"}, "--groups 0", "1 to 16")
	refused(t, []string{"demo", "--groups", "2", "--transport", "mem", "--floor"},
		"--groups 2", "--floor")
	refused(t, []string{"demo", "--groups", "2", "--transport", "udp", "--proposers", "2",
		"--kill-leader-every", "1s"}, "--groups 2", "--kill-leader-every")
	runs := tier.Variants(t, 2,
		"--transport mem --groups 2 --layout process-per-role --values 200 --stages 4",
		"--groups 3 --link udp4 --values 500 --multicast",
		"--transport udp --groups 2 --values 500", "--groups 2 --values 300 --layout shared-nic",
		"--transport mem --groups 3 --values 300",
		"--groups 2 --values 500 --layout process-per-role --learners 2",
		"--groups 2 --values 500 --multicast --drop 0.02 --dup 0.02")
	for _, flags := range runs {
		t.Run(strings.ReplaceAll(flags, " ", ""), func(t *testing.T) {
			if !strings.Contains(flags, "--transport") {
				netlab.Need(t)
			}
			path := shortDir(t) + "/r.json"
			args := append([]string{"demo", "--warmup", "50ms", "--json", path},
				strings.Fields(flags)...)
			status, stdout, stderr := runProgram(t, args...)
			// On a busy machine an election may take so long that the demo warns of it.
			for tries := 1; tries < 3 && strings.HasSuffix(stderr, "yet; retry\n"); tries++ {
				status, stdout, stderr = runProgram(t, args...)
			}
			if status != 0 || stderr != "" {
				t.Fatalf("status %d\n%s\n%s", status, stdout, stderr)
			}
			text, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			r := bench.Report{}
			if err := json.Unmarshal(text, &r); err != nil {
				t.Fatal(err)
			}
			sum := uint64(0)
			for i, g := range r.Groups {
				sum += g.Values
				if g.Group != uint16(i+1) || !g.Equal || g.Values == 0 || len(g.Learners) == 0 ||
					g.Learners[0].Hash == r.Groups[(i+1)%len(r.Groups)].Learners[0].Hash {
					t.Errorf("group %+v", g)
				}
			}
			if len(r.Groups) < 2 || sum != r.Values || !r.Equal || r.FramesPerValue <= 0 ||
				r.ValuesPerS <= r.Groups[0].ValuesPerS {
				t.Errorf("all together: %+v", r)
			}
			for _, want := range []string{"groups, each with ", "group 2 ",
				"nothing lost, doubled or reordered"} {
				if !strings.Contains(stdout, want) {
					t.Errorf("%q is missing in:\n%s", want, stdout)
				}
			}
		})
	}
}

// A file of several groups is made, explained, and refused with the line; --group picks one, and
// flags with a number for each group have as many.
func TestGroupsInCommands(t *testing.T) {
	tier.System(t)
	t.Parallel()
	_, text, _ := runProgram(t, "cluster", "new", "--groups", "3")
	path := file(t, "cluster.toml", text)
	status, told, _ := runProgram(t, "cluster", "check", path)
	for _, want := range []string{"3 groups", "group 3: transport afxdp",
		"endpoint 02:00:00:00:00:01 queue 2", "ethertypes = [...]", "run with --experiment"} {
		if status != 0 || !strings.Contains(told, want) {
			t.Errorf("status %d, %q is missing in:\n%s", status, want, told)
		}
	}
	for with, want := range map[string]string{
		"ethertypes = [0x88B5, 0x88B6, 0x9A02]": "nic steer eth1 --ethertype 0x9A02 --queue 2",
		"link = \"udp4\"":                       "nic steer eth1 --udp-port 7473 --queue 2",
	} {
		key, _, _ := strings.Cut(with, " ")
		lines := slices.DeleteFunc(strings.SplitAfter(text, "\n"), func(line string) bool {
			return strings.HasPrefix(line, strings.TrimSuffix(key, "s")+" ")
		})
		own := with + "\n" + strings.ReplaceAll(strings.Join(lines, ""), "mac ",
			"ip = \"10.0.0.1\"\nmac ")
		for i := range 6 { // an address for each node
			own = strings.Replace(own, "10.0.0.1\"\nmac", fmt.Sprintf("10.0.1.%d\"\nmac", i+1), 1)
		}
		status, told, stderr := runProgram(t, "cluster", "check", file(t, "cluster.toml", own))
		if status != 0 || !strings.Contains(told, want) {
			t.Errorf("status %d, %q is missing in:\n%s%s", status, want, told, stderr)
		}
	}
	state := shortDir(t)
	if err := os.WriteFile(path+"-g1", []byte("something else\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for args, words := range map[string][]string{
		"cluster new --groups 65":              {"--groups 65", "1 to 64"},
		"cluster new --groups 2 --from FILE":   {"--groups 2", "one so far"},
		"acceptor --id 1 --group 4":            {"no group 4", "choose from [1, 2, 3]"},
		"acceptor --id 1 --group -1":           {"\"-1\"", "\"--group\""},
		"acceptor --id 1 --core 0,1":           {"cores has 2 numbers: write 3"},
		"acceptor --id 1 --group 1 --core 0,1": {"cores has 2 numbers: write 1"},
		"acceptor --id 1 --queue 0,1,1": {"queue 1",
			"in group 3 is taken by node 1 in group 2"},
		"acceptor --id 1 --fifo --core 0,0,-1":    {"--fifo: group 2 shares core 0"},
		"acceptor --id 1 --idle spin --strict":    {"--strict"},
		"doctor --config FILE --id 1 --group 9":   {"no group 9"},
		"doctor --group 2":                        {"--group 2", "--config"},
		"client --id 4 --session-file FILE":       {"cluster.toml-g1", "not of this cluster"},
		"client --id 4 --clients 16385 --group 2": {"--clients 16385"},
	} {
		t.Run(args, func(t *testing.T) {
			line := strings.Fields(strings.ReplaceAll(args, "FILE", path))
			if line[0] == "acceptor" || line[0] == "client" {
				line = append(line, "--config", path, "--state-dir", state)
			}
			refused(t, line, words...)
		})
	}
	_, page := examine(t, "--config", path, "--id", "1")
	for _, want := range []string{"node 1 of group 1", "node 1 of group 3"} {
		if grade, _ := page.line(want); grade == "" {
			t.Errorf("nothing about %s: %+v", want, page.Lines)
		}
	}
	_, page = examine(t, "--config", path, "--id", "1", "--group", "2")
	if grade, _ := page.line("node 1"); grade == "" {
		t.Errorf("nothing about node 1: %+v", page.Lines)
	}
}

// The sessions of each group outlive their client in a file of the group's own.
func TestGroupsKeepSessions(t *testing.T) {
	tier.System(t)
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportUDP, Groups: 2},
		"--outstanding", "2")
	id := b.Client
	path := filepath.Join(b.Dir, "sessions")
	b.nodes[id].Args = append(b.nodes[id].Args, "--session-file", path)
	files := b.File.Split()
	sessions := func(i int, before []client.SessionID) (ids []client.SessionID) {
		own := fmt.Sprintf("%s-g%d", path, i+1)
		eventually(t, own+" is written", func() bool {
			var err error
			ids, err = rig.ReadSessions(own, files[i])
			if err != nil {
				t.Fatal(err)
			}
			return len(ids) > 0 && (len(before) == 0 || ids[0] != before[0])
		}, b.describe)
		return ids
	}
	b.startAll()
	b.allGoOn("the start")
	first := [][]client.SessionID{sessions(0, nil), sessions(1, nil)}
	b.kill(id)
	b.start(id)
	b.allGoOn("the client's return")
	for i := range files {
		if again := sessions(i, first[i]); again[0].Client != first[i][0].Client ||
			again[0].Generation <= first[i][0].Generation {
			t.Errorf("group %d: sessions %v were resumed as %v", i+1, first[i], again)
		}
	}
	if first[0][0].Client == first[1][0].Client {
		t.Errorf("both groups have session %v", first[0][0])
	}
	b.signal(id, syscall.SIGINT)
	b.gone(id)
	if err := b.nodes[id].Err(); err != nil {
		t.Errorf("on a signal it ends with %v", err)
	}
}
