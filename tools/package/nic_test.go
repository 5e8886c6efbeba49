package main

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"wirepaxos/bench/netlab"
	"wirepaxos/internal/systemtest"
	"wirepaxos/internal/tier"
	"wirepaxos/tools/dissector"
)

const nicPage = "../../docs/nic.md"

// cannotSteer runs a line of nic steer. Its only fault must be that a veth has no steering rules.
func (m *machines) cannotSteer(id int, line string) {
	m.t.Helper()
	out, _ := m.try(id, line)
	m.printed(out, "cannot steer by rules: its driver has no ntuple filters")
}

// The lines for a cloud start a cluster over AF_XDP and IP, whose packets Wireshark then decodes.
func TestLongCloudAndCapture(t *testing.T) {
	tier.Long(t)
	lines := manualLines(t, nicPage, "## Clouds and virtual machines", 3)
	see := manualLines(t, nicPage, "## See the packets", 2)
	m := newMachines(t, "cloud", 4, netlab.HostSpec{})
	t.Parallel()
	m.sh(1, "wirepaxos key new key")
	for id := 2; id <= 4; id++ {
		run(t, "cp", "-a", m.path(1, "home"), m.path(id, ""))
	}
	for id := 1; id <= 3; id++ {
		m.sh(id, lines[0])
		m.printed(m.sh(id, lines[1]), "no steering is needed") // the veth has one queue
		m.start(id, "", lines[2])
	}
	m.shows(1, "wirepaxos admin status", "^well: ")
	m.printed(m.sh(1, "wirepaxos status"), `"transport": "afxdp"`)
	m.sh(4, briefly+strings.Replace(lines[2], "replica", "client --id 4", 1))

	m.sh(1, see[0])
	tools, err := filepath.Abs("..")
	must(t, err)
	must(t, os.Symlink(tools, m.path(1, "home/tools")))
	args, found := strings.CutPrefix(see[1], "tshark ")
	if !found {
		t.Fatalf("%q does not call tshark", see[1])
	}
	tshark := dissector.Tshark(t, strings.Fields(args)...)
	tshark.Dir = m.path(1, "home")
	out, err := tshark.CombinedOutput()
	if errors.Is(err, syscall.EPERM) || errors.Is(err, syscall.ENOSPC) {
		t.Skipf("tshark from a cache needs a user namespace under root: %v", err)
	}
	must(t, err)
	m.printed(string(out), ` wirepaxos \d+ 1 > [23]: `, ` wirepaxos \d+ [23] > 1: `)
}

// With the page's line and setting, two replicas exchange jumbo frames.
func TestLongJumboFrames(t *testing.T) {
	tier.Long(t)
	needPrograms(t, "ip")
	systemtest.NeedKernel(t, "6.6", "multi-buffer AF_XDP")
	line := manualLines(t, nicPage, "## MTU", 1)[0]
	m := newMachines(t, "jumbo", 2, netlab.HostSpec{}) // two machines have no switch between them
	t.Parallel()
	for id := 1; id <= 2; id++ {
		m.sh(id, line)
	}
	for id := 1; id <= 2; id++ {
		m.start(id, "", "wirepaxos replica --peers MAC1,MAC2 --experiment --set mtu=9000")
	}
	for id := 1; id <= 2; id++ {
		m.shows(id, "wirepaxos status", `"mtu": 9000,\s+"frame_bytes": 9000,`)
	}
}

// The lines that prepare a NIC do so on a veth, except those that need steering rules.
func TestLongPreparingANIC(t *testing.T) {
	tier.Long(t)
	needPrograms(t, "ip")
	m := newMachines(t, "nic", 2, netlab.HostSpec{Queues: 4})
	t.Parallel()
	m.sh(1, "wirepaxos nic tune eth1 --queues 1")
	queues := manualLines(t, nicPage, "## Several queues", 3)
	m.printed(m.sh(1, queues[0]), "queues: rx 1 tx 1 .* -> rx 4 tx 4")
	m.cannotSteer(1, queues[1])
	m.cannotSteer(1, queues[2])
	m.cannotSteer(1, manualLines(t, nicPage, "## Two services on one NIC", 6)[0])

	// The kernel decides whether a loop can poll a veth.
	m.printed(m.sh(2, manualLines(t, nicPage, "## Busy polling", busyPollingLines)[0]),
		"defer.hard.irqs: 0 -> 2|--busy-poll defers nothing, since a loop cannot poll")

	// Each shell has mounts of its own, so one runs all steps. It begins as the package's units do.
	share := manualLines(t, nicPage, "## Several processes, other XDP programs", 2)
	const show = "echo XDP: $(ip link show eth1 | grep -c prog/xdp), " +
		"pins: $(find /run/wirepaxos/bpf -type f -user wirepaxos | wc -l)"
	out := m.sh(2, fmt.Sprintf(`echo wirepaxos:x:%d:100::/:/bin/sh > /etc/passwd
		mkdir -p /run/wirepaxos/bpf; mount -n -t bpf bpf /run/wirepaxos/bpf
		`, someone)+strings.Join([]string{share[0], show, share[1], show}, "\n"))
	m.printed(out, `(?s)XDP: 1, pins: [1-9].*XDP: 0, pins: 0`)
}

// The page's file gives each role on a NIC a rule of its own.
func TestLongQueueForEachRole(t *testing.T) {
	tier.Long(t)
	lines := manualLines(t, nicPage, "## A queue for each role", 3)
	m := newMachines(t, "roles", 4, netlab.HostSpec{Queues: 4})
	t.Parallel()
	m.sh(1, writeFiles(t, nicPage))
	m.printed(m.sh(1, lines[0]), "--udp-port 7471 --queue 1", "--udp-port 7472 --queue 2",
		"--udp-port 7473 --queue 3")
	m.sh(1, lines[1])
	m.cannotSteer(1, lines[2])
}

// busyPollingLines is the number of lines below "Busy polling": a command, and a drop-in.
const busyPollingLines = 4
