package main

import (
	"strings"
	"syscall"
	"testing"

	"wirepaxos/bench/netlab"
	"wirepaxos/internal/tier"
)

const startedPage = "../../docs/getting-started.md"

// newBuiltMachine runs a line that builds the checkout. Machine 1 gets a copy of its folder bin.
func newBuiltMachine(t *testing.T, name, build string) *machines {
	m := newMachines(t, name, 2, netlab.HostSpec{})
	run(t, "sh", "-c", "cd ../.. && "+build)
	run(t, "cp", "-a", "../../bin", m.path(1, "home"))
	t.Parallel()
	return m
}

func TestLongFirstCluster(t *testing.T) {
	tier.Long(t)
	lines := manualLines(t, startedPage, "## A cluster over AF_XDP", 2)
	m := newBuiltMachine(t, "first", lines[0])
	out := m.sh(1, strings.TrimPrefix(lines[1], "sudo ")) // the test is root
	m.printed(out, "process-per-role over afxdp", `rate +[1-9]`, `% +#+\n`,
		"nothing lost, doubled or reordered")
	if left := m.sh(1, "find /run -path '/run/netns/*'"); left != "" {
		t.Errorf("the demo has left the namespaces\n%s", left)
	}
}

// A key outlasts the replica that took it, and a restart of the whole store.
func TestLongFirstStore(t *testing.T) {
	tier.Long(t)
	needPrograms(t, "redis-cli")
	lines := manualLines(t, startedPage, "## A store on this machine", 5)
	local, get := lines[1], lines[4]
	m := newBuiltMachine(t, "local", lines[0])
	const home = "export HOME=$PWD"
	m.says(m.start(1, home, local), "redis-cli")
	m.printed(m.sh(1, lines[2]), "^OK\n$")
	const process = "redis-cli -p 7001 INFO | grep process_id"
	killed := m.sh(1, process)
	m.sh(1, lines[3])
	m.printed(m.sh(1, get), "^me\n$")
	m.eventually("the replica is restarted", func() bool {
		now, err := m.try(1, process)
		return err == nil && now != killed
	})
	must(t, m.end("paxoskv@1", syscall.SIGINT))
	m.start(1, home, local)
	m.shows(1, get, "^me\n$")
}
