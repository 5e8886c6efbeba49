package main

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/dataplane"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/control"
)

// A role whose loop spins under SCHED_FIFO answers, ends when it is told to, and says what it
// holds. One role, on the last core, while no other test of that kind runs on this machine; the
// kernel ends it once the loop has been real-time for 5 s (RLIMIT_RTTIME), whatever becomes of
// this test.
func TestRoleUnderFIFO(t *testing.T) {
	tier.System(t)
	limit, err := exec.LookPath("prlimit")
	if err != nil {
		t.Skipf("needs prlimit, so that the kernel ends what goes wrong: %v", err)
	}
	cores, err := dataplane.Cores()
	if err != nil || len(cores.Allowed) < 2 {
		t.Skipf("needs two cores, has %v (%v)", cores.Allowed, err)
	}
	var alone net.Listener // an abstract socket: it goes with this process
	eventually(t, "no other such test runs on this machine", func() bool {
		alone, err = net.Listen("unix", "@wirepaxos-real-time-test")
		return err == nil
	}, func() string { return err.Error() })
	defer alone.Close()
	const tries = 3 // a machine that is busy may take 5 s for one
	for range tries {
		if endsUnderFIFO(t, limit, cores.Allowed[len(cores.Allowed)-1]) {
			return
		}
	}
	t.Errorf("%d times the role did not answer and end before the kernel killed it", tries)
}

// endsUnderFIFO runs and checks the role. It reports false if the kernel killed it.
func endsUnderFIFO(t *testing.T, limit string, core int) bool {
	dir, config := shortDir(t), loopbackFile(t)
	socket := filepath.Join(dir, "c")
	args := []string{"acceptor", "--config", config, "--id", "1", "--state-dir", dir, "--control",
		socket, "--idle", "spin", "--core", fmt.Sprint(core), "--fifo"}
	p := newProgram(t, args...)
	p.Cmd.Args = append([]string{limit, "--rttime=5000000:5000000", p.Cmd.Path}, args...)
	p.Cmd.Path = limit
	p.Start()
	var s control.Status
	eventually(t, "the acceptor answers, or ends", func() bool {
		return p.Ended() || control.Ask(socket, "status", &s) == nil
	}, p.Stderr.String)
	p.Signal(syscall.SIGTERM)
	status := p.status()
	if ended := p.Cmd.ProcessState.Sys().(syscall.WaitStatus); ended.Signaled() &&
		ended.Signal() == syscall.SIGKILL {
		return false
	}
	if text := p.Stderr.String(); strings.Contains(text, "SCHED_FIFO") && status == 2 {
		t.Skipf("SCHED_FIFO cannot be tried: %s", text)
	}
	if status != 0 || !s.Loop.FIFO || s.Loop.FIFOGivenBack != 0 || s.Loop.Cycles == 0 {
		t.Errorf("status %d, loop %+v\n%s", status, s.Loop, p.Stderr.String())
	}
	if left, err := unix.SchedGetAttr(os.Getpid(), 0); err != nil ||
		left.Policy != unix.SCHED_NORMAL {
		t.Errorf("this process: %+v, %v", left, err)
	}
	return true
}
