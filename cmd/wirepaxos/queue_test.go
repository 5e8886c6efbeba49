package main

import (
	"strings"
	"testing"

	"wirepaxos/bench/rig"
	"wirepaxos/internal/tier"
	"wirepaxos/paxos/cluster"
)

// Processes with different settings of their queues form a cluster. Each reports what it got.
func TestLongQueueSettings(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	b := newBed(t, rig.Config{Transport: cluster.TransportAFXDP, Learners: 2})
	settings := [][]string{
		{"--chunk", "4096", "--busy-poll", "prefer", "--hugepages", "off"},
		{"--chunk", "4096"},
		{"--busy-poll", "prefer"},
		{"--hugepages", "off"},
	}
	for i, p := range b.Processes {
		id := p.Nodes[0]
		b.nodes[id].Args = append(b.nodes[id].Args, settings[i%len(settings)]...)
		b.nodes[id].Args = append(b.nodes[id].Args, "--idle", "block")
	}
	b.startAll()
	b.goesOn("the start")
	for i, p := range b.Processes {
		id, flags := p.Nodes[0], strings.Join(settings[i%len(settings)], " ")
		want := struct {
			cell           int
			busyPoll, line string
		}{2048, "off", "UMEM chunks of 2048 bytes in "}
		if strings.Contains(flags, "4096") {
			want.cell, want.line = 4096, "UMEM chunks of 4096 bytes in "
		}
		if strings.Contains(flags, "prefer") {
			want.busyPoll = "without effect"
			b.tells(id, "no busy polling: the loop sleeps")
		}
		b.tells(id, want.line)
		ports := b.status(id).Ports
		if len(ports) == 0 || ports[0].Transport != "afxdp" {
			t.Fatalf("node %d: %+v", id, ports)
		}
		got := ports[0].Info
		if got.Cell != want.cell || got.BusyPoll != want.busyPoll ||
			strings.Contains(flags, "off") && got.Pages != "ordinary" || got.Pages == "" {
			t.Errorf("node %d with %s: %+v", id, flags, got)
		}
	}
	b.agree()
}

// Wrong settings are refused with what to do.
func TestQueueSettingsRefused(t *testing.T) {
	tier.System(t)
	t.Parallel()
	path := loopbackFile(t)
	role := func(flags ...string) []string {
		return append([]string{"acceptor", "--id", "1", "-f", path, "--state-dir",
			shortDir(t)}, flags...)
	}
	refused(t, role("--chunk", "3000"), "chunk 3000", "2048", "4096")
	refused(t, role("--hugepages", "yes"), "hugepages", `"yes"`, `"off"`)
	refused(t, role("--busy-poll", "on"), "busy_poll", `"on"`, `"prefer"`)

	b := newBed(t, rig.Config{Transport: cluster.TransportAFXDP})
	k := b.nodes[b.Processes[0].Nodes[0]]
	k.Args = append(k.Args, "--mtu", "3000")
	if err := k.Start(); err != nil {
		t.Fatal(err)
	}
	b.tells(b.Processes[0].Nodes[0], "takes frames of at most 1500 bytes: longer messages are cut")
}
