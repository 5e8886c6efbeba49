package main

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/bench/rig"
	"wirepaxos/cmd/internal/gctune"
	"wirepaxos/dataplane"
	"wirepaxos/internal/systemtest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/control"
)

func TestDoctorTakesCore(t *testing.T) {
	tier.System(t)
	for _, args := range [][]string{{}, {"--config", loopbackFile(t), "--id", "1"}} {
		_, out, _ := runProgram(t, append([]string{"doctor", "--core", "1000"}, args...)...)
		if !strings.Contains(out, "may not run there") {
			t.Errorf("%v:\n%s", args, out)
		}
	}
}

func TestDoctorBadFlags(t *testing.T) {
	tier.System(t)
	good, state := loopbackFile(t), shortDir(t)
	for _, c := range []struct {
		args  string
		words []string
	}{
		{"doctor extra", []string{`"extra"`}},
		{"doctor --id 1", []string{"--id 1", "--config"}},
		{"doctor --mode copy", []string{"--mode", "cluster file", "--config"}},
		{"doctor --queue 1", []string{"--queue", "--config or --peers"}},
		{"doctor --config GOOD --id 1 --queue 5000", []string{"queue", "5000"}},
		{"doctor --config GOOD --mode fast", []string{"mode", `"fast"`}},
		{"doctor --config GOOD --id x", []string{"--id x", "number"}},
		{"doctor --config GOOD --id 60", []string{"no node 60"}},
		{"doctor --config /nonexistent/c", []string{"/nonexistent/c"}},
		{"acceptor --config GOOD --id 1 --state-dir STATE --gc sometimes",
			[]string{"--gc sometimes", "bounded or off"}},
		{"acceptor --config GOOD --id 1 --state-dir STATE --fifo",
			[]string{"SCHED_FIFO", "core of its own"}},
		{"acceptor --config GOOD --id 1 --state-dir STATE --strict --idle spin",
			[]string{"--strict", "spins without a core", "--core", "doctor --config"}},
		{"client --config GOOD --id 6 --strict --idle spin",
			[]string{"--strict", "spins without a core"}},
	} {
		t.Run(c.args, func(t *testing.T) {
			refused(t, strings.Fields(strings.NewReplacer("GOOD", good, "STATE",
				state).Replace(c.args)), c.words...)
		})
	}
}

// doctorPage is the output of "doctor --json".
type doctorPage struct {
	Grade              string
	Red, Yellow, Green int
	Lines              []struct{ Grade, What, Text, Mend string }
}

// examine runs "doctor --json".
func examine(t *testing.T, args ...string) (status int, p doctorPage) {
	t.Helper()
	status, stdout, stderr := runProgram(t, append([]string{"doctor", "--json"}, args...)...)
	if err := json.Unmarshal([]byte(stdout), &p); err != nil {
		t.Fatalf("%v\n%s%s", err, stdout, stderr)
	}
	if len(p.Lines) == 0 || p.Red+p.Yellow+p.Green != len(p.Lines) ||
		(status == 1) != (p.Red > 0) || status > 1 {
		t.Errorf("status %d: %d lines, %d red, %d yellow, %d green", status, len(p.Lines), p.Red,
			p.Yellow, p.Green)
	}
	return status, p
}

// line returns grade and text of the worst line about something.
func (p *doctorPage) line(what string) (grade, text string) {
	for _, l := range p.Lines {
		if l.What == what && (grade == "" || l.Grade == "red") {
			grade, text = l.Grade, l.Text
		}
	}
	return grade, text
}

func TestDoctor(t *testing.T) {
	tier.System(t)
	_, bare := examine(t)
	if grade, _ := bare.line("kernel"); grade == "" {
		t.Errorf("nothing about the kernel: %+v", bare)
	}
	status, strict := examine(t, "--strict")
	if strict.Yellow != 0 || strict.Red != bare.Red+bare.Yellow ||
		(status == 0) != (strict.Red == 0) {
		t.Errorf("strict: status %d, %d red, %d yellow; without: %d red, %d yellow", status,
			strict.Red, strict.Yellow, bare.Red, bare.Yellow)
	}
	status, text, stderr := runProgram(t, "doctor", "--interface", "no-such-nic")
	if status != 1 || !strings.Contains(text, "no-such-nic") ||
		!strings.Contains(stderr, "wirepaxos: doctor: ") || strings.Contains(text, "\x1b") {
		t.Errorf("an interface that is not there: status %d\n%s%s", status, text, stderr)
	}
}

// Without --id the page is about the nodes whose address this machine has.
func TestDoctorFindsItsNodes(t *testing.T) {
	tier.System(t)
	good := loopbackFile(t)
	_, here := examine(t, "--config", good)
	_, one := examine(t, "--config", good, "--id", "5")
	for id := 1; id <= 6; id++ {
		what := fmt.Sprintf("node %d", id)
		if grade, _ := here.line(what); grade == "" {
			t.Errorf("%s is on this machine, and there is nothing about it", what)
		}
		if grade, _ := one.line(what); (grade != "") != (id == 5) {
			t.Errorf("--id 5: %s is %q", what, grade)
		}
	}
	text, err := os.ReadFile(good)
	if err != nil {
		t.Fatal(err)
	}
	far := file(t, "cluster.toml", strings.ReplaceAll(string(text), "127.0.0.1", "192.0.2.1"))
	refused(t, []string{"doctor", "--config", far},
		"no node has a MAC or an IP of this machine", "--id")
}

func TestDoctorMissesAnIdentity(t *testing.T) {
	tier.System(t)
	path := filepath.Join(t.TempDir(), "cluster.toml")
	f := cluster.New()
	f.Transport = cluster.TransportMem
	f.Nodes = []cluster.Node{cluster.NewNode(1, cluster.Replica)}
	good := t.TempDir()
	err := f.KeepIdentities(good)
	if err == nil {
		err = os.WriteFile(path, f.Encode(), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	for dir, want := range map[string]string{good: "", t.TempDir(): "red", good + "/none": "red"} {
		_, p := examine(t, "--config", path, "--id", "1", "--state-dir", dir)
		grade, text := p.line("node 1 identity")
		if grade != want {
			t.Errorf("with %s the identity is %q, want %q: %s", dir, grade, want, text)
		}
	}
}

// The page is about the interface that the nodes bind.
func TestDoctorInLab(t *testing.T) {
	tier.System(t)
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportAFXDP})
	ask := func(args ...string) (status int, p doctorPage) {
		t.Helper()
		out, err := b.Lab.Output(t.Context(), b.Hosts()[0].Name, programPath(t),
			append([]string{"doctor", "--json", "--config", rig.FileIn(b.Dir), "--state-dir",
				b.state()}, args...)...)
		if json.Unmarshal(out, &p) != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return p.Red, p
	}
	if red, p := ask(); red > 0 {
		t.Errorf("a sound lab: %+v", p.Lines)
	}
	nodes := b.Processes[0].Nodes
	if _, p := ask("--id", strconv.Itoa(int(nodes[0]))); p.Lines[len(p.Lines)-1].What !=
		"wp0 MAC" {
		t.Errorf("%+v", p.Lines)
	}
	if _, err := b.Lab.Output(t.Context(), b.Hosts()[0].Name, "ip", "link", "set", "dev", "wp0",
		"down"); err != nil {
		t.Skipf("needs ip: %v", err)
	}
	_, p := ask()
	if grade, _ := p.line("wp0 link"); grade != "red" {
		t.Errorf("the interface is down: %+v", p.Lines)
	}
}

// withoutCapabilities runs a command as root without some capabilities.
func withoutCapabilities(t *testing.T, cmd *exec.Cmd, dropped ...uintptr) {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("needs root, to give capabilities up")
	}
	ended := make(chan error, 1)
	go func() {
		runtime.LockOSThread() // never unlocked: the thread ends with the goroutine
		for _, c := range dropped {
			if err := unix.Prctl(unix.PR_CAPBSET_DROP, c, 0, 0, 0); err != nil {
				ended <- err
				return
			}
		}
		ended <- cmd.Run() // forked from this thread
	}()
	err := <-ended
	if _, exited := err.(*exec.ExitError); err != nil && !exited {
		t.Skipf("cannot give capabilities up: %v", err)
	}
}

// A process without privileges gets red lines: for each capability, and for what was tried.
func TestDoctorWithoutPrivileges(t *testing.T) {
	tier.System(t)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	var out systemtest.Output
	cmd := exec.Command("/bin/sh", "-c", `ulimit -l 64 && exec "$0" doctor --json`, self)
	cmd.Stdout = &out
	withoutCapabilities(t, cmd, unix.CAP_NET_RAW, unix.CAP_BPF, unix.CAP_SYS_ADMIN,
		unix.CAP_NET_ADMIN, unix.CAP_IPC_LOCK)
	var p doctorPage
	if err := json.Unmarshal([]byte(out.String()), &p); err != nil {
		t.Fatalf("%v: %q", err, out.String())
	}
	for _, what := range []string{"CAP_NET_RAW", "CAP_BPF", "CAP_NET_ADMIN", "AF_XDP socket",
		"XDP program", "locked memory"} {
		if grade, text := p.line(what); grade != "red" {
			t.Errorf("%s is %s: %s", what, grade, text)
		}
	}
	if grade, text := p.line("CAP_SYS_ADMIN"); grade != "yellow" {
		t.Errorf("CAP_SYS_ADMIN is %s: %s", grade, text)
	}
	if cmd.ProcessState.ExitCode() != 1 {
		t.Errorf("status %d", cmd.ProcessState.ExitCode())
	}
}

// A role with --strict starts only if the page is green. It holds what its flags say.
func TestRoleHoldsItsMachine(t *testing.T) {
	tier.System(t)
	b := newBed(t, rig.Config{Transport: cluster.TransportUDP})
	dir, good := shortDir(t), file(t, "cluster.toml", string(b.File.Encode()))
	socket := filepath.Join(dir, "c")
	args := []string{"acceptor", "--config", good, "--id", "1", "--state-dir", dir, "--control",
		socket, "--gc", "off"}
	// The bed's directory has the identity. A role starts without it, to be readmitted.
	status, _ := examine(t, "--config", good, "--id", "1", "--state-dir", b.state(), "--strict")
	if status == 0 {
		args = append(args, "--strict")
	} else {
		refused(t, append(args, "--strict"), "--strict", "doctor --config")
	}
	lock, held := mayHold(t)
	if lock {
		args = append(args, "--lock-memory")
	}
	if held {
		args = append(args, "--dma-latency")
	}
	p := begin(t, args...)
	p.shows("node 1")
	var s control.Status
	eventually(t, "the acceptor answers",
		func() bool { return control.Ask(socket, "status", &s) == nil }, p.Stderr.String)
	if s.GC.Percent != -1 || s.GC.LimitBytes < gctune.GarbageRoom ||
		s.GC.Cycles < s.Loop.GCCycles || s.Loop.FIFO {
		t.Errorf("%+v, loop %+v", s.GC, s.Loop)
	}
	pid := p.Cmd.Process.Pid
	if kib := statusKiB(t, pid, "VmLck"); (kib > 1024) != lock {
		t.Errorf("%d KiB locked, want some: %v", kib, lock)
	}
	if has := opened(pid, dataplane.DMALatencyPath); has != held {
		t.Errorf("%s is held: %v, want %v", dataplane.DMALatencyPath, has, held)
	}
	p.signal(syscall.SIGTERM)
	if status := p.status(); status != 0 {
		t.Errorf("status %d\n%s", status, p.Stderr.String())
	}
}

// mayHold reports which of --lock-memory and --dma-latency work on this machine.
func mayHold(t *testing.T) (lock, latency bool) {
	if release, err := dataplane.HoldDMALatency(2_000_000_000); err == nil { // allows all states
		latency = true
		release()
	} else {
		t.Logf("skipped --dma-latency: %v", err)
	}
	status, _ := os.ReadFile("/proc/self/status")
	_, caps, _ := strings.Cut(string(status), "CapEff:\t")
	mask, _ := strconv.ParseUint(strings.Fields(caps + " 0")[0], 16, 64)
	lock = mask&(1<<unix.CAP_IPC_LOCK) != 0
	if !lock {
		t.Log("skipped --lock-memory: needs CAP_IPC_LOCK")
	}
	return lock, latency
}

// statusKiB reads a size from /proc/pid/status.
func statusKiB(t *testing.T, pid int, key string) int {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, _ := strings.Cut(string(text), key+":")
	kib, _ := strconv.Atoi(strings.Fields(rest + " 0")[0])
	return kib
}

// opened reports whether a process has a file open.
func opened(pid int, path string) bool {
	links, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	for _, l := range links {
		if to, err := os.Readlink(l); err == nil && to == path {
			return true
		}
	}
	return false
}
