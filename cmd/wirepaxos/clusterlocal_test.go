package main

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"wirepaxos/internal/tier"
	"wirepaxos/paxos/clustertest"
)

// TestClusterLocal runs the commands that "cluster new --local" prints from another directory. It
// only claims ports, and shortens the client's run.
func TestClusterLocal(t *testing.T) {
	tier.System(t)
	t.Parallel()
	dir := shortDir(t)
	file, err := os.Create(filepath.Join(dir, "my cluster.toml"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	p := newProgram(t, "cluster", "new", "--local", "3", "--storage", "memory")
	p.Cmd.Stdout = file
	p.Start()
	if p.status() != 0 {
		t.Fatal(p.Stderr.String())
	}
	clustertest.ClaimPorts(t, file.Name())
	var commands []string
	for line := range strings.Lines(p.Stderr.String()) {
		if command, ok := strings.CutPrefix(line, "  "); ok {
			commands = append(commands, command)
		}
	}
	if len(commands) != 5 || !strings.Contains(p.Stderr.String(), "If 2 of 3") {
		t.Fatalf("want 3 replicas, a client, and who leads:\n%s", p.Stderr.String())
	}
	shell := func(command string) *program {
		p := newProgram(t)
		p.Cmd.Path, p.Cmd.Args, p.Cmd.Dir = "/bin/sh", []string{"sh", "-c", "exec " + command}, "/"
		p.Start()
		return p
	}
	first := shell(commands[0])
	shell(commands[1])
	shell(commands[2])
	client := shell(strings.TrimSpace(commands[3]) + " --warmup 50ms --duration 300ms --verbose")
	if status := client.status(); status != 0 ||
		!strings.Contains(client.Stdout.String(), "3 acceptors, 3 proposers, 3 learners") {
		t.Errorf("client: status %d\n%s%s", status, client.Stdout.String(), client.Stderr.String())
	}
	leads := shell(commands[4])
	if leads.status() != 0 || !strings.Contains(leads.Stdout.String(), "the cluster serves") {
		t.Errorf("who leads:\n%s%s", leads.Stdout.String(), leads.Stderr.String())
	}
	first.signal(syscall.SIGKILL)
	_ = first.Wait()
	shell(commands[0]).shows("acceptor 1 does not vote: it has run before")
}

func TestNewClustersAreOnDisk(t *testing.T) {
	tier.System(t)
	t.Parallel()
	for _, flags := range []string{"", "--groups 2", "--local 1"} {
		p := newProgram(t, strings.Fields("cluster new "+flags)...)
		p.Cmd.Dir = t.TempDir()
		p.Start()
		if p.status() != 0 || !strings.Contains(p.Stdout.String(), `storage     = "wal"`) {
			t.Errorf("cluster new %s:\n%s%s", flags, p.Stdout.String(), p.Stderr.String())
		}
	}
}
