package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"wirepaxos/bench"
	"wirepaxos/dataplane"
	"wirepaxos/internal/tier"
	"wirepaxos/internal/wait"
)

// shortRounds precedes a line of bench hosts. The machines already shorten its steps.
const shortRounds = twoSteps + "export WIREPAXOS_ROUNDS=2 WIREPAXOS_LEADER_TIMEOUT=2s\n"

// sweep returns the result in a directory of the desk.
func (h *sshHosts) sweep(dir string) *bench.Scenario {
	h.t.Helper()
	s, err := bench.ReadSuite(h.path(h.desk, "home/"+dir+"/suite.json"))
	must(h.t, err)
	return &s.Scenarios[0]
}

func exitStatus(err error) int {
	if exit, ok := errors.AsType[*exec.ExitError](err); ok {
		return exit.ExitCode()
	}
	return 0
}

// The README's line measures two hosts, neither of which may run a program in its /tmp.
func TestHostsWithOneCommand(t *testing.T) {
	line := manualLines(t, "../../README.md", "## Measure your NIC", readmeNICLines)[0]
	if own := manualLines(t, latencyPage, "## With one command", 1)[0]; own != line {
		t.Errorf("the README has %q, and the page %q", line, own)
	}
	h := newSSHHosts(t, "ssh", 2, "mount -n -o remount,bind,noexec /tmp")
	out := h.sh(h.desk, shortRounds+line)
	h.isClean()
	h.printed(out, `(?s)gro_flush_timeout: 50000 -> 0.*Round 1 of 2: AF_XDP with interrupts`+
		`.*Round 1 of 2: UDP.*Round 1 of 2: floor.*Round 2 of 2: AF_XDP with interrupts`,
		"a, b share one machine", "b: replica 2 . replica 3 . client 4",
		`has the lowest latency, \d+ % below`, "give the node --transport")
	sc := h.sweep("measured")
	setups := 6
	for name, count := range map[string]int{"AF_XDP": 2, "UDP": 1} { // the floor polls with AF_XDP
		leftOut := name + " with busy polling is left out: "
		if strings.Contains(out, leftOut) { // the kernel decides that for a veth
			setups -= count
			h.printed(out, leftOut+".*: the node ")
		}
	}
	if len(sc.Points) != 2*setups {
		t.Errorf("%d points, want two steps of %d set-ups", len(sc.Points), setups)
	}
	for _, p := range sc.Points {
		overUDP := p.Config.Transport == "udp"
		if len(p.Runs) != 2 || len(p.Nodes) != 2 || overUDP != strings.HasPrefix(p.Series, "UDP") {
			t.Errorf("%s has %d runs on %d nodes: %+v", p.Name, len(p.Runs), len(p.Nodes), p.Config)
		}
		polls := strings.HasSuffix(p.Series, "with busy polling")
		for _, n := range p.Nodes {
			s := n.Setup
			if s != nil && (polls != (s.BusyPoll == "prefer") || polls != (s.DeferralNs > 0)) {
				t.Errorf("%s: %s had %+v", p.Name, n.Name, s)
			}
		}
	}
	h.printed(h.sh(h.desk, "cat measured/report/plots/sweep-curve.svg"),
		">AF_XDP with interrupts: from", ">UDP: from", ">floor: from",
		"bit/s, MTU 1500, AF_XDP in copy mode")
	h.printed(h.sh(h.desk, "cat measured/report/index.html"), "170,000",
		"<td>replica 2 &#43; replica 3",
		"<li>all hosts: wp0 mode: ", "<li>all hosts: wp0: the driver has no setting coalesce")
	h.printed(h.sh(h.desk, "cd measured/runs/UDP-round-2; cat a.log cluster.toml b-nic.txt"),
		"proposer 1: leads by ballot", `transport += "udp"`, "wp0 txqueuelen")
	if a := sc.Hosts[0]; a.Driver != "veth" || a.CommandLine == "" || a.Tuning == nil {
		t.Errorf("the result says of the first host: %+v", a)
	}
	help := h.sh(h.desk, "wirepaxos help bench hosts")
	advice, _, _ := strings.Cut(out, "install wirepaxos on the hosts")
	for _, flag := range regexp.MustCompile(`--[a-z-]+`).FindAllString(advice, -1) {
		if flag != "--busy-poll" { // a refusal of package nic names its setting so
			h.printed(help, flag+" ")
		}
	}
	for _, file := range listedFiles(t) {
		h.sh(h.desk, "test -s measured/"+file)
	}
}

// The desk builds the program, and host d measures with the key in the desk's agent.
func TestLongHostsFromAnotherSystem(t *testing.T) {
	tier.Long(t)
	if runtime.GOARCH != "amd64" {
		t.Skip("needs a kernel that runs the page's program for amd64")
	}
	needPrograms(t, "scp", "ssh-agent")
	lines := manualLines(t, latencyPage, "### From a Mac, or over a slow uplink", 4)
	const settings = `echo Subsystem sftp internal-sftp >> /etc/ssh/sshd_config
echo SetEnv WIREPAXOS_STEPS=1,4 WIREPAXOS_ROUNDS=1 WIREPAXOS_SETUPS=afxdp WIREPAXOS_WARMUP=50ms \
	WIREPAXOS_DURATION=200ms WIREPAXOS_READY=1h WIREPAXOS_LEADER_TIMEOUT=2s >> /etc/ssh/sshd_config
rm /etc/ssh/user`
	h := newSSHHosts(t, "sshmac", 4, settings)
	h.routeAtDesk()
	run(t, "sh", "-c", `cd ../.. && export GOFLAGS="$(go env GOFLAGS) -o=$0/" && `+lines[0],
		h.path(h.desk, "home"))
	h.sh(h.desk, "sed -i /RemoteCommand/d /etc/ssh/ssh_config")
	h.sh(h.desk, writeFile("steps", "ssh-add /etc/ssh/user\n"+strings.Join(lines[1:], "\n")+"\n")+
		"ssh-agent sh -e steps")
	if points := h.sweep("measured").Points; len(points) != 2 {
		t.Errorf("the desk has %d points, want two steps", len(points))
	}
}

// routeAtDesk lets the hosts reach each other over their links for ssh.
func (h *sshHosts) routeAtDesk() {
	h.sh(h.desk, "echo 1 > /proc/sys/net/ipv4/ip_forward")
	for id := 1; id <= h.count; id++ {
		h.ip(id, fmt.Sprintf("route add 10.78.0.0/16 via 10.78.%d.2", id))
	}
}

func TestHostsAreCheckedFirst(t *testing.T) {
	h := newSSHHosts(t, "sshno", 4, "")
	refused := func(args string, patterns ...string) {
		t.Helper()
		out, err := h.try(h.desk, "wirepaxos bench hosts "+args)
		if exitStatus(err) != 2 {
			t.Errorf("%s: %v, want exit status 2", args, err)
		}
		h.printed(out, patterns...)
		h.isClean()
	}
	h.ip(4, "route add default dev wp0")
	refused("unknown,guest@a,a,b,c,d -i wp0,wp0,wp0,ssh0,eth7,wp0", "nothing was changed",
		"unknown: Host key verification failed",
		"guest@a: sudo: a password is required; user guest is not root, and sudo -n",
		"b: ssh0 carries this ssh connection", "c: there is no interface eth7: name one of wp0",
		"d: wp0 carries the default route")
	refused("a,root@a,c,d -i wp0 --force", "a: another .* or the list names this host twice")
	h.printed(h.sh(h.desk, "wirepaxos bench hosts a,admin@b:22,c,d -i wp0 --force --dry-run"),
		"all hosts: wp0: napi_defer_hard_irqs: 1 -> 0", "all hosts: wp0 mode: ",
		"dry run: nothing was changed")
	h.isClean()
	if _, err := os.Stat(h.path(h.desk, "home/measured")); err == nil {
		t.Error("there is a directory of results")
	}
}

// The desk routes between the links for ssh, so they carry only IP, as in a cloud.
func TestHostsOnOtherNetworks(t *testing.T) {
	h := newSSHHosts(t, "sshnet", 4, "")
	const line = shortRounds + "wirepaxos bench hosts a,b,c,d --rounds 1 --setups afxdp,udp "
	h.routeAtDesk()
	// Host b drops the datagrams, as a firewall would.
	h.ip(2, "rule add pref 2 lookup local")
	h.ip(2, "rule add pref 1 iif ssh0 ipproto udp dport 7471 blackhole")
	h.ip(2, "rule del pref 0")
	h.printed(h.sh(h.desk, line+"-i ssh0 --force"), "AF_XDP uses --link udp4",
		"UDP is left out. On b: its firewall drops the datagrams .*: admit UDP port 7471 on ssh0")
	for _, p := range h.sweep("measured").Points {
		if p.Config.Link != "udp4" || p.Config.Transport != "afxdp" {
			t.Errorf("%s was %+v", p.Name, p.Config)
		}
	}
	h.ip(1, fmt.Sprintf("route add %v via 10.78.1.2", h.lab.Hosts()[2].IP))
	h.printed(h.sh(h.desk, line+"-i wp0 --dry-run"),
		"UDP is left out. On a: the route to c leaves by ssh0, not by wp0")
	h.isClean()
}

const deskLog = "wirepaxos@5.log"

// midSweep starts a measurement of four hosts that does not end, and returns after two steps.
func midSweep(t *testing.T, name string) *sshHosts {
	h := newSSHHosts(t, name, 4, "")
	steps := "1"
	for n := 2; n <= 4000; n++ {
		steps += fmt.Sprint(",", n)
	}
	h.start(h.desk, shortRounds, "wirepaxos bench hosts a,b,c,d -i wp0 --setups afxdp,udp "+
		"--storage wal --steps "+steps)
	h.says(deskLog, " 2 clients ")
	if now := h.traces(); !strings.Contains(now, "XDP: true\n0\n0\n") {
		t.Fatalf("the hosts show no measurement:\n%s", now)
	}
	_, missing := os.Stat(dataplane.DMALatencyPath)
	if missing == nil && !h.holds(1, dataplane.DMALatencyPath) {
		t.Error("the cores may sleep deeply")
	}
	return h
}

// holds reports whether a process of a host has a file open.
func (h *sshHosts) holds(id int, file string) bool {
	for pid := range h.processes(id) {
		links, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid)) // the pattern is sound
		for _, link := range links {
			if target, _ := os.Readlink(link); target == file {
				return true
			}
		}
	}
	return false
}

// failed waits for the end of the command, which must have kept its finished steps.
func (h *sshHosts) failed(patterns ...string) {
	h.t.Helper()
	p := h.running[deskLog]
	delete(h.running, deskLog)
	await(h.t, "the command ends", func() bool { return wait.Poll(p.Done()) })
	if err := p.Wait(); exitStatus(err) != 1 {
		h.t.Errorf("%v, want exit status 1", err)
	}
	h.printed(h.log(deskLog), append(patterns, "sweep-curve.svg")...)
	if points := h.sweep("measured").Points; len(points) < 2 {
		h.t.Errorf("%d steps were kept", len(points))
	}
}

// kill kills the process of a host whose command line matches. The test's sshd has started it.
func (h *sshHosts) kill(id int, pattern string) {
	h.t.Helper()
	for pid, line := range h.processes(id) {
		if regexp.MustCompile(pattern).MatchString(line) {
			must(h.t, syscall.Kill(pid, syscall.SIGKILL))
			return
		}
	}
	h.t.Fatalf("host %d has no process %q: %v", id, pattern, h.processes(id))
}

func TestHostsAfterCtrlC(t *testing.T) {
	h := midSweep(t, "sshint")
	must(t, syscall.Kill(-h.running[deskLog].PID, syscall.SIGINT)) // the group, as a terminal does
	h.failed("All hosts are as they were", "wirepaxos: interrupted")
	h.isClean()
}

func TestLongHostsAfterKill(t *testing.T) {
	tier.Long(t)
	h := midSweep(t, "sshkill")
	_ = h.end("wirepaxos@5", syscall.SIGKILL)
	h.awaitClean()
}

// On one host the process that would clean up is killed.
func TestLongHostsAfterAFailedHost(t *testing.T) {
	tier.Long(t)
	h := midSweep(t, "sshfail")
	h.kill(2, `^\S+/wirepaxos bench hosts-agent`)
	h.failed("All hosts are as they were", "wirepaxos: b: wirepaxos was ended there")
	h.isClean()
}

// No end of the connection is told that it is lost.
func TestLongHostsAfterALostConnection(t *testing.T) {
	tier.Long(t)
	h := midSweep(t, "sshlost")
	h.ip(h.desk, "link set ssh2 down")
	h.failed("wirepaxos: b: the connection has", "b: it did not confirm its clean-up")
	h.awaitClean()
}

func TestLongHostsGoOnAfterAFailedSetup(t *testing.T) {
	tier.Long(t)
	h := midSweep(t, "sshrole")
	h.kill(3, `^\S+/wirepaxos replica`)
	h.says(deskLog, "Round 1 of 2: UDP\n")
	h.running[deskLog].Signal(syscall.SIGINT)
	h.failed("AF_XDP with interrupts failed: c: replica 3 has ended by signal: killed",
		`AF_XDP with interrupts \(incomplete\)`)
	h.isClean()
}

// A majority serves without a replica that is cut off, but its figures are not the cluster's.
func TestLongHostsWithASilentReplica(t *testing.T) {
	tier.Long(t)
	h := newSSHHosts(t, "sshcut", 4, "")
	for _, other := range []string{"m1", "m3", "m4"} {
		must(t, errors.Join(h.lab.Cut("m2", other), h.lab.Cut(other, "m2")))
	}
	const line = "wirepaxos bench hosts a,b,c,d -i wp0 --setups afxdp --out cut"
	out, err := h.try(h.desk, shortRounds+line+" --ready 1s")
	if exitStatus(err) != 2 {
		t.Errorf("%v, want exit status 2", err)
	}
	h.printed(out, "a, c, d: nothing arrives on wp0 from b", "UDP port 7471")
	h.isClean()
	h.start(h.desk, shortRounds, line+" --ready 1h")
	h.says(deskLog, "Trying for up to")
	must(t, h.lab.Heal("", ""))
	must(t, h.running[deskLog].Wait())
	if link := h.sweep("cut").Points[0].Config.Link; link != "ethernet" {
		t.Errorf("after the link has returned, AF_XDP uses %s", link)
	}
	out, _ = h.try(h.desk, line)
	h.printed(out, "--out cut has a result already")
}

// The page's other lines run as a user who needs sudo.
func TestLongHostsWithSeparateRoles(t *testing.T) {
	tier.Long(t)
	lines := manualLines(t, latencyPage, "### Options", 3)
	h := newSSHHosts(t, "sshsix", 6, "")
	const asAdmin = shortRounds + "export WIREPAXOS_SSH='ssh -l admin' WIREPAXOS_ROUNDS=1\n"
	h.printed(h.sh(h.desk, asAdmin+lines[0]), "dry run")
	h.printed(h.sh(h.desk, asAdmin+lines[1]), "c: acceptor 3", "d: proposer 4", "e: learner 5",
		"f: client 6", "It takes three hops")
	h.isClean()
	h.printed(h.log("sshd@6.log"), "Accepted publickey for admin")
	setups := h.sweep("durable").Setups()
	if len(setups) != 3 {
		t.Fatalf("the set-ups are %+v", setups)
	}
	for i, s := range setups {
		c, isFloor := s.First.Config, i == 2
		if c.ValueSize != 1024 || !strings.HasPrefix(c.Storage, "wal") || c.Encrypted == isFloor {
			t.Errorf("%s was %+v", s.Name, c)
		}
	}
	h.sh(h.desk, "cp -r durable before; cp -r durable after")
	h.printed(h.sh(h.desk, lines[2]), "UDP, 4 clients", "18 figures")
}
