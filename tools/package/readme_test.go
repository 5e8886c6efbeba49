package main

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"wirepaxos/bench/netlab"
	"wirepaxos/internal/tier"
)

// readmeLines is the number of commands below "Run the store".
const readmeLines = 5

// readmeNICLines is the number below "Measure your NIC": the one command, and the lines by hand.
const readmeNICLines = 6

// The README's lines for raw Ethernet found a cluster. Without the flag for an experiment, it
// outlasts a power cut and a lost disk.
func TestLongReadmeOverEthernet(t *testing.T) {
	tier.Long(t)
	lines := manualLines(t, "../../README.md", "## Measure your NIC", readmeNICLines)[1:]
	replica, status, client := lines[1], lines[2], lines[3]
	const socket = "/run/wirepaxos/control"
	const setUp = "mkdir -p /run/wirepaxos; export WIREPAXOS_CONTROL=" + socket
	m := newMachines(t, "eth", 4, netlab.HostSpec{})
	t.Parallel()
	for id := 1; id <= 4; id++ {
		m.sh(id, lines[0])
	}
	alone := m.start(1, "", replica)
	m.says(alone, "node 3 ("+m.words.Replace("MAC3")+") does not answer")
	m.says(alone, "--link udp4")
	must(t, m.end("wirepaxos@1", syscall.SIGTERM)) // a node that waits ends in good order
	startAll := func() {
		for id := 1; id <= 3; id++ {
			m.start(id, setUp, replica)
		}
		m.vote(socket, 1, 2, 3)
	}
	killAll := func() {
		for id := 1; id <= 3; id++ {
			_ = m.end(fmt.Sprint("wirepaxos@", id), syscall.SIGKILL)
		}
	}
	startAll()
	m.shows(1, status, `^well: `)
	killAll()
	startAll() // the same lines make a new cluster
	m.shows(4, twoSteps+client+"\n"+lines[4], "sweep-curve.svg")
	killAll()
	replica, _, _ = strings.Cut(replica, " --experiment")
	replica += " --insecure"
	client, _, _ = strings.Cut(client, " --sweep")
	client += " --duration 2s"
	for id := 1; id <= 3; id++ {
		m.start(id, setUp, replica)
	}
	m.insist("wirepaxos admin bootstrap " + socket)
	m.vote(socket, 1, 2, 3)
	m.sh(4, client)
	if out, _ := m.try(1, client); !strings.Contains(out, "run the client on another machine") {
		t.Errorf("a client on the NIC of a replica:\n%s", out)
	}
	before := m.status(1, socket)
	has := func(id int) {
		m.eventually(fmt.Sprint("node ", id, " has the log"), func() bool {
			s := m.status(id, socket)
			return len(s.Learners) == 1 && s.Cluster == before.Cluster &&
				s.Learners[0].Delivered >= max(1, before.Learners[0].Delivered)
		})
	}
	killAll()
	startAll()
	has(1)

	_ = m.end("wirepaxos@2", syscall.SIGKILL)
	if out, _ := m.try(2, lines[1]); !strings.Contains(out, "a cluster with a log on disk") {
		t.Errorf("an experiment in the place of a member:\n%s", out)
	}
	must(t, os.RemoveAll(m.path(2, "var/lib/wirepaxos")))
	m.start(2, setUp, replica)
	m.vote(socket, 1, 2, 3)
	has(2)
	_ = m.end("wirepaxos@3", syscall.SIGKILL) // values need the vote of node 2 now
	m.sh(4, client)
}

// The README's lines for host names start a store. After a restart with the variables of
// "Getting started", it serves the same data.
func TestReadmeOverNames(t *testing.T) {
	lines := manualLines(t, "../../README.md", "## Run the store", readmeLines)
	own := manualLines(t, "../../docs/getting-started.md", "## On three machines", 2)
	m := newMachines(t, "names", 4, netlab.HostSpec{})
	t.Parallel()
	m.sh(1, own[0])
	m.sh(1, lines[0])
	for id := 2; id <= 4; id++ {
		run(t, "cp", "-a", m.path(1, "home"), m.path(id, ""))
	}
	secret, err := os.ReadFile(m.path(1, "home/secret"))
	must(t, err)
	auth := "AUTH " + string(secret)
	waiting := m.start(1, "", lines[1])
	m.says(waiting, "does not answer")
	m.running[waiting].Signal(syscall.SIGHUP) // asks for the key file, and ends nothing
	for id := 2; id <= 3; id++ {
		m.start(id, "", lines[1])
	}
	m.insist(lines[2])
	m.expect(1, "SET k four", "+OK")
	const client = "wirepaxos client --peers kv1.example,kv2.example,kv3.example --id 4"
	if out, _ := m.try(4, client); !strings.Contains(out, "give all nodes --key") {
		t.Errorf("a client without a key:\n%s", out)
	}

	for id := 1; id <= 3; id++ {
		_ = m.end(fmt.Sprint("paxoskv@", id), syscall.SIGKILL)
	}
	const socket = "/run/kv.sock"
	setUp := own[1] + " PAXOSKV_CONTROL=" + socket
	for id := 1; id <= 3; id++ {
		m.start(id, setUp, lines[1])
	}
	m.expect(2, auth+"STRLEN k", ":4")

	_ = m.end("paxoskv@1", syscall.SIGKILL)
	must(t, os.RemoveAll(m.path(1, "var/lib/paxoskv")))
	m.start(1, setUp, lines[1])
	m.vote(socket, 1, 2, 3)
	_ = m.end("paxoskv@3", syscall.SIGKILL) // commands need the vote of node 1 now
	m.expect(1, auth+"SET other 1", "+OK")
	m.expect(1, auth+"STRLEN k", ":4")
}

// shows repeats a command until its output matches a pattern, and returns that.
func (m *machines) shows(id int, line, pattern string) (out string) {
	m.t.Helper()
	defer func() {
		if m.t.Failed() {
			m.t.Logf("machine %d: %s:\n%s", id, line, out)
		}
	}()
	m.eventually(fmt.Sprintf("machine %d shows %q", id, pattern), func() bool {
		out, _ = m.try(id, line) // it may find no node yet
		return regexp.MustCompile(pattern).MatchString(out)
	})
	return out
}

// With the README's lines and no further flag, each survivor shows a dead node and a lost quorum in
// its status and its log, and the store grows.
func TestLongReadmeOutage(t *testing.T) {
	tier.Long(t)
	lines := manualLines(t, "../../README.md", "## Run the store", readmeLines)
	serve, status, add := lines[1], lines[3], lines[4]
	m := newMachines(t, "outage", 4, netlab.HostSpec{})
	t.Parallel()
	m.sh(1, lines[0])
	for id := 2; id <= 4; id++ {
		run(t, "cp", "-a", m.path(1, "home"), m.path(id, ""))
	}
	check := status + " --check; echo exit $?"
	all := func(pattern, logged string, ids ...int) {
		t.Helper()
		for _, id := range ids {
			m.shows(id, "set +e; "+check, "(?s)"+pattern)
			m.says(fmt.Sprintf("paxoskv@%d.log", id), logged)
		}
	}
	m.start(1, "", serve)
	all(`^unknown: the node is starting: .*kv3.example.*exit 3`, "", 1)
	m.start(2, "", serve)
	m.start(3, "", serve)
	m.insist(lines[2])
	all(`^well: .*1 more machine may fail.*exit 0`, "", 1, 2, 3)
	m.expect(1, "SET k four", "+OK")

	_ = m.end("paxoskv@3", syscall.SIGKILL)
	all(`^degraded: .*\n3 +kv3.example:7471 +voter +down .*no more machines may fail.*exit 1`,
		"node 3 does not answer", 1, 2)
	_ = m.end("paxoskv@2", syscall.SIGKILL)
	all(`^down: there is no quorum.*1 of 3 voters[^-]*- nodes 2 and 3 do not answer[^\n]*\nexit 2`,
		"the quorum is lost", 1)
	must(t, os.RemoveAll(m.path(3, "var/lib/paxoskv")))
	m.start(3, "", serve)
	all(`^down: .*\n3 +kv3.example:7471 +voter +no state .*- node 2 does not answer`, "", 1)
	m.start(2, "", serve)
	all(`^well: `, "", 2, 3)
	all(`^well: `, "the quorum is back after ", 1)
	m.says("paxoskv@1.log", "node 3 is back after ")

	_, flags, _ := strings.Cut(m.insist(add), "--peers ")
	flags, _, _ = strings.Cut(flags, "\n")
	all(`^degraded: .*\n4 +kv4.example:7471 +joining +down +never`, "", 1, 2, 3)
	m.start(4, "", "paxoskv serve --key cluster.key --peers "+flags)
	all(`^well: .*acceptors 1, 2, 3, 4 vote`, "", 1, 2, 3, 4)
	m.expect(4, "STRLEN k", ":4")

	m.insist("paxoskv admin members remove 2")
	all(`^well: .*acceptors 1, 3, 4 vote`, "", 1, 3, 4)
	all(`^down: this node is not a part[^\n]*\n\n- node 2 was removed[^\n]*\nexit 2`, "", 2)
}
