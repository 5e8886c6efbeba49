package main

import (
	"os/exec"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/bench/netlab"
	"wirepaxos/internal/tier"
)

// Without AF_XDP the demo runs over kernel UDP, without that over memory. A line says why.
func TestDemoFallsBack(t *testing.T) {
	tier.System(t)
	t.Parallel()
	t.Run("to UDP", func(t *testing.T) {
		p := asNobody(t, "demo", "--values", "100", "--warmup", "10ms")
		p.Start()
		fellBack(t, p,
			"No AF_XDP here (a lab needs CAP_NET_ADMIN: run as root): kernel UDP instead.\n",
			"over udp", "on 127.0.0.1", "Next: as root")
	})
	t.Run("to memory", func(t *testing.T) {
		p := asNobody(t, "demo", "--values", "100", "--warmup", "10ms")
		p.Cmd.SysProcAttr.Cloneflags = syscall.CLONE_NEWNET // where 127.0.0.1 is down
		p.Start()
		fellBack(t, p, "No AF_XDP here (", "No kernel UDP here (",
			": memory instead.\n", "over mem")
	})
}

// fellBack checks a demo that holds, and that its output begins with the first text and has the
// others.
func fellBack(t *testing.T, p *program, first string, others ...string) {
	t.Helper()
	status, out := p.status(), p.Stdout.String()
	if status != 0 || !strings.HasPrefix(out, first) {
		t.Errorf("status %d, want first %q:\n%s\n%s", status, first, out, p.Stderr.String())
	}
	for _, text := range append(others, "nothing lost, doubled or reordered") {
		if !strings.Contains(out, text) {
			t.Errorf("%q is missing in:\n%s", text, out)
		}
	}
	p.leavesNothing()
}

// Root is not told to become root. Where the lab can be built and a socket not, UDP runs in the
// lab.
func TestDemoFallsBackForRoot(t *testing.T) {
	tier.System(t)
	t.Parallel()
	netlab.Need(t)
	for _, c := range []struct {
		before  string // in the shell that starts it
		dropped []uintptr
		want    []string
	}{
		{"true", []uintptr{unix.CAP_NET_ADMIN},
			[]string{"CAP_NET_ADMIN: start this container with", "on 127.0.0.1"}},
		{"ulimit -l 64", []uintptr{unix.CAP_IPC_LOCK},
			[]string{"locked memory", "a lab of network namespaces"}},
	} {
		p := newProgram(t, "demo", "--values", "100", "--warmup", "10ms")
		run := exec.Command("/bin/sh", "-c", c.before+` && exec "$0" "$@"`)
		run.Args = append(run.Args, p.Cmd.Args...)
		run.Env, run.Stdout, run.Stderr = p.Cmd.Env, &p.Stdout, &p.Stderr
		withoutCapabilities(t, run, c.dropped...)
		out := p.Stdout.String()
		for _, text := range append(c.want, "No AF_XDP here (", "kernel UDP instead.\n",
			"nothing lost", "Next: `"+p.Cmd.Args[0]+" demo --verbose`") {
			if !strings.Contains(out, text) {
				t.Errorf("%q is missing in:\n%s\n%s", text, out, p.Stderr.String())
			}
		}
		if strings.Contains(out, "as root") {
			t.Errorf("root is told to become root:\n%s", out)
		}
	}
}
