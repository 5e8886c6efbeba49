package main

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"wirepaxos/bench"
	"wirepaxos/bench/netlab"
	"wirepaxos/internal/tier"
)

const latencyPage = "../../docs/latency.md"

// roleMachines are the six machines of the page. The client is on the last.
type roleMachines struct{ *machines }

// newRoleMachines follows step 1, and writes the page's files on all machines.
func newRoleMachines(t *testing.T, name string) roleMachines {
	m := roleMachines{newMachines(t, name, 6, netlab.HostSpec{})}
	t.Parallel()
	m.each(manualLines(t, latencyPage, "## 1. Check and tune the NIC", 3)...)
	m.each(strings.ReplaceAll(writeFiles(t, latencyPage), "core = 2", "core = 0"))
	return m
}

func (m roleMachines) each(lines ...string) {
	m.t.Helper()
	for id := 1; id <= 6; id++ {
		m.sh(id, strings.Join(lines, "\n"))
	}
}

// measured checks a file of the client.
func (m roleMachines) measured(file, transport string) {
	m.t.Helper()
	var r bench.Report
	must(m.t, json.Unmarshal([]byte(m.sh(6, "cat "+file)), &r))
	if r.Values == 0 || r.Transport != transport || r.Storage != "memory" || r.Cores[0].Core != 0 {
		m.t.Errorf("%s is not of a pinned client over %s: %+v", file, transport, r)
	}
}

// briefly precedes a client's line. The machines already shorten its duration.
const briefly = "export WIREPAXOS_WARMUP=50ms WIREPAXOS_READY=1h\n"

// overUDP follows the line of a node in step 5.
const overUDP = " --transport udp --busy-poll off"

// twoSteps precedes the line of a sweep.
const twoSteps = briefly + "export WIREPAXOS_STEPS=1,4\n"

// plots checks that a plot of the report has a line for each run.
func (m *machines) plots(id int, file string, runs ...string) {
	m.t.Helper()
	plot := m.sh(id, "cat report/plots/"+file+".svg")
	for _, name := range runs {
		if !strings.Contains(plot, ">"+name+": ") {
			m.t.Errorf("%s has no line %q:\n%s", file, name, plot)
		}
	}
}

// during runs the lines on the first machines while do runs.
func (m roleMachines) during(lines []string, flags string, do func()) {
	for i, line := range lines {
		m.start(i+1, "", line+flags)
	}
	do()
	for i := range lines {
		must(m.t, m.end(fmt.Sprint("wirepaxos@", i+1), syscall.SIGINT))
	}
}

// listedFiles returns the files of a report that the page lists.
func listedFiles(t *testing.T) (files []string) {
	text, err := os.ReadFile(latencyPage)
	must(t, err)
	for _, match := range regexp.MustCompile("(?m)^\\| `(report/.*?)`").FindAllSubmatch(text, -1) {
		files = append(files, string(match[1]))
	}
	if len(files) == 0 {
		t.Error("the page lists no files")
	}
	return files
}

// The page's steps lead to one plot of pinned roles over AF_XDP, over UDP, and their floor.
func TestLongLatencyPage(t *testing.T) {
	tier.Long(t)
	start := manualLines(t, latencyPage, "## 3. Start the roles", 6)
	sweep := manualLines(t, latencyPage, "## 4. Measure the curve", 1)[0]
	others := manualLines(t, latencyPage, "## 5. Measure the floor and UDP", 6)
	loads := manualLines(t, latencyPage, "## Other loads", 3)
	m := newRoleMachines(t, "roles")
	m.each(manualLines(t, latencyPage, "## 2. Describe the cluster", 1)...)
	m.during(start[:5], "", func() {
		m.shows(4, start[5], `^well: `)
		m.shows(6, twoSteps+sweep, `(.* veth +copy +(prefer|without effect) +0 +block\n){6}`)
		m.shows(6, briefly+loads[0]+" --steps 500,1000", "1,000 values/s offered")
		m.sh(6, briefly+loads[1]+"\n"+loads[2])
		m.measured("one.json", "afxdp")
		m.plots(6, "runs-histogram", "one")
	})
	m.during(others[:3], "", func() { m.shows(6, twoSteps+others[3], `(.* veth +copy .*\n){4}`) })
	m.during(start[:5], overUDP, func() {
		const deferred = "Interrupts were deferred"
		m.each("wirepaxos nic tune eth1 --defer-hard-irqs 2 --gro-flush-timeout 200us")
		m.shows(6, twoSteps+others[5], deferred)
		m.each(others[4])
		m.shows(6, twoSteps+others[5], `(.* veth +udp +- +0 +block\n){6}`)
		if out := m.sh(6, "wirepaxos bench report udp.json"); strings.Contains(out, deferred) {
			t.Errorf("UDP is measured with deferred interrupts:\n%s", out)
		}
	})
	m.each(manualLines(t, latencyPage, "## UDP with busy polling", 1)...)
	m.during(start[:5], " --transport udp", func() {
		polled := strings.NewReplacer(" --busy-poll off", "", "udp.json", "polled.json")
		m.shows(6, twoSteps+polled.Replace(others[5]),
			`(.* veth +udp +(prefer|without effect) +0 +block\n){6}`)
	})
	m.sh(6, manualLines(t, latencyPage, "## 6. Plot", 1)[0])
	m.plots(6, "sweep-curve", "afxdp", "udp", "floor")
	for _, file := range listedFiles(t) {
		m.sh(6, "test -s "+file)
	}
	m.each(manualLines(t, latencyPage, "## 7. Clean up", 1)...)
}

// Acceptor 2 runs on a bridge, which has no native XDP. Acceptor 3 spins beside a busy process.
func TestLongReportNamesWhatSpoiledARun(t *testing.T) {
	tier.Long(t)
	needPrograms(t, "ip", "taskset")
	start := manualLines(t, latencyPage, "## 3. Start the roles", 6)
	m := newRoleMachines(t, "spoil")
	m.sh(2, "ip link add br0 address MAC2 up type bridge; ip link set eth1 master br0")
	start[1], start[2] = start[1]+" --interface br0", start[2]+" --idle spin"
	m.during(start[:5], " --nice 0", func() {
		m.start(3, "", "taskset -c 0 sh -c 'while :; do :; done'")
		m.shows(6, briefly+manualLines(t, latencyPage, "## Other loads", 3)[1]+
			" > /dev/null\nwirepaxos bench report one.json", `generic mode.* on acceptor 2 \(`+
			`(?s:.*)Other threads took the core of.* acceptor 3\b`)
		_ = m.end("taskset@3", syscall.SIGKILL)
	})
}

func TestLongLatencyPageFromKernelPaxos(t *testing.T) {
	tier.Long(t)
	lines := manualLines(t, latencyPage, "## From Kernel Paxos", 9)
	m := newRoleMachines(t, "conf")
	for id := 1; id <= 5; id++ {
		m.start(id, lines[0], lines[id])
	}
	m.sh(6, briefly+lines[0]+"\n"+strings.Join(lines[6:], "\n"))
	m.measured("conf.json", "afxdp")
	m.shows(6, "wirepaxos cluster check cluster.toml", `(?s)node 1: acceptor.*node 17: proposer`)
}

// The lab is built on a machine of the test, so its default name meets no other lab.
func TestLongLatencyPageOnOneMachine(t *testing.T) {
	tier.Long(t)
	lines := manualLines(t, latencyPage, "## On one machine", 3)
	m := newMachines(t, "one", 2, netlab.HostSpec{})
	t.Parallel()
	out := m.sh(1, "trap '"+lines[2]+"' EXIT\n"+lines[0]+"\n"+lines[1])
	if !strings.Contains(out, "host h6") || !strings.Contains(out, "wp0 link") {
		t.Errorf("no sixth host, or no check of the interface:\n%s", out)
	}
}

// With three replicas in the file, the page's steps compare AF_XDP, UDP and the floor.
func TestLongLatencyPageOnFewerMachines(t *testing.T) {
	tier.Long(t)
	lines := manualLines(t, latencyPage, "## On fewer machines", 4)
	sweep := manualLines(t, latencyPage, "## 4. Measure the curve", 1)[0]
	others := manualLines(t, latencyPage, "## 5. Measure the floor and UDP", 6)
	overTime := manualLines(t, latencyPage, "## Latency over time", 2)
	const replicas = `(?s)storage memory.*(replica \d +\S+ +veth.*){3}`
	m := newRoleMachines(t, "floor")
	m.each(lines[0])
	m.during(lines[1:], "", func() {
		m.shows(6, twoSteps+sweep, replicas)
		m.sh(6, briefly+overTime[0]+"\n"+overTime[1])
		m.sh(6, "test -s run.hlog && test -s report/plots/runs-timeline-1.svg")
	})
	for id := 1; id <= 3; id++ {
		m.start(id, "", others[id-1]+" --once")
	}
	// One step, since a replica with --once does not wait for a client that stands still.
	m.sh(6, briefly+others[3]+" --steps 1")
	for id := 1; id <= 3; id++ {
		must(t, m.end(fmt.Sprint("wirepaxos@", id), 0)) // no signal: it ends by itself
	}
	m.each(others[4])
	m.during(lines[1:], overUDP, func() { m.shows(6, twoSteps+others[5], replicas) })
	m.sh(6, manualLines(t, latencyPage, "## 6. Plot", 1)[0])
	m.plots(6, "sweep-curve", "afxdp", "udp", "floor")
}
