package main

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"wirepaxos/internal/stalltest"
	"wirepaxos/internal/systemtest"
	"wirepaxos/internal/tier"
	"wirepaxos/internal/topology"
)

func init() { tier.ManyReplicas() }

// asProgram in the environment makes this test binary the program: its processes, and theirs, are
// then the real thing.
const asProgram = "TEST_AS_WIREPAXOS"

// testBound is how long a test waits for any one thing before it fails. Machines under test are
// slow and shared.
const testBound = stalltest.Timeout

// planForTwoCores gives demos, labs and benchmarks the same layout on every larger machine.
// Otherwise the loops of all parallel tests would spin on the same few cores. The tests of
// bench/rig and bench/scenario plan for other machines.
func planForTwoCores() {
	usable := topology.Usable
	topology.Usable = func(set topology.CoreSet, err error) topology.Machine {
		all := usable(set, err)
		return all[:min(2, len(all))]
	}
}

func TestMain(m *testing.M) {
	planForTwoCores()
	if os.Getenv(asProgram) != "" {
		writeProfile := profileHeap()
		status := run(os.Args[1:])
		writeProfile()
		os.Exit(status)
	}
	os.Setenv(asProgram, "1")
	tier.HideNodes()
	os.Exit(m.Run())
}

// shortDir is a directory of the test's own with a name short enough for sockets in it. It must be
// empty at the test's end but for what the test itself put there under keep.
func shortDir(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "wpt")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

// program is a process of the program under test.
type program struct {
	*systemtest.Process
	t   *testing.T
	dir string // its TMPDIR: it must leave nothing there
}

// begin starts the program; it is killed at the test's end if it still runs.
func begin(t *testing.T, args ...string) *program {
	t.Helper()
	notShort(t)
	return launch(t, args...)
}

// notShort skips a test that runs programs side by side when only quick ones are wanted.
func notShort(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("not short")
	}
}

func launch(t *testing.T, args ...string) *program {
	t.Helper()
	p := newProgram(t, args...)
	p.Start()
	return p
}

func newProgram(t *testing.T, args ...string) *program {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	p := &program{systemtest.New(t, exec.Command(self, args...)), t, shortDir(t)}
	p.Cmd.Env = append(os.Environ(), "TMPDIR="+p.dir)
	return p
}

// status waits for the end and is the exit status.
func (p *program) status() int {
	p.t.Helper()
	return p.ExitCode()
}

// signal sends a signal to the process alone, which must still run.
func (p *program) signal(s syscall.Signal) {
	p.t.Helper()
	if err := p.Cmd.Process.Signal(s); err != nil {
		p.t.Fatal(err)
	}
}

// shows waits until the program has written text.
func (p *program) shows(text string) {
	p.t.Helper()
	eventually(p.t, fmt.Sprintf("%v shows %q", p.Cmd.Args[1:], text),
		func() bool { return strings.Contains(p.Output(), text) }, p.Output)
}

// leavesNothing checks what a program of this number might have left: files, namespaces, labs,
// processes.
func (p *program) leavesNothing() {
	p.t.Helper()
	pid := p.Cmd.Process.Pid
	eventually(p.t, fmt.Sprintf("%v leaves nothing behind", p.Cmd.Args[1:]),
		func() bool { return len(p.left(pid)) == 0 },
		func() string { return strings.Join(p.left(pid), "\n") })
}

func (p *program) left(pid int) (left []string) {
	for _, pattern := range []string{
		filepath.Join(p.dir, "*"), fmt.Sprintf("/run/netns/wp-demo%d-*", pid),
		fmt.Sprintf("/run/wirepaxos/lab/demo%d[.-]*", pid),
		fmt.Sprintf("/run/netns/wp-echo%d-*", pid),
		fmt.Sprintf("/run/wirepaxos/lab/echo%d[.-]*", pid),
		fmt.Sprintf("/run/netns/wp-bench%d[_-]*", pid),
		fmt.Sprintf("/run/wirepaxos/lab/bench%d[_.-]*", pid),
	} {
		found, _ := filepath.Glob(pattern) // the patterns are sound
		left = append(left, found...)
	}
	processes, _ := filepath.Glob("/proc/[0-9]*")
	for _, process := range processes {
		path := process + "/cmdline"
		if line, err := os.ReadFile(path); err == nil && bytes.Contains(line, []byte(p.dir)) {
			left = append(left, path+": "+string(bytes.ReplaceAll(line, []byte{0}, []byte{' '})))
		}
	}
	return left
}

// run runs the program to its end.
func runProgram(t *testing.T, args ...string) (status int, stdout, stderr string) {
	t.Helper()
	if args[0] == "demo" || args[0] == "bench" {
		notShort(t)
	}
	return launch(t, args...).results()
}

// results waits for the end, and returns the exit status and what the program has printed.
func (p *program) results() (status int, stdout, stderr string) {
	p.t.Helper()
	status = p.status()
	p.leavesNothing()
	return status, p.Stdout.String(), stall.ReplaceAllString(p.Stderr.String(), "")
}

// stall is what a client says after a second without an answer. On a busy machine that happens
// also to a sound cluster. It matches the warnings of a CPU quota and of a taken core too.
var stall = regexp.MustCompile(
	`(?m)^wirepaxos: (group \d+: )?` +
		`(nobody answers|no leader is|the (proposer refuses|learner does not|CPU limit is)|` +
		`core \d+ is taken).*\n`)

var eventually = stalltest.Poll{Pause: 40 * time.Millisecond}.Await
