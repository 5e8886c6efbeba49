package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/internal/ports"
	"wirepaxos/paxos/child"
	"wirepaxos/paxos/control"
)

// machine is the addresses and the disk of a replica, and its process.
type machine struct {
	id            int
	address, peer string // for clients, and for the other replicas
	dir, control  string

	// The command line stays as at the first start, also without a disk, until the machine retires.
	peers   string // "": it has no --peers
	founder bool   // it keeps --bootstrap, as if that was left in its unit

	process   *child.Process // nil: it is off
	pid       int
	paused    bool
	snapshots uint64 // installed by this process, and counted

	// exits has the last messages of the processes that have ended by themselves: see supervised.
	exits []string

	// lost is set when the disk is wiped or damaged, until the cluster reports that the replica has
	// state and vote again.
	lost bool
}

func newMachine(id, port int, parent string) *machine {
	dir := filepath.Join(parent, fmt.Sprint("replica", id))
	return &machine{id: id, dir: dir, control: dir + ".sock",
		address: fmt.Sprint("127.0.0.1:", port),
		peer:    fmt.Sprint("127.0.0.1:", port+ports.Above)}
}

// provide adds machines until there are n.
func (s *soak) provide(n int) {
	for id := len(s.machines) + 1; id <= n; id++ {
		s.machines = append(s.machines, newMachine(id, freePorts(s.t), s.disks))
	}
}

// String returns the node's id, or "0" for no machine.
func (m *machine) String() string {
	if m == nil {
		return "0"
	}
	return fmt.Sprint(m.id)
}

func (m *machine) runs() bool      { return m.process != nil && !m.paused }
func (m *machine) isLost() bool    { return m.lost }
func (m *machine) isFounder() bool { return m.founder }

// status returns a status with all roles. It pauses first, since polling is work for the loop.
func (m *machine) status() (s control.Status, err error) {
	time.Sleep(10 * time.Millisecond)
	err = control.Ask(m.control, "status", &s)
	return s, cmp.Or(err, unless(len(s.Learners) > 0, "node %v is starting or stalled", m))
}

func minority(voters []*machine) int { return (len(voters) - 1) / 2 }

func those(all []*machine, holds func(*machine) bool) []*machine {
	return slices.DeleteFunc(slices.Clone(all), func(m *machine) bool { return !holds(m) })
}

func without(all []*machine, some ...*machine) []*machine {
	return those(all, func(m *machine) bool { return !slices.Contains(some, m) })
}

func socketsOf(machines []*machine) (paths []string) {
	for _, m := range machines {
		paths = append(paths, m.control)
	}
	return paths
}

// setup is how a cluster differs from the one of most tests.
type setup struct{ noKey, defaultSettings bool }

// found founds a cluster.
func (s *soak) found(with setup) {
	if !with.defaultSettings {
		window := []int{4096, 65536}[s.rand.IntN(2)]
		// The timing suits replicas that share a few cores.
		s.flags = []string{"--set", fmt.Sprint("window=", window),
			"--set", "heartbeat=10ms", "--set", fmt.Sprint("leader_timeout=", leaderTimeout)}
	}
	if !with.noKey {
		key := writeFile(s.t, "key", "send cluster:"+strings.Repeat("5e", 32)+"\n")
		s.flags = append(s.flags, "--key", key)
	}
	for _, m := range s.voters {
		m.peers, m.founder = peersOf(s.voters), true
	}
	s.say("%v found a cluster with %v", s.voters, s.flags)
	s.heal()
}

// peersOf returns a list of peers.
func peersOf(machines []*machine) string {
	var peers []string
	for _, m := range machines {
		peers = append(peers, m.target())
	}
	return strings.Join(peers, ",")
}

// target returns the machine as ID=ADDRESS, or "0" for no machine.
func (m *machine) target() string {
	if m == nil {
		return "0"
	}
	return fmt.Sprint(m.id, "=", m.peer)
}

// logWriter makes each write an entry of a log.
type logWriter struct{ *log.Logger }

func (w logWriter) Write(line []byte) (int, error) { return len(line), w.Output(0, string(line)) }

// start starts or resumes the machines that do not run. It does not wait for them.
func (s *soak) start(machines ...*machine) {
	for _, m := range machines {
		if m.paused {
			s.log.Print("-- resume ", m)
			m.process.Resume()
			m.paused = false
		}
		if m.process != nil {
			continue
		}
		c := command(append([]string{"serve", "--id", m.String(), "--listen", m.address,
			"--control", m.control, "--state-dir", m.dir}, s.flags...)...)
		if m.peers != "" {
			c.Args = append(c.Args, "--peers", m.peers)
			if m.founder {
				c.Args = append(c.Args, "--bootstrap")
			}
		}
		if s.unprivileged {
			defer asNobody(s.t, c, m.dir).Close()
		}
		s.log.Print("-- start ", m, " ", c.Args[1:])
		c.Path = cmp.Or(*soakProgram, c.Path)
		p := new(child.Process)
		must(s.t, p.Begin("node "+m.String(), logWriter{s.log}, c, nil))
		m.process, m.pid, m.snapshots = p, c.Process.Pid, 0
	}
}

// revive starts machines. Founders that have lost their disks wait until an intact voter answers:
// if all founders are empty and hear no member, they found another cluster. The faults of
// TestLongSoak never empty all founders, so they may use start.
func (s *soak) revive(machines ...*machine) {
	empty := those(machines, func(m *machine) bool { return m.founder && m.lost })
	s.start(without(machines, empty...)...)
	if len(empty) > 0 {
		s.await("a voter with an intact disk answers", func() error {
			return unless(slices.ContainsFunc(s.voters, func(m *machine) bool {
				_, err := m.status()
				return !m.lost && err == nil
			}), "none does")
		})
		s.start(empty...)
	}
}

func (s *soak) pause(machines ...*machine) {
	for _, m := range those(machines, (*machine).runs) {
		s.log.Print("-- pause ", m)
		m.process.Pause()
		m.paused = true
	}
}

// kill ends machines as kill -9 does, all at once.
func (s *soak) kill(machines ...*machine) {
	s.expectAlive()
	machines = those(machines, func(m *machine) bool { return m.process != nil })
	for _, m := range machines {
		s.log.Print("-- kill ", m)
		m.process.Signal(syscall.SIGKILL)
	}
	for _, m := range machines {
		m.process.Kill()
		m.process, m.paused = nil, false
	}
}

// stop ends machines by SIGTERM, all at once. It starts those that do not run first.
func (s *soak) stop(machines ...*machine) {
	s.expectAlive()
	s.start(machines...)
	var processes []*child.Process
	for _, m := range machines {
		s.log.Print("-- stop ", m)
		processes, m.process = append(processes, m.process), nil
	}
	child.End(processes...)
}

// expectAlive fails the test if a process has ended by itself. A supervised one may end with an
// error, and is started again.
func (s *soak) expectAlive() {
	for _, m := range s.machines {
		p := m.process
		if p == nil || !p.Ended() {
			continue
		}
		m.process, m.paused = nil, false
		said, exit := p.Said(), new(exec.ExitError)
		last := strings.LastIndex(said, "paxoskv: ")
		if !s.supervised || !errors.As(p.Err(), &exit) || !exit.Exited() || last < 0 ||
			strings.Contains(said, ".go:") { // a panic
			s.t.Error(p.Failure())
			continue
		}
		m.exits = append(m.exits, said[last:])
		time.Sleep(restartDelay)
		s.start(m)
	}
}

// restartDelay keeps a process that fails at each start from taking a core.
const restartDelay = 50 * time.Millisecond

// mayLose reports whether the promise still holds if some more disks are lost. During a change it
// must hold for the old and the new voters.
func (s *soak) mayLose(more ...*machine) bool {
	lost := func(m *machine) bool { return m.lost || slices.Contains(more, m) }
	return len(those(s.voters, lost)) <= minority(s.voters) &&
		len(those(s.next, lost)) <= minority(s.next)
}

// lose kills machines whose disks are about to be wiped or damaged.
func (s *soak) lose(machines ...*machine) {
	if !s.mayLose(machines...) {
		s.t.Fatalf("a mistake in the test: nothing is promised after the loss of %v", machines)
	}
	s.kill(machines...)
	for _, m := range machines {
		m.lost = true
	}
}

func (s *soak) wipe(machines ...*machine) {
	s.lose(machines...)
	for _, m := range machines {
		s.log.Print("-- wipe ", m)
		must(s.t, os.RemoveAll(m.dir))
	}
}

// retire destroys a machine that has left the cluster. From then on it is a new machine.
func (s *soak) retire(m *machine) {
	s.wipe(m)
	m.lost, m.peers, m.founder = false, "", false
}

// fileLimit has room for a segment of a log, but not for a checkpoint of soakKeys values.
const fileLimit = 18 << 20

// blockCheckpoints keeps a running machine from saving its state until its process ends.
// It stands for a state so large that a snapshot takes that long.
func (s *soak) blockCheckpoints(m *machine) {
	s.log.Print("-- block the checkpoints of ", m)
	limit := unix.Rlimit{Cur: fileLimit, Max: fileLimit}
	must(s.t, unix.Prlimit(m.pid, unix.RLIMIT_FSIZE, &limit, nil))
}

// heal starts all voters, and waits until the cluster reports that any minority may fail.
func (s *soak) heal() {
	s.revive(s.voters...)
	s.await("all have state and vote", s.health)
	s.log.Print("-- all have state and vote")
	for _, m := range s.voters {
		m.lost = false
	}
}

// health asks what an operator would: whether each voter is ready, and then the leader.
func (s *soak) health() error {
	for _, m := range s.voters {
		status, err := m.status()
		if err != nil {
			return err
		}
		s.expectCluster(m, status)
		if len(status.Unready) > 0 {
			return fmt.Errorf("node %v is not ready: %q", m, status.Unready)
		}
		installed := status.Learners[0].Counters.Transfers
		s.snapshots, m.snapshots = s.snapshots+installed-m.snapshots, installed
	}
	a, err := control.AskMembers(socketsOf(s.voters), 0)
	if err != nil {
		return err
	}
	if err := s.hasMembers(a, s.voters); err != nil {
		return err
	}
	if a.MayFail != nil && *a.MayFail != minority(s.voters) { // older programs do not say
		return fmt.Errorf("node %d says that %d may fail", a.Node, *a.MayFail)
	}
	return unless(!a.Changing, "node %d changes the members", a.Node)
}

// expectCluster ends the test if a machine is in another cluster than the others are or were.
func (s *soak) expectCluster(m *machine, status control.Status) {
	s.cluster = cmp.Or(s.cluster, status.Cluster)
	if status.Cluster != s.cluster {
		s.t.Fatalf("there are two clusters: node %v is in %s, not in %s", m, status.Cluster,
			s.cluster)
	}
}

// hasMembers returns an error unless these machines vote, and there are no other members.
func (s *soak) hasMembers(a *control.MembersAnswer, want []*machine) error {
	return unless(len(a.Acceptors) == len(want) && !slices.ContainsFunc(a.Acceptors,
		func(one control.MemberStatus) bool {
			return !one.Votes || !slices.Contains(want, s.machines[one.ID-1])
		}), "node %d says %v; want %v", a.Node, a, want)
}

// saveStatus writes the status of each running machine beside the log.
func (s *soak) saveStatus() {
	for _, m := range those(s.machines, (*machine).runs) {
		var status json.RawMessage
		if control.Ask(m.control, "status", &status) == nil {
			_ = os.WriteFile(filepath.Join(s.logs, "status"+m.String()+".json"), status, 0o600)
		}
	}
}
