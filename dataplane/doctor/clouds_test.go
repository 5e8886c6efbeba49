//go:build system || long

package doctor

import (
	"strings"
	"testing"

	"wirepaxos/dataplane/afxdp"
	"wirepaxos/dataplane/nic"
)

// amazonsENA makes the NIC Amazon's own ena, which uses all its queues.
func amazonsENA(m *machine, _ *Need) {
	m.nic.Driver, m.settings.Indirection = "ena", []uint32{0, 0}
	m.nic.Queues = nic.Queues{Combined: 2, MaxCombined: 2, FromDriver: true}
	m.nic.XDP.Features = []string{"basic", "redirect", "xsk-zerocopy", "rx-sg"}
}

func withoutRedirect(m *machine, _ *Need) {
	m.nic.Driver = "ixgbevf"
	m.nic.XDP = nic.XDP{Known: true, Features: []string{"basic"}}
}

func TestDriversOfClouds(t *testing.T) {
	for _, c := range []finding{
		{"Amazon's ena", amazonsENA, "eth1 MTU", Green, "4096 bytes, which ena needs", ""},
		{"Amazon's ena, limited memory", func(m *machine, n *Need) {
			amazonsENA(m, n)
			m.files["/proc/self/status"] = "CapEff:\t000001ffffffbfff\n" // no CAP_IPC_LOCK
		}, "eth1 mode", Yellow, "chunks of a page", "chunk = 4096"},
		{"Amazon's ena, jumbo frames", func(m *machine, n *Need) {
			amazonsENA(m, n)
			m.nic.MTU = 9001
		}, "eth1 MTU", Yellow, "no zero-copy", "mtu 1500"},
		{"no redirect", withoutRedirect, "eth1 mode", Yellow, "drops the packets", "mode ="},
		{"no redirect, an older role", func(m *machine, n *Need) {
			withoutRedirect(m, n)
			m.nic.Program = &afxdp.Program{ID: 7, Native: true, Ours: true}
		}, "eth1 mode", Red, "attached in the driver", "nic detach eth1"},
	} {
		t.Run(c.name, c.check)
	}
}

// virtio_net reports native XDP although its host keeps the offloads on.
func TestFixedOffloads(t *testing.T) {
	m := soundMachine()
	m.nic.Driver = "virtio_net"
	m.settings.Offloads["rx-gro-hw"], m.settings.Fixed["rx-gro-hw"] = true, true
	for panics, grade := range map[string]Grade{"0": Yellow, "1": Red} {
		m.files["/proc/sys/kernel/panic_on_warn"] = panics + "\n"
		page := Examine(cluster(), m.source(t))
		mode, offloads := page.line(t, "eth1 mode"), page.line(t, "eth1 offloads")
		if mode.Grade != Yellow || !strings.Contains(mode.Text, "generic mode") {
			t.Error(mode)
		}
		if offloads.Grade != grade || strings.Contains(mode.Mend+offloads.Mend, "ethtool") {
			t.Error(offloads)
		}
	}
}
