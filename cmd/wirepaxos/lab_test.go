package main

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"wirepaxos/bench/netlab"
	"wirepaxos/bench/rig"
	"wirepaxos/internal/tier"
)

// labStatus returns what `lab status --json` says of a lab, or nil.
func labStatus(t *testing.T, name string) *netlab.Status {
	t.Helper()
	var labs []netlab.Status
	_, out, said := runProgram(t, "lab", "status", "--json")
	if err := json.Unmarshal([]byte(out), &labs); err != nil {
		t.Fatalf("%v:\n%s%s", err, out, said)
	}
	for i := range labs {
		if labs[i].Name == name {
			return &labs[i]
		}
	}
	return nil
}

// The lines that `lab up` prints start a cluster, and measure it.
func TestLabPrintsCommandsThatWork(t *testing.T) {
	tier.System(t)
	t.Parallel()
	netlab.Need(t)
	name := fmt.Sprint("guide", os.Getpid())
	t.Cleanup(func() { runProgram(t, "lab", "down", "--name", name) })
	status, out, said := runProgram(t, "lab", "up", "--name", name, "--encrypted")
	var nodes, clients [][]string
	for line := range strings.Lines(out) {
		switch words := strings.Fields(line); {
		case !strings.Contains(line, " --experiment"):
		case strings.Contains(line, "wirepaxos client "):
			clients = append(clients, words[1:])
		default:
			nodes = append(nodes, words[1:])
		}
	}
	floor := strings.Count(out, "floor replica")
	if status != 0 || len(nodes) != 5 || len(clients) != 1 || floor != 3 {
		t.Fatalf("status %d, want five nodes, a client and the floor:\n%s%s", status, out, said)
	}
	for _, args := range nodes {
		p := launch(t, append(args, "--idle", "block")...)
		defer p.status()
		defer p.signal(syscall.SIGTERM)
	}
	result := filepath.Join(t.TempDir(), "result.json")
	status, out, said = runProgram(t, append(clients[0], "--idle", "block", "--steps", "1",
		"--warmup", "0s", "--duration", "200ms", "--json", result)...)
	if _, err := os.Stat(result); status != 0 || err != nil {
		t.Errorf("the client has status %d, %v:\n%s%s", status, err, out, said)
	}
}

// A lab outlasts the command that built it. Commands run on its hosts, and `lab down` leaves
// nothing, not even the process that delays frames.
func TestLabByHand(t *testing.T) {
	tier.System(t)
	t.Parallel()
	netlab.Need(t)
	name := fmt.Sprint("hand", os.Getpid())
	lab := func(wantStatus int, want, command string, more ...string) {
		t.Helper()
		status, out, said := runProgram(t,
			append([]string{"lab", command, "--name", name}, more...)...)
		if status != wantStatus || !strings.Contains(out+said, want) {
			t.Fatalf("lab %s %v: status %d, want %d and %q:\n%s%s", command, more, status,
				wantStatus, want, out, said)
		}
	}
	t.Cleanup(func() { runProgram(t, "lab", "down", "--name", name) })
	lab(0, "cluster file: "+rig.FileIn(labDir(name)), "up", "--late", "0.01")
	lab(2, name, "up")
	var s *netlab.Status
	eventually(t, "a process delays frames", func() bool {
		s = labStatus(t, name)
		return s != nil && s.Server != 0
	}, func() string { return fmt.Sprintf("%+v", s) })
	if _, out, _ := runProgram(t, "lab", "status"); !strings.Contains(out, s.Hosts[0].Namespace) {
		t.Errorf("the status lacks the first host:\n%s", out)
	}

	lab(0, s.Hosts[0].Interface+":", "exec", "h1", "--", "cat", "/proc/net/dev")
	lab(0, "Usage:", "exec", "h1", "--", "wirepaxos", "--help")
	lab(1, "false on h1: exit status 1", "exec", "h1", "--", "false")
	lab(2, "h99", "exec", "h99", "--", "true")

	lab(0, "", "down")
	if _, err := os.Stat(labDir(name)); err == nil || labStatus(t, name) != nil {
		t.Error("the lab or its files are left")
	}
	eventually(t, "the process that delays frames ends", func() bool {
		line, _ := os.ReadFile(fmt.Sprintf("/proc/%d/cmdline", s.Server))
		return !strings.Contains(string(line), name)
	}, func() string { return fmt.Sprint("process ", s.Server) })
	lab(0, "there is no lab "+name, "down")
}
