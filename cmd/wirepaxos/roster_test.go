package main

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"wirepaxos/bench/netlab"
	"wirepaxos/internal/releasetest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
)

// fleet has the machines of a cluster with --peers. They count from 1, and so do their nodes.
type fleet struct {
	t         *testing.T
	lab       *netlab.Lab // nil: UDP on the loopback address
	dir       string
	addresses [8]string
	running   [8]*program
	installed string // the program that machines start; "": this one
}

// clientMachine is the machine of a fleet's client.
const clientMachine = 7

func newFleet(t *testing.T, transport cluster.Transport) *fleet {
	notShort(t)
	f := &fleet{t: t, dir: shortDir(t)}
	if transport == cluster.TransportUDP {
		port, err := cluster.FreePorts(clientMachine)
		f.must(err)
		for id := 1; id <= clientMachine; id++ {
			f.addresses[id] = fmt.Sprint("127.0.0.1:", int(port)+id-1)
		}
		return f
	}
	netlab.Need(t)
	spec := netlab.Spec{Name: fmt.Sprint("roster", os.Getpid())}
	for id := 1; id <= clientMachine; id++ {
		spec.Hosts = append(spec.Hosts, netlab.HostSpec{Name: fmt.Sprint("m", id)})
	}
	lab, err := netlab.Up(t.Context(), spec)
	f.must(err)
	t.Cleanup(func() { f.must(lab.Down()) })
	f.lab = lab
	for i, h := range lab.Hosts() {
		f.addresses[i+1] = h.MAC.String()
	}
	return f
}

func (f *fleet) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *fleet) socket(id int) string { return filepath.Join(f.dir, fmt.Sprint(id, ".sock")) }

// peers returns the flags of a node whose list has the machines up to last.
func (f *fleet) peers(id, last int) string {
	return fmt.Sprint(" --peers ", strings.Join(f.addresses[1:last+1], ","), " --id ", id)
}

// start starts a command on a machine, after the end of the one that ran there.
func (f *fleet) start(id int, line string) {
	f.stop(id)
	p := newProgram(f.t, append(strings.Fields(line), "--control", f.socket(id), "--state-dir",
		filepath.Join(f.dir, fmt.Sprint(id)), "--idle", "block", "--heartbeat", "20ms",
		"--leader-timeout", "500ms", "--set", "window=1024")...)
	if f.installed != "" {
		p.Cmd.Path = f.installed
	}
	f.running[id] = p
	if f.lab == nil {
		p.Start()
	} else {
		p.Cmd.Args = append(p.Cmd.Args, "--insecure")
		p.startIn(f.lab, fmt.Sprint("m", id))
	}
}

func (f *fleet) stop(id int) {
	if p := f.running[id]; p != nil {
		p.signal(syscall.SIGTERM)
		p.status()
		f.running[id] = nil
	}
}

// found starts the first three machines.
func (f *fleet) found() {
	for id := 1; id <= 3; id++ {
		f.start(id, "replica"+f.peers(id, 3))
	}
	f.bootstrap()
}

// bootstrap begins the cluster of the first three machines.
func (f *fleet) bootstrap() {
	f.await("node 1 waits", func() bool { return f.running[1].Said() != "" })
	f.admin(1, "bootstrap SOCKET")
	f.awaitVoters(1, 2, 3)
}

// await waits until something holds. No program may end meanwhile.
func (f *fleet) await(what string, holds func() bool) {
	f.t.Helper()
	eventually(f.t, what, func() bool {
		for id, p := range f.running {
			if p != nil && p.Ended() {
				f.t.Fatalf("%s: machine %d has ended:\n%s", what, id, f.logs())
			}
		}
		return holds()
	}, f.logs)
}

func (f *fleet) logs() (text string) {
	for id, p := range f.running {
		if p != nil {
			text += fmt.Sprintf("--- machine %d\n%s", id, p.Stderr.String())
		}
	}
	return text
}

// status returns the status of a machine's process, which is empty if that does not answer.
func (f *fleet) status(id int) (s control.Status) {
	_ = control.Ask(f.socket(id), "status", &s)
	return s
}

// awaitVoters waits until these nodes are ready and vote, and no other has a vote. It returns the
// leader and a follower.
func (f *fleet) awaitVoters(ids ...int) (leader, follower int) {
	f.t.Helper()
	f.await(fmt.Sprint("the voters are ", ids), func() bool {
		var voters []int
		for _, id := range ids {
			s := f.status(id)
			switch {
			case len(s.Proposers) == 0 || len(s.Unready) > 0:
				return false
			case !s.Proposers[0].Leads:
				follower = id
			case s.Proposers[0].Members.AllVote():
				leader = id
				for _, a := range s.Proposers[0].Members.Acceptors {
					if a.Votes {
						voters = append(voters, int(a.ID))
					}
				}
			}
		}
		return slices.Equal(voters, ids)
	})
	return leader, follower
}

// admin runs an admin command in which SOCKET is that of a machine. It repeats one that fails, as
// it may on a busy machine, and returns the output.
func (f *fleet) admin(at int, line string, args ...any) (out string) {
	f.t.Helper()
	line = strings.Replace(fmt.Sprintf("admin "+line, args...), "SOCKET", f.socket(at), 1)
	f.await(line, func() bool {
		status, stdout, stderr := runProgram(f.t, strings.Fields(line)...)
		out = stdout + stderr
		f.t.Logf("%s: status %d\n%s", line, status, out)
		return status == 0
	})
	return out
}

// startAsPrinted starts a new machine with the flags that an admin command has printed.
func (f *fleet) startAsPrinted(id int, out string) {
	f.t.Helper()
	_, flags, _ := strings.Cut(out, "\n  ")
	flags, _, _ = strings.Cut(flags, "\n")
	f.start(id, "replica "+flags)
}

// retire checks that a removed node runs on, says so and is not ready. Then it stops the node.
func (f *fleet) retire(id int) {
	f.t.Helper()
	removed := fmt.Sprintf("node %d was removed from the cluster", id)
	f.await(removed, func() bool {
		return strings.Contains(f.running[id].Stderr.String(), removed) &&
			strings.Contains(fmt.Sprint(f.status(id).Unready), removed)
	})
	f.stop(id)
}

// moveAway takes the cluster from the machines 1, 2 and 3 to 4, 5 and 6. It asks followers, and
// calls check after each change.
func (f *fleet) moveAway(check func()) {
	voters := func(ids ...int) (follower int) {
		f.t.Helper()
		_, follower = f.awaitVoters(ids...)
		check()
		return follower
	}
	at := voters(1, 2, 3)
	f.startAsPrinted(4, f.admin(at, "members add SOCKET %s", f.addresses[4]))
	at = voters(1, 2, 3, 4)
	f.startAsPrinted(5, f.admin(at, "members replace SOCKET 1 %s", f.addresses[5]))
	at = voters(2, 3, 4, 5)
	f.retire(1)
	out := f.admin(at, "members replace SOCKET %s %s", f.addresses[2], f.addresses[6])
	if strings.Contains(out, "wirepaxos@") || !strings.Contains(out, "Stop it for good once") {
		f.t.Errorf("at a socket that is not the package's it printed %q", out)
	}
	f.startAsPrinted(6, out)
	voters(3, 4, 5, 6)
	f.retire(2)
	f.lead(3, 3, 4, 5, 6)
	f.admin(4, "members remove SOCKET 3")
	voters(4, 5, 6)
	f.retire(3)
	check()
}

// lead makes one of the voters the leader, by a command at a follower.
func (f *fleet) lead(to int, voters ...int) {
	f.t.Helper()
	f.await(fmt.Sprintf("node %d leads", to), func() bool {
		leader, follower := f.awaitVoters(voters...)
		if leader != to { // the result shows in the next round
			runProgram(f.t, "admin", "handover", f.socket(follower), fmt.Sprint(to))
		}
		return leader == to
	})
}

// A client that lists only the first three machines is served until none of them is left.
func TestLongMoveOverAFXDP(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f := newFleet(t, cluster.TransportAFXDP)
	f.found()
	f.start(clientMachine, "client --rate 200 --duration 1h --ready 1h --interface "+
		netlab.Interface+f.peers(1, 3))
	delivered := func() uint64 {
		if all := f.status(clientMachine).Clients; len(all) > 0 {
			return all[0].Counters.Delivered
		}
		return 0
	}
	f.moveAway(func() {
		var from uint64
		f.await("values go on", func() bool {
			from = cmp.Or(from, delivered())
			return from > 0 && delivered() > from+20
		})
	})
}

// Without a key a node takes frames only from addresses that it knows.
func TestMoveOverUDP(t *testing.T) {
	tier.System(t)
	t.Parallel()
	f := newFleet(t, cluster.TransportUDP)
	f.found()
	f.moveAway(func() {})
	leader, _ := f.awaitVoters(4, 5, 6)
	f.lead(4+(leader-3)%3, 4, 5, 6)

	// A repeated command asks for no second start. One that names two nodes gets a warning.
	out := f.admin(4, "members add SOCKET %s %s", f.addresses[1], f.addresses[5])
	if !strings.Contains(out, "node 5 is a voter already") || strings.Contains(out, "--peers") ||
		!strings.Contains(out, f.addresses[1]+" is no socket") {
		t.Errorf("it printed %q", out)
	}
}

// The steps from before the roster still work: longer lists, a start, and an addition by id.
func TestLongGrowByRestarts(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	f := newFleet(t, cluster.TransportUDP)
	f.found()
	for id := 1; id <= 4; id++ {
		f.start(id, "replica --no-bootstrap"+f.peers(id, 4))
		f.awaitVoters(1, 2, 3)
	}
	f.await("node 4 runs", func() bool { return len(f.status(4).Learners) > 0 })
	leader, _ := f.awaitVoters(1, 2, 3)
	f.admin(leader, "members add SOCKET 4")
	f.awaitVoters(1, 2, 3, 4)
}

// A cluster that was founded without a roster gets one by a rolling upgrade, and then grows by one
// command.
func TestLongGrowAfterUpgrade(t *testing.T) {
	tier.Long(t)
	f := newFleet(t, cluster.TransportUDP)
	f.installed = releasetest.Build(t, "wirepaxos")
	for id := 1; id <= 3; id++ { // level 0 has no roster
		f.start(id, "replica --hold-level"+f.peers(id, 3))
	}
	f.bootstrap()
	f.installed = ""
	for id := 1; id <= 3; id++ {
		f.start(id, "replica"+f.peers(id, 3))
		f.awaitVoters(1, 2, 3)
	}
	f.await("the level rises", func() bool {
		all := f.status(1).Learners
		return len(all) > 0 && all[0].Level.Library == paxos.LibraryLevel
	})
	_, follower := f.awaitVoters(1, 2, 3)
	f.startAsPrinted(4, f.admin(follower, "members add SOCKET %s", f.addresses[4]))
	f.awaitVoters(1, 2, 3, 4)
}
