package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"

	"wirepaxos/bench"
	"wirepaxos/dataplane"
	"wirepaxos/internal/systemtest"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/control"
)

// A role has priority over others on its core, unless it is told otherwise, and status tells.
func TestRoleHasPriority(t *testing.T) {
	tier.System(t)
	t.Parallel()
	if os.Getuid() != 0 {
		t.Skip("needs root, for a nice value below 0")
	}
	dir, config := shortDir(t), loopbackFile(t)
	args := []string{"acceptor", "--config", config, "--id", "1", "--state-dir", dir}
	refused(t, append(args, "--nice", "20"), "nice 20", "-20 to 19")
	for _, c := range []struct {
		flags []string
		nice  int
	}{{nil, dataplane.UsualNice}, {[]string{"--nice", "3"}, 3}} {
		socket := filepath.Join(dir, "c")
		p := begin(t, append(append(args, "--control", socket), c.flags...)...)
		var s control.Status
		eventually(t, "the acceptor answers",
			func() bool { return control.Ask(socket, "status", &s) == nil }, p.Stderr.String)
		p.signal(syscall.SIGTERM)
		if status := p.status(); status != 0 || s.Loop.Nice != c.nice {
			t.Errorf("%v: status %d, nice %d, want %d\n%s", c.flags, status, s.Loop.Nice, c.nice,
				p.Stderr.String())
		}
	}
}

// Without the privilege everything runs on, and the report has the priority that there was.
// The test is not parallel: it compares with this process's priority, which others may change.
func TestPriorityIsRefused(t *testing.T) {
	tier.System(t)
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	result := filepath.Join(shortDir(t), "report.json")
	var out systemtest.Output
	cmd := exec.Command(self, "demo", "--transport", "mem", "--idle", "block", "--warmup", "10ms",
		"--duration", "100ms", "--nice", "-20", "--json", result)
	cmd.Stdout, cmd.Stderr = &out, &out
	withoutCapabilities(t, cmd, unix.CAP_SYS_NICE)
	var r bench.Report
	text, err := os.ReadFile(result)
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	if err != nil || r.Values == 0 || r.Nice != dataplane.Nice() ||
		!strings.Contains(out.String(), "nice -20 is refused") {
		t.Errorf("%v, %d values, nice %d\n%s", err, r.Values, r.Nice, out.String())
	}
}
