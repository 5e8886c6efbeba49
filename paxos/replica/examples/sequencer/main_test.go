package main

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"wirepaxos/bench/netlab"
	"wirepaxos/internal/systemtest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
	"wirepaxos/paxos/seal"
)

// asProgram in the environment makes the test binary the sequencer.
const asProgram = "SEQUENCER_TEST_MAIN"

// deadline ends a test that hangs.
const deadline = 3 * time.Minute

func TestMain(m *testing.M) {
	if os.Getenv(asStamper) != "" {
		runStamper()
	}
	if os.Getenv(asFollowers) != "" {
		runFollowers(os.Args[1], os.Args[2], os.Args[3])
	}
	if os.Getenv(asProgram) != "" {
		if os.Getenv(withLoss) != "" {
			go func() {
				for range time.Tick(100 * time.Millisecond) {
					loseDatagrams()
				}
			}()
		}
		main()
		return
	}
	os.Exit(m.Run())
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// rig is three replicas, a process each.
type rig struct {
	t          testing.TB
	lab        *netlab.Lab // nil: all run on loopback
	dir, peers string
	replicas   [3]*systemtest.Process
}

func newRig(t testing.TB, lab *netlab.Lab, addresses ...string) *rig {
	dir, err := os.MkdirTemp("", "seq") // short enough for a socket's name
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	r := &rig{t: t, lab: lab, dir: dir, peers: strings.Join(addresses, ",")}
	must(t, os.WriteFile(r.path("key", 0), []byte(seal.Keys{seal.NewKey()}.String()), 0o600))
	return r
}

func onLoopback(t testing.TB) *rig {
	port, err := cluster.FreePorts(3)
	must(t, err)
	at := func(i uint16) string { return fmt.Sprint("127.0.0.1:", port+i) }
	return newRig(t, nil, at(0), at(1), at(2))
}

func (r *rig) path(name string, i int) string { return filepath.Join(r.dir, fmt.Sprint(name, i)) }

func (r *rig) sequencer(args ...string) *exec.Cmd {
	args = append(args, "-peers", r.peers, "-key", r.path("key", 0))
	return systemtest.Self(asProgram+"=1", args...)
}

// start starts a process on a host of the lab. It ends with the test at the latest.
func (r *rig) start(host string, cmd *exec.Cmd) *systemtest.Process {
	if r.lab == nil {
		return systemtest.Start(r.t, cmd)
	}
	p := systemtest.New(r.t, cmd)
	started, err := r.lab.Start(host, cmd)
	must(r.t, err)
	p.Follow(started.Wait)
	return p
}

func (r *rig) startReplica(i int, args ...string) {
	cmd := r.sequencer(append(args, "-id", fmt.Sprint(i+1), "-state-dir",
		r.path("state", i), "-control", r.path("control", i), "-bootstrap")...)
	r.replicas[i] = r.start(fmt.Sprint("h", i), cmd)
}

// leader waits until all replicas are ready, and one of them leads.
func (r *rig) leader() (leader int) {
	until(r.t, "the replicas are ready", func() bool {
		ready := 0
		leader = -1
		for i := range r.replicas {
			all, _ := control.AskAll[control.Status](r.path("control", i), "status")
			if len(all) == 1 && len(all[0].Unready) == 0 {
				ready++
				if all[0].Proposers[0].Leads {
					leader = i
				}
			}
		}
		return ready == len(r.replicas) && leader >= 0
	})
	return leader
}

// takeUnderKills runs the replicas, and a client process on each of the hosts. It kills the leader
// at even steps of their progress. Together the clients must get each number once, with no gap.
func (r *rig) takeUnderKills(hosts []string, each, kills int, args ...string) {
	for i := range r.replicas {
		r.startReplica(i)
	}
	leader := r.leader()
	in, out, err := os.Pipe()
	must(r.t, err)
	defer in.Close()
	must(r.t, in.SetDeadline(time.Now().Add(deadline)))
	_, err = unix.FcntlInt(out.Fd(), unix.F_SETPIPE_SZ, 4096) // so no client is far ahead of a kill
	must(r.t, err)
	var clients []*systemtest.Process
	for _, host := range hosts {
		cmd := r.sequencer(append(args, "-take", fmt.Sprint(each))...)
		cmd.Stdout = out
		clients = append(clients, r.start(host, cmd))
		// Clients on the replicas' cores must not starve them. One may have ended already.
		_ = unix.Setpriority(unix.PRIO_PGRP, cmd.Process.Pid, 15)
	}
	out.Close()
	var numbers, killedAt []int
	total, lines := len(hosts)*each, bufio.NewScanner(in)
	for lines.Scan() {
		n, err := strconv.Atoi(lines.Text())
		must(r.t, err)
		numbers = append(numbers, n)
		if len(killedAt) < kills && len(numbers) == (len(killedAt)+1)*total/(kills+2) {
			r.replicas[leader].Kill()
			killedAt = append(killedAt, n)
			time.Sleep(200 * time.Millisecond) // the others elect a leader
			r.startReplica(leader)
			leader = r.leader()
		}
	}
	must(r.t, lines.Err())
	for _, p := range clients {
		must(r.t, p.Wait())
	}
	slices.Sort(numbers)
	for i, n := range numbers {
		if n != i+1 || len(numbers) != total {
			r.t.Fatalf("number %d of %d is %d, and %d were taken", i+1, len(numbers), n, total)
		}
	}
	r.t.Logf("%d clients got 1 to %d, each once; leaders were killed after %v", len(hosts), total,
		killedAt)
}

func TestSequencer(t *testing.T) {
	tier.System(t)
	r := onLoopback(t)
	r.takeUnderKills(make([]string, 12), 200, 1)
	if out, err := r.sequencer("-last").Output(); err != nil || string(out) != "2400\n" {
		t.Errorf("the last number is %q, %v", out, err)
	}
}

// inLab returns replicas on a network that drops, doubles and delays frames. Its other hosts are
// h3 to h6.
func inLab(t *testing.T, address func(netlab.Host) string) *rig {
	netlab.Need(t)
	spec := netlab.Spec{Name: fmt.Sprint("seq", os.Getpid()), Faults: netlab.Faults{DropPPM: 30_000,
		DuplicatePPM: 10_000, DelayPPM: 10_000, Delay: 20 * time.Millisecond}}
	for i := range 7 {
		spec.Hosts = append(spec.Hosts, netlab.HostSpec{Name: fmt.Sprint("h", i)})
	}
	lab, err := netlab.Up(t.Context(), spec)
	must(t, err)
	t.Cleanup(func() { must(t, lab.Down()) })
	h := lab.Hosts()
	return newRig(t, lab, address(h[0]), address(h[1]), address(h[2]))
}

func TestLongManyClients(t *testing.T) {
	tier.Long(t)
	r := inLab(t, func(h netlab.Host) string { return h.IP.String() })
	r.takeUnderKills(slices.Repeat([]string{"h3", "h4", "h5", "h6"}, 50), 100, 5)
}

func TestLongAFXDP(t *testing.T) {
	tier.Long(t)
	for name, address := range map[string]func(netlab.Host) string{
		"ethernet": func(h netlab.Host) string { return h.MAC.String() },
		"udp4":     func(h netlab.Host) string { return h.IP.String() },
	} {
		t.Run(name, func(t *testing.T) {
			inLab(t, address).takeUnderKills([]string{"h3", "h4", "h5", "h6"}, 400, 1,
				"-interface", netlab.Interface)
		})
	}
}
