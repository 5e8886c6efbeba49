package main

import (
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"wirepaxos/bench/netlab"
	"wirepaxos/internal/tier"
)

// The library's guide and the store's page lead to replicas over AF_XDP, on pinned loops.
func TestLongGuidesOverAFXDP(t *testing.T) {
	tier.Long(t)
	files := followLibrary(t, fastPathPage, 7471).files
	service := manualLines(t, fastPathPage, "## AF_XDP and pinned cores", 4)
	store := manualLines(t, storePage, "## Over AF_XDP", 2)
	m := newMachines(t, "xdp", 4, netlab.HostSpec{})
	t.Parallel()
	m.sh(1, "wirepaxos key new cluster.key\n"+
		"umask 077; wirepaxos key caller cluster.key > caller.key")
	home := m.path(1, "home")
	build := []string{"build", "-C", "../..", "-o", home + "/exchange"}
	for name, text := range files {
		if strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go") {
			m.sh(1, writeFile(name, text))
			build = append(build, home+"/"+name)
		}
	}
	run(t, "go", build...)
	for id := 2; id <= 4; id++ {
		run(t, "cp", "-a", home, m.path(id, ""))
	}
	// The machines share few cores, so only the first one pins its loop.
	unpinned := strings.NewReplacer(" -core 2", "", " --core 2", "").Replace
	start := func(setUp, line string) {
		m.start(1, setUp, strings.Replace(line, "core 2", "core 0", 1))
		m.start(2, setUp, unpinned(line))
		m.start(3, setUp, unpinned(line))
	}
	checkAndEnd := func(program, socket string) {
		t.Helper()
		m.shows(1, "wirepaxos status "+socket,
			`(?s)"transport": "afxdp",.*"idle": "spin",\s+"core": 0,`)
		for id := 1; id <= 3; id++ {
			_ = m.end(fmt.Sprint(program, "@", id), syscall.SIGKILL)
		}
	}
	start(service[0], service[1])
	m.insist(service[2])
	gateway := strings.Replace(service[3], "core 2", "core 1", 1)
	m.shows(4, service[0]+"\n"+gateway, `^[1-9]\d*\n$`)
	checkAndEnd("exchange", "state.sock")

	start("export PAXOSKV_CONTROL=kv.sock", store[0])
	m.insist(store[1] + " kv.sock")
	m.expect(1, "SET k four", "+OK")
	m.expect(2, "STRLEN k", ":4")
	checkAndEnd("paxoskv", "kv.sock")
}

const (
	storePage   = "../../docs/store.md"
	storeSocket = "/run/wirepaxos/paxoskv-1/control"
)

// share copies a file in /etc/wirepaxos from machine 1 to all others.
func (m *machines) share(file string) {
	for id := 2; id <= len(m.lab.Hosts()); id++ {
		run(m.t, "cp", "-a", m.path(1, "etc/wirepaxos/"+file), m.path(id, "etc/wirepaxos"))
	}
}

// installStore installs a store on three machines, with further lines in their settings. It returns
// the command by which a client logs in.
func (m *machines) installStore(settings ...string) (auth string) {
	m.t.Helper()
	install := manualLines(m.t, storePage, "## First install", 7)
	m.do(1, install[:3]...)
	m.share("paxoskv.key")
	m.share("paxoskv.password")
	for id := 1; id <= 3; id++ {
		m.do(id, "echo wirepaxos:x:0:0::/:/bin/sh > /etc/passwd", writeFiles(m.t, storePage))
		for _, line := range settings {
			m.do(id, "echo "+line+" >> /etc/wirepaxos/paxoskv-1.env")
		}
		m.do(id, install[3], install[4])
	}
	m.insist(install[5])
	m.shows(1, install[6], "^well: ")
	return "AUTH " + m.sh(1, "cat /etc/wirepaxos/paxoskv.password")
}

// monitor starts the exporters of three machines, and watches them from the fourth.
func (m *machines) monitor() {
	m.t.Helper()
	lines := manualLines(m.t, operationsPage, "## Monitoring", 2)
	for id := 1; id <= 3; id++ {
		m.do(id, fmt.Sprintf("echo LISTEN=10.0.0.%d:9464 > /etc/wirepaxos/metrics.env", id))
		m.do(id, lines[0])
	}
	m.shows(4, lines[1]+" --once", `(?s)( learner .*){3}`)
	m.says(m.start(4, "", lines[1]), " learner ")
	for id := 1; id <= 4; id++ {
		must(m.t, m.end(fmt.Sprint("wirepaxos@", id), syscall.SIGINT))
	}
}

// A store is installed and monitored, gets a new key, grows, and recovers from a lost quorum, as
// the manual says.
func TestLongStoreManual(t *testing.T) {
	tier.Long(t)
	m := newMachines(t, "store", 4, netlab.HostSpec{})
	t.Parallel()
	each := func(lines ...string) {
		for id := 1; id <= 3; id++ {
			m.do(id, lines...)
		}
	}
	auth := m.installStore()
	m.expect(1, auth+"SET k four", "+OK")
	m.shows(2, manualLines(t, operationsPage, "## The status", 1)[0], "^well: ")
	m.insist(manualLines(t, operationsPage, "## Scrubbing", 1)[0])
	m.monitor()

	key := manualLines(t, operationsPage, "## A new key", 8)
	m.do(1, key[0])
	m.share("new.key")
	each(key[1:3]...)
	each(key[3:5]...)
	for id := 1; id <= 3; id++ {
		m.shows(id, key[5], "may go: ")
	}
	each(key[6:]...)
	m.share("paxoskv.key")

	forClient := manualLines(t, filesPage, "## Installing plain replicas", installLines)[9]
	m.do(4, strings.Replace(forClient, "cluster.key", "paxoskv.key", 1),
		"wirepaxos client --peers kv1.example,kv2.example,kv3.example --id 4 --key client4.key "+
			"--values 10 --warmup 0s --ready 1h")

	grow := manualLines(t, operationsPage, "## Growing from three to five", 3)
	settings := regexp.MustCompile(`(?m)^  PAXOSKV_.*`).FindAllString(m.insist(grow[0]), -1)
	m.do(4, writeFiles(t, storePage),
		"echo '"+strings.Join(settings, "\n")+"' >> /etc/wirepaxos/paxoskv-1.env", grow[2])
	m.vote(storeSocket, 1, 2, 3, 4)

	m.recoverStore(auth)
}

// recoverStore loses three of four machines, and follows the runbook. The key k must survive.
func (m *machines) recoverStore(auth string) {
	for id := 2; id <= 4; id++ {
		_ = m.end(fmt.Sprint("paxoskv@", id), syscall.SIGKILL)
		m.sh(id, "mv /var/lib/paxoskv /var/lib/lost")
	}
	recovery := manualLines(m.t, runbookPage, "## A lost quorum", 8)
	m.do(1, recovery[:4]...)
	m.do(2, recovery[4], recovery[5])
	m.shows(1, recovery[6], `\n2 .* spare +ok `)
	m.insist(recovery[7])
	m.expect(2, auth+"STRLEN k", ":4")

	// The recovery is run once more by mistake. Then the disk of machine 3 turns up.
	found := m.path(3, "var/lib/lost")
	again := manualLines(m.t, runbookPage, "### If another disk turns up", 1)[0]
	m.do(2, recovery[0])
	m.do(1, recovery[0], recovery[2])
	m.do(1, strings.NewReplacer("--from /mnt/found", "--from "+found,
		"/mnt/found", found+" --state "+m.path(2, "var/lib/paxoskv")).Replace(again))
	m.sh(3, "mv /var/lib/lost /var/lib/paxoskv")
	for id := 1; id <= 3; id++ {
		m.do(id, recovery[3])
	}
	m.expect(1, auth+"STRLEN k", ":4")
}
