//go:build system || long

package doctor

import (
	"testing"

	"wirepaxos/dataplane/netdev"
	"wirepaxos/internal/ethtool"
)

func TestLinkDelays(t *testing.T) {
	with := func(l linkSettings) func(*machine, *Need) {
		return func(m *machine, _ *Need) { m.settings.link = l }
	}
	pause := func(p ethtool.Pause) func(*machine, *Need) { return with(linkSettings{pause: &p}) }
	eee := func(e ethtool.EEE) func(*machine, *Need) { return with(linkSettings{eee: &e}) }
	pcie := func(p netdev.PCIe) func(*machine, *Need) {
		p.Speed, p.MaxSpeed = "8.0 GT/s", "8.0 GT/s"
		return with(linkSettings{pcie: &p})
	}
	const (
		pauses = "eth1 pause frames"
		saving = "eth1 EEE"
		bus    = "eth1 PCIe"
	)
	l1 := []string{"L1"}
	for _, c := range []finding{
		{"no pauses", pause(ethtool.Pause{Autoneg: 1}), pauses, Green, "off", ""},
		{"it sends pauses", pause(ethtool.Pause{TxPause: 1}), pauses, Yellow, "on",
			"ethtool -A eth1 rx off tx off"},
		{"negotiated pauses", pause(ethtool.Pause{Autoneg: 1, RxPause: 1}), pauses, Yellow, "on",
			"ethtool -A eth1 autoneg off rx off tx off"},
		{"unread pauses", with(linkSettings{pauseErr: errRefused}), pauses, Yellow, "unknown",
			"-a"},
		{"no EEE", eee(ethtool.EEE{}), saving, Green, "is off", ""},
		{"EEE at one end", eee(ethtool.EEE{Enabled: 1}), saving, Green, "does not use it", ""},
		{"EEE", eee(ethtool.EEE{Enabled: 1, Active: 1}), saving, Yellow, "is active",
			"ethtool --set-eee eth1 eee off"},
		{"no ASPM", pcie(netdev.PCIe{KnowsASPM: true}), bus, Green, "ASPM off", ""},
		{"unread ASPM", pcie(netdev.PCIe{}), bus, Yellow, "only root", "as root"},
		{"the firmware's ASPM", pcie(netdev.PCIe{KnowsASPM: true, ASPM: l1}), bus, Yellow, "ASPM L1",
			"BIOS"},
		{"the kernel's ASPM", pcie(netdev.PCIe{KnowsASPM: true, ControlASPM: true, ASPM: l1}), bus,
			Yellow, "ASPM L1", "echo 0 > /sys/class/net/eth1/device/link/l1_aspm"},
	} {
		t.Run(c.name, c.check)
	}
}
