//go:build system || long

package doctor

import (
	"errors"
	"strings"
	"testing"

	"wirepaxos/dataplane/afxdp"
	"wirepaxos/dataplane/netdev"
	"wirepaxos/dataplane/nic"
)

// nicFinding is a finding about an interface, its settings, or the queue that a loop needs.
type nicFinding struct {
	name   string
	change func(i *nic.Interface, s *Settings, n *NIC)
	what   string
	grade  Grade
	text   string
	fix    string
}

func rules(all ...nic.Rule) (placed []nic.PlacedRule) {
	for i, r := range all {
		match, _, _ := strings.Cut(r.String(), " to ")
		placed = append(placed, nic.PlacedRule{Place: uint32(i + 3), Match: match, Queue: r.Queue,
			Rule: r})
	}
	return placed
}

// polling has the loop busy-poll a queue, and defers the interrupts of one queue.
func polling(queue, deferred int) func(*nic.Interface, *Settings, *NIC) {
	return func(i *nic.Interface, s *Settings, n *NIC) {
		i.Queues.Combined, s.Indirection = 2, []uint32{uint32(queue)}
		n.BusyPoll, n.Queue = true, queue
		s.napi = func(queue int, _ string) (int, error) {
			return map[int]int{deferred: 2}[queue], nil
		}
	}
}

// splitQueue has the loop busy-poll a queue with a NAPI instance for each direction.
func splitQueue(mode string) func(*nic.Interface, *Settings, *NIC) {
	return func(i *nic.Interface, s *Settings, n *NIC) {
		polling(0, 0)(i, s, n)
		n.Mode = mode
		i.XDP.ZeroCopy = mode != afxdp.ModeCopy
		s.polling = func(int) netdev.Polling {
			return netdev.Polling{Kernel: "7.3", Driver: "igb", Reported: true, RxNAPI: 9,
				TxNAPI: 10, Queues: 2, MaxQueues: 8}
		}
	}
}

var (
	bird     = []nic.Process{{PID: 7, Command: "bird"}}
	copyOnly = nic.XDP{Known: true, Native: true}
	generic  = nic.XDP{Known: true}
)

var nicFindings = []nicFinding{
	{"no interface is chosen", func(_ *nic.Interface, _ *Settings, n *NIC) { n.Interface = "" },
		"node 1", Red, "no interface", "interface ="},
	{"no such interface", func(_ *nic.Interface, _ *Settings, n *NIC) { n.Interface = "eth7" },
		"eth7", Red, "no such", "nic list"},
	{"down", func(i *nic.Interface, _ *Settings, _ *NIC) { i.Up = false },
		"eth1 link", Red, "down", "ip link set dev eth1 up"},
	{"no carrier", func(i *nic.Interface, _ *Settings, _ *NIC) { i.Running = false },
		"eth1 link", Red, "no carrier", "cable"},

	{"no such queue", func(_ *nic.Interface, _ *Settings, n *NIC) { n.Queue = 1 },
		"eth1 queue", Red, "queue 1", "wirepaxos nic tune eth1 --queues 2"},
	{"queue taken", func(i *nic.Interface, _ *Settings, _ *NIC) {
		i.Holders = []nic.Holder{{Queue: 0, Processes: bird}}
	}, "eth1 queue", Red, "0 is taken by bird (pid 7)", "end that process"},
	{"queue taken by an invisible process", func(i *nic.Interface, _ *Settings, _ *NIC) {
		i.Holders = []nic.Holder{{Queue: 0}}
	}, "eth1 queue", Red, "not visible", "another queue"},
	{"queue taken by a running node", func(i *nic.Interface, _ *Settings, _ *NIC) {
		i.Holders = []nic.Holder{{Queue: 0, Processes: []nic.Process{{PID: 7, Command: "app"}}}}
		i.Program = &afxdp.Program{ID: 7, Native: true, Ours: true}
	}, "eth1 queue", Green, "a running node, app (pid 7)", ""},
	{"another queue taken", func(i *nic.Interface, _ *Settings, _ *NIC) {
		i.Holders = []nic.Holder{{Queue: 1}}
	}, "eth1 queue", Green, "0 is free", ""},
	{"no queue chosen, one taken", func(i *nic.Interface, _ *Settings, n *NIC) {
		n.Queue, i.Holders = NoQueue, []nic.Holder{{Queue: 1, Processes: bird}}
	}, "eth1 queue", Green, "taken: 1 by bird (pid 7)", ""},
	{"no queue chosen", func(_ *nic.Interface, _ *Settings, n *NIC) { n.Queue = NoQueue },
		"eth1 queue", Green, "taken: none", ""},

	{"no zero-copy", func(i *nic.Interface, _ *Settings, _ *NIC) { i.XDP = copyOnly },
		"eth1 mode", Yellow, "copies", "mode = \"copy\""},
	{"no zero-copy, copy mode", func(i *nic.Interface, _ *Settings, n *NIC) {
		i.XDP, n.Mode = copyOnly, "copy"
	}, "eth1 mode", Green, "as asked for", ""},
	{"no zero-copy, but required", func(i *nic.Interface, _ *Settings, n *NIC) {
		i.XDP, n.Mode = copyOnly, "zerocopy"
	}, "eth1 mode", Red, "no zero-copy", "--mode copy"},
	{"no native XDP", func(i *nic.Interface, _ *Settings, _ *NIC) { i.XDP = generic },
		"eth1 mode", Yellow, "generic", "ice"},
	{"no native XDP, zero-copy required", func(i *nic.Interface, _ *Settings, n *NIC) {
		i.XDP, n.Mode = generic, "zerocopy"
	}, "eth1 mode", Red, "no native XDP", "mode"},
	{"zero-copy not used", func(_ *nic.Interface, _ *Settings, n *NIC) { n.Mode = "copy" },
		"eth1 mode", Yellow, "mode is copy", "auto"},
	{"a virtual NIC that lacks an option", func(i *nic.Interface, _ *Settings, _ *NIC) {
		i.XDP = copyOnly
		i.XDP.Lacks = []string{"iommu_platform=on", "queue_reset=on"}
	}, "eth1 mode", Yellow, "lacks", "iommu_platform=on,queue_reset=on (QEMU)"},
	{"virtio_net, built in", func(i *nic.Interface, _ *Settings, _ *NIC) {
		i.Driver = "virtio_net"
	}, "eth1 mode", Green, "zero-copy", ""},
	{"unknown XDP support", func(i *nic.Interface, _ *Settings, _ *NIC) { i.XDP = nic.XDP{} },
		"eth1 mode", Yellow, "does not report", "mode"},

	{"our program in generic mode", func(i *nic.Interface, _ *Settings, _ *NIC) {
		i.Program = &afxdp.Program{ID: 7, Name: "wirepaxos_1", Ours: true}
	}, "eth1 mode", Yellow, "generic", "xdpgeneric off"},
	{"generic mode, zero-copy required", func(i *nic.Interface, _ *Settings, n *NIC) {
		i.Program, n.Mode = &afxdp.Program{ID: 7, Ours: true}, "zerocopy"
	}, "eth1 mode", Red, "generic", "xdpgeneric off"},
	{"our program", func(i *nic.Interface, _ *Settings, _ *NIC) {
		i.Program = &afxdp.Program{ID: 7, Name: "wirepaxos_1", Native: true, Ours: true}
	}, "eth1 program", Green, "id 7", ""},
	{"another program", func(i *nic.Interface, _ *Settings, _ *NIC) {
		i.Program = &afxdp.Program{ID: 7, Name: "cilium", Native: true}
	}, "eth1 program", Red, `"cilium" (id 7)`, "xdpdrv off"},
	{"a program without a name", func(i *nic.Interface, _ *Settings, _ *NIC) {
		i.Program = &afxdp.Program{ID: 7, Native: true}
	}, "eth1 program", Red, "id 7", "root"},

	{"several queues", func(i *nic.Interface, _ *Settings, _ *NIC) { i.Queues.Combined = 4 },
		"eth1 steering", Yellow, "4 queues", "nic steer eth1"},
	{"several queues, all traffic to ours", func(i *nic.Interface, s *Settings, _ *NIC) {
		i.Queues.Combined, s.Indirection = 4, []uint32{0, 0, 0}
	}, "eth1 steering", Green, "queue 0", ""},
	{"several queues, some traffic to ours", func(i *nic.Interface, s *Settings, _ *NIC) {
		i.Queues.Combined, s.Indirection = 4, []uint32{0, 1, 2, 0}
	}, "eth1 steering", Yellow, "queue 0", "wirepaxos nic tune eth1 --loop-queue 0"},
	{"several queues, other traffic to the others", func(i *nic.Interface, s *Settings, _ *NIC) {
		i.Queues.Combined, s.Indirection = 4, []uint32{0, 1, 2}
	}, "eth1 steering", Green, "IP traffic on the other queues", ""},
	{"another queue", func(i *nic.Interface, _ *Settings, n *NIC) {
		i.Queues.Combined, n.Queue = 4, 2
	}, "eth1 steering", Yellow, "queue 2", "nic steer"},
	{"another queue of a veth", func(i *nic.Interface, _ *Settings, n *NIC) {
		i.Driver, i.Queues.Combined, n.Queue = "veth", 4, 2
	}, "eth1 steering", Yellow, "no rules", "queue 0 of a veth of its own"},
	{"UDP over several queues", func(i *nic.Interface, _ *Settings, n *NIC) {
		i.Queues.Combined, n.UDP = 4, true
	}, "eth1 steering", Yellow, "spreads UDP", "nic steer"},
	{"UDP over ours and others", func(i *nic.Interface, s *Settings, n *NIC) {
		i.Queues.Combined, s.Indirection, n.UDP = 4, []uint32{0, 1, 2, 3}, true
	}, "eth1 steering", Yellow, "about 75 % miss queue 0", "nic steer"},
	{"UDP over other queues", func(i *nic.Interface, s *Settings, n *NIC) {
		i.Queues.Combined, s.Indirection = 4, []uint32{1, 2, 3, 1}
		n.UDP, n.VLAN = true, 7
	}, "eth1 steering", Yellow, "about 100 % miss queue 0 and take the slow path",
		"wirepaxos nic steer eth1 --udp-port 7471 --vlan 7 --queue 0"},

	{"a rule to our queue", func(i *nic.Interface, _ *Settings, n *NIC) {
		i.Queues.Combined, n.Queue = 4, 2
		i.Rules = rules(nic.Rule{EtherType: 0x88B5, Queue: 2})
	}, "eth1 steering", Green, "rule 3: EtherType 0x88B5 to queue 2", ""},
	{"a rule to another queue", func(i *nic.Interface, _ *Settings, _ *NIC) {
		i.Queues.Combined, i.Rules = 4, rules(nic.Rule{EtherType: 0x88B5, Queue: 2})
	}, "eth1 steering", Yellow, "queue 2; node 1 has queue 0 and all its frames take the slow path",
		"ethtool -N eth1 delete 3 && wirepaxos nic steer eth1 --ethertype 0x88B5 --queue 0"},
	{"a rule that drops", func(i *nic.Interface, _ *Settings, _ *NIC) {
		i.Rules = rules(nic.Rule{EtherType: 0x88B5, Queue: nic.Dropped})
	}, "eth1 steering", Red, "dropped", "delete 3"},
	{"rules that contradict each other", func(i *nic.Interface, _ *Settings, n *NIC) {
		i.Queues.Combined, n.UDP = 4, true
		i.Rules = rules(nic.Rule{UDPPort: 7471, Queue: 0}, nic.Rule{UDPPort: 7471, Queue: 2})
	}, "eth1 steering", Yellow, "rule 4: UDP port 7471 to queue 2", "delete 4"},
	{"rules for other packets", func(i *nic.Interface, _ *Settings, n *NIC) {
		i.Queues.Combined, n.Queue = 4, 2
		i.Rules = rules(nic.Rule{UDPPort: 7471, Queue: 2},
			nic.Rule{EtherType: 0x88B5, VLAN: 9, Queue: 2}, nic.Rule{Queue: 2})
	}, "eth1 steering", Yellow, "only if they are steered", "--ethertype 0x88B5 --queue 2"},

	{"interrupts during busy polling", func(_ *nic.Interface, _ *Settings, n *NIC) {
		n.BusyPoll = true
	}, "eth1 busy polling", Yellow, "not deferred", "wirepaxos nic tune eth1 --busy-poll"},
	{"busy polling, settings unknown", func(_ *nic.Interface, s *Settings, n *NIC) {
		n.BusyPoll, s.DeferHardIRQs = true, -1
	}, "eth1 busy polling", Yellow, "unknown", "5.11"},
	{"busy polling", func(_ *nic.Interface, s *Settings, n *NIC) {
		n.BusyPoll, s.DeferHardIRQs, s.GroFlushNs = true, 2, 200000
	}, "eth1 busy polling", Green, "2 polls", ""},
	{"busy polling, our queue deferred", polling(1, 1), "eth1 busy polling", Green, "2 polls", ""},
	{"busy polling, another queue deferred", polling(1, 0), "eth1 busy polling", Yellow,
		"not deferred", "wirepaxos nic tune eth1 --busy-poll --queue 1"},

	{"busy polling by a loop that sleeps", func(i *nic.Interface, s *Settings, n *NIC) {
		polling(0, 0)(i, s, n)
		n.Sleeps = true
	}, "eth1 busy polling", Yellow, "the loop sleeps", undoDeferral},
	{"busy polling of a split queue", splitQueue(afxdp.ModeAuto), "eth1 busy polling", Yellow,
		"fewer than 5 queues", "without --queues"},
	{"busy polling of a split queue in copy mode", splitQueue(afxdp.ModeCopy), "eth1 busy polling",
		Green, "2 polls", ""},
	{"coalescing under busy polling", func(i *nic.Interface, s *Settings, n *NIC) {
		polling(0, 0)(i, s, n)
		s.Coalescing = "50 µs"
	}, "eth1 interrupts", Yellow, "50 µs", "wirepaxos nic tune eth1 --coalesce-usecs 0"},

	{"interrupts deferred, and nobody polls", func(_ *nic.Interface, s *Settings, _ *NIC) {
		s.DeferHardIRQs, s.GroFlushNs = 2, 200000
	}, "eth1 busy polling", Yellow, "packets for node 1 wait up to 200µs", undoDeferral},
	{"interrupts deferred, no role yet", func(_ *nic.Interface, s *Settings, n *NIC) {
		s.DeferHardIRQs, s.GroFlushNs, n.Name = 2, 200000, ""
	}, "eth1 busy polling", Green, "deferred by 200µs", ""},

	{"coalescing", func(_ *nic.Interface, s *Settings, _ *NIC) { s.Coalescing = "50 µs" },
		"eth1 interrupts", Yellow, "50 µs", "wirepaxos nic tune eth1 --coalesce-usecs 0"},

	{"MTU too small", func(i *nic.Interface, _ *Settings, _ *NIC) { i.MTU = 1300 },
		"eth1 MTU", Yellow, "1300", "mtu 1400"},
	{"MTU too small for the headers", func(i *nic.Interface, _ *Settings, n *NIC) {
		i.MTU, n.UDP = 1420, true
	}, "eth1 MTU", Yellow, "1420", "mtu 1428"},
	{"MTU too large", func(i *nic.Interface, _ *Settings, _ *NIC) { i.MTU = 9000 },
		"eth1 MTU", Yellow, "9000", "mtu 1500"},
	{"MTU too large for zero-copy", func(i *nic.Interface, _ *Settings, _ *NIC) { i.MTU = 2000 },
		"eth1 MTU", Yellow, "no zero-copy", "chunk = 4096"},
	{"MTU too large for zero-copy, which is required", func(i *nic.Interface, _ *Settings, n *NIC) {
		i.MTU, n.Mode = 2000, "zerocopy"
	}, "eth1 MTU", Red, "UMEM chunks of 2048 bytes", "mtu 1500, or chunk = 4096"},
	{"MTU too large for zero-copy, copy mode", func(i *nic.Interface, _ *Settings, n *NIC) {
		i.MTU, i.XDP, n.Mode = 2000, copyOnly, "copy"
	}, "eth1 MTU", Green, "2000", ""},

	{"LRO and GRO in the NIC", func(_ *nic.Interface, s *Settings, _ *NIC) {
		s.Offloads["rx-lro"], s.Offloads["rx-gro-hw"] = true, true
	}, "eth1 offloads", Yellow, "(rx-lro, rx-gro-hw), which only root", "nic attach eth1"},
	{"VLAN tags removed", func(_ *nic.Interface, s *Settings, n *NIC) {
		s.Offloads["rx-vlan-hw-parse"], n.VLAN = true, 7
	}, "eth1 offloads", Red, "tagged 7", "wirepaxos nic tune eth1 --keep-vlan-tags"},
	{"VLAN tags removed, none used", func(_ *nic.Interface, s *Settings, _ *NIC) {
		s.Offloads["rx-vlan-hw-parse"] = true
	}, "eth1 offloads", Green, "none", ""},
	{"unregistered VLANs dropped", func(_ *nic.Interface, s *Settings, n *NIC) {
		s.Offloads["rx-vlan-filter"], n.VLAN, s.VLANs = true, 7, []int{8}
	}, "eth1 offloads", Red, "drops VLAN tags that are not registered, and frames of node 1 are tagged 7",
		"wirepaxos nic tune eth1 --keep-vlan-tags"},
	{"unregistered VLANs always dropped", func(_ *nic.Interface, s *Settings, n *NIC) {
		s.Offloads["rx-vlan-filter"], s.Fixed["rx-vlan-filter"], n.VLAN = true, true, 7
	}, "eth1 offloads", Red, "tagged 7", "ip link add link eth1 name eth1.7 type vlan id 7"},
	{"a registered VLAN", func(_ *nic.Interface, s *Settings, n *NIC) {
		s.Offloads["rx-vlan-filter"], n.VLAN, s.VLANs = true, 7, []int{7}
	}, "eth1 offloads", Green, "none", ""},
	{"unregistered VLANs dropped, none used", func(_ *nic.Interface, s *Settings, _ *NIC) {
		s.Offloads["rx-vlan-filter"] = true
	}, "eth1 offloads", Green, "none", ""},
	{"another MAC", func(i *nic.Interface, _ *Settings, _ *NIC) { i.MAC = "02:00:00:00:00:09" },
		"eth1 MAC", Red, "02:00:00:00:00:01", "address 02:00:00:00:00:01"},
}

func TestNICFindings(t *testing.T) {
	for _, c := range nicFindings {
		change := func(m *machine, n *Need) { c.change(&m.nic, &m.settings, &n.NICs[0]) }
		all := finding{c.name, change, c.what, c.grade, c.text, c.fix}
		t.Run(c.name, all.check)
	}
}

// Findings that also depend on the kernel, or on the rest of the Need.
func TestMoreNICFindings(t *testing.T) {
	for _, c := range []finding{
		{"a kernel too old for zero-copy", func(m *machine, n *Need) {
			m.nic.Driver, m.nic.XDP, n.NICs[0].Mode = "virtio_net", copyOnly, "zerocopy"
			m.files["/proc/sys/kernel/osrelease"] = "6.12.1\n"
		}, "eth1 mode", Red, "before kernel 6.13", "boot 6.13"},
		{"raw frames to two queues of one MAC", func(m *machine, n *Need) {
			m.nic.Queues.Combined = 4
			other := n.NICs[0]
			other.Queue = 1
			n.NICs = append(n.NICs, other)
		}, "eth1 steering", Yellow, "4 queues", `link = "udp4"`},
		{"MTU for larger cells", func(m *machine, n *Need) { m.nic.MTU, n.Cell = 2000, 4096 },
			"eth1 MTU", Green, "2000", ""},
		{"frames for larger cells", func(m *machine, n *Need) {
			m.nic.MTU, n.NICs[0].MTU = 2000, 2000
		}, "eth1 MTU", Green, "2000", ""},
		{"long frames", longFrames(9000, 8), "eth1 MTU", Green, "several buffers", ""},
		{"long frames, not in zero-copy", longFrames(9000, 1), "eth1 MTU", Yellow, "at most 1 buffers",
			`mode = "copy"`},
		{"frames that are too long", longFrames(12000, 8), "eth1 MTU", Yellow, "AF_XDP takes 11968",
			"mtu = 11968"},
		{"long frames, old kernel", func(m *machine, n *Need) {
			longFrames(9000, 8)(m, n)
			m.lacksLong = true
		}, "eth1 MTU", Yellow, "before Linux 6.6 takes 3776", "mtu = 3776"},
		{"long frames, old kernel with a backport", func(m *machine, n *Need) {
			longFrames(9000, 8)(m, n)
			m.files["/proc/sys/kernel/osrelease"] = "5.14.0-503.11.1.el9_5.x86_64\n"
		}, "eth1 MTU", Green, "several buffers", ""},
	} {
		t.Run(c.name, c.check)
	}
}

// With a bug in zero-copy, the doctor expects copy mode unless zero-copy is forced. It advises
// nothing that only zero-copy needs.
func TestZeroCopyBug(t *testing.T) {
	with := func(mode string, change func(*machine, *Need)) func(*machine, *Need) {
		return func(m *machine, n *Need) {
			change(m, n)
			m.nic.Driver, m.nic.XDP.Bug, n.NICs[0].Mode = "virtio_net", "a bug", mode
		}
	}
	nothing := func(*machine, *Need) {}
	lacks := func(m *machine, _ *Need) {
		m.nic.XDP = copyOnly
		m.nic.XDP.Lacks = []string{"iommu_platform=on"}
	}
	polls := func(m *machine, n *Need) { polling(0, 0)(&m.nic, &m.settings, &n.NICs[0]) }
	for _, c := range []finding{
		{"auto", with("auto", nothing), "eth1 mode", Green, "copy mode, since a bug", ""},
		{"no mode", with("", nothing), "eth1 mode", Green, "copy mode, since a bug", ""},
		{"copy", with("copy", nothing), "eth1 mode", Green, "copy mode", ""},
		{"forced", with("zerocopy", nothing), "eth1 mode", Yellow, "a bug", "--mode auto"},
		{"an option is missing", with("auto", lacks), "eth1 mode", Green, "a bug", ""},
		{"forced, an option is missing", with("zerocopy", lacks), "eth1 mode", Red, "lacks",
			"iommu_platform=on"},
		{"long frames", with("auto", longFrames(9000, 1)), "eth1 MTU", Green, "9000", ""},
		{"busy polling", with("auto", polls), "eth1 busy polling", Green, "deferred", ""},
	} {
		t.Run(c.name, c.check)
	}
	m, n := soundMachine(), cluster()
	with("zerocopy", polls)(m, n)
	l := Examine(n, m.source(t)).line(t, "eth1 busy polling")
	if !strings.Contains(l.Text, "another NAPI instance") {
		t.Errorf("forced zero-copy cannot poll: %v", l)
	}
	if got := bestMode(&m.nic.XDP); got != "copy mode" {
		t.Errorf("the list of NICs says %q", got)
	}
}

// longFrames gives loop and interface that MTU, and the driver so many buffers for a packet.
func longFrames(mtu, buffers int) func(m *machine, n *Need) {
	return func(m *machine, n *Need) {
		m.nic.MTU, n.NICs[0].MTU, m.nic.XDP.MaxSegments = mtu, mtu, buffers
		m.nic.XDP.Features = []string{"basic", "redirect", "xsk-zerocopy", "rx-sg"}
	}
}

func gve(maxMTU, cell int, mode string) func(m *machine, n *Need) {
	return func(m *machine, n *Need) {
		m.nic.Driver, m.settings.maxMTU, n.Cell, n.NICs[0].Mode = "gve", maxMTU, cell, mode
	}
}

// Some drivers do not act as their features and offloads suggest.
func TestMisleadingDrivers(t *testing.T) {
	for _, c := range []finding{
		{"gve that allows jumbo frames", gve(8896, 0, "zerocopy"), "eth1 mode", Red,
			"maximum MTU of 8896", `mode = "copy"`},
		{"gve that allows jumbo frames, copy mode", gve(8896, 0, "copy"), "eth1 mode", Green,
			"as asked for", ""},
		{"gve of an old kernel", gveWith(nic.XDP{}, 4), "eth1 mode", Yellow, "generic", "kernel"},
		{"gve in a format without XDP", gveWith(nic.XDP{Known: true}, 4), "eth1 mode", Yellow,
			"queue format", "GQI QPL"},
		{"gve in a format without zero-copy", gveWith(nic.XDP{Known: true, Native: true}, 2),
			"eth1 mode", Yellow, "no zero-copy", "GQI QPL"},
		{"gve that fills a cell", gve(1778, 0, "auto"), "eth1 mode", Green, "zero-copy", ""},
		{"gve that needs large cells", gve(1779, 0, "auto"), "eth1 mode", Yellow, "copies",
			"chunk = 4096"},
		{"gve with large cells", gve(1779, 4096, "auto"), "eth1 mode", Green, "zero-copy", ""},
		{"LRO, and a node of root", func(m *machine, _ *Need) {
			m.user = "root"
			m.settings.Offloads["rx-lro"] = true
		}, "eth1 offloads", Green, "which a node turns off", ""},
		{"another driver that allows jumbo frames", func(m *machine, _ *Need) {
			m.settings.maxMTU = 9702
		}, "eth1 mode", Green, "zero-copy", ""},
	} {
		t.Run(c.name, c.check)
	}
}

// What some drivers do, and do not report.
func TestDriverFindings(t *testing.T) {
	for _, c := range []finding{
		{"ENA with too many queues", func(m *machine, _ *Need) { // it then reports no XDP
			m.nic.Driver, m.nic.XDP = "ena", generic
			m.nic.Queues = nic.Queues{Combined: 2, MaxCombined: 2, FromDriver: true}
			m.settings.Indirection = []uint32{0, 0}
		}, "eth1 mode", Yellow, "uses 2 of 2", "wirepaxos nic tune eth1 --queues 1"},
		{"gve with too many queues", func(m *machine, n *Need) {
			m.nic.Driver, m.settings.Indirection = "gve", []uint32{0, 0}
			m.nic.Queues = nic.Queues{Rx: 3, Tx: 3, MaxRx: 4, MaxTx: 4, FromDriver: true}
		}, "eth1 mode", Yellow, "uses 3 of 4", "--queues 2"},
		{"gve with as many free queues", func(m *machine, _ *Need) {
			m.nic.Driver, m.settings.Indirection = "gve", []uint32{0, 0}
			m.nic.Queues = nic.Queues{Rx: 2, Tx: 2, MaxRx: 4, MaxTx: 4, FromDriver: true}
		}, "eth1 mode", Green, "zero-copy", ""},
		{"accelerated networking", func(m *machine, _ *Need) {
			m.nic.Driver, m.nic.XDP = "hv_netvsc", copyOnly
		}, "eth1 mode", Yellow, "hv_netvsc runs native programs on its virtual function", "mode ="},
		{"accelerated networking, an older role", func(m *machine, _ *Need) {
			m.nic.Driver, m.nic.XDP = "hv_netvsc", copyOnly
			m.nic.Program = &afxdp.Program{ID: 7, Native: true, Ours: true}
		}, "eth1 mode", Red, "attached in the driver", "wirepaxos nic detach eth1"},
		{"an X710 with several queues", func(m *machine, _ *Need) {
			m.nic.Driver, m.nic.Queues.Combined = "i40e", 4
			m.settings.Indirection = []uint32{0, 1, 2, 3}
		}, "eth1 steering", Yellow, "spreads raw Ethernet frames",
			"nic tune eth1 --loop-queue 0"},
		{"an X710 that sends all elsewhere", func(m *machine, _ *Need) {
			m.nic.Driver, m.nic.Queues.Combined = "i40e", 4
			m.settings.Indirection = []uint32{1, 1}
		}, "eth1 steering", Yellow, "about 100 % miss queue 0", "nic tune eth1 --loop-queue 0"},
		{"an X710 for two loops", func(m *machine, n *Need) {
			m.nic.Driver, m.nic.Queues.Combined = "i40e", 4
			other := n.NICs[0]
			other.Queue, other.EtherType = 1, 0x88B6
			n.NICs = append(n.NICs, other)
		}, "eth1 steering", Yellow, "4 queues", `link = "udp4"`},
		{"igb, MTU too large for native XDP", func(m *machine, n *Need) {
			m.nic.Driver, m.nic.MTU, n.Cell, n.NICs[0].Mode = "igb", 3050, 4096, "zerocopy"
		}, "eth1 MTU", Red, "beyond 3046", "mtu 1500"},
		{"82599", func(m *machine, _ *Need) { m.nic.Driver, m.settings.RxStep = "ixgbe", 1024 },
			"eth1 MTU", Green, "with UMEM chunks of 4096 bytes: with 2048 this NIC would drop " +
				"packets beyond an MTU of 1006", ""},
		{"82599, copy mode", func(m *machine, n *Need) {
			m.nic.XDP, m.settings.RxStep, n.NICs[0].Mode = copyOnly, 1024, "copy"
		}, "eth1 MTU", Green, "1500", ""},
		{"82599, MTU too large", func(m *machine, n *Need) {
			m.nic.Driver, m.nic.MTU, m.settings.RxStep, n.Cell = "ixgbe", 3100, 1024, 4096
			m.nic.XDP.Features = []string{"rx-sg"} // else native XDP ends first
		}, "eth1 MTU", Yellow, "UMEM chunks of 4096 bytes", "ip link set dev eth1 mtu 1500"},
		{"82599, little locked memory", func(m *machine, _ *Need) {
			m.settings.RxStep = 1024
			m.files["/proc/self/status"] = "CapEff:\t000001ffffffbfff\n" // no CAP_IPC_LOCK
		}, "locked memory", Red, "8192 KiB may be locked, and the UMEM needs 16384", "ulimit -l"},
		{"82599, few hugepages", func(m *machine, n *Need) {
			m.settings.RxStep, n.HugePages = 1024, true
			m.files["/sys/kernel/mm/hugepages/hugepages-2048kB/free_hugepages"] = "6\n"
		}, "hugepages", Red, "needs 8", "echo 66"},
	} {
		t.Run(c.name, c.check)
	}
}

func TestQueuesOfIDPF(t *testing.T) {
	for _, c := range []finding{
		{"idpf without a free queue", func(m *machine, _ *Need) {
			m.nic.Driver, m.settings.Indirection = "idpf", []uint32{0, 0}
			m.nic.Queues = nic.Queues{Combined: 16, MaxCombined: 16, MaxRx: 16, MaxTx: 16,
				FromDriver: true}
		}, "eth1 mode", Yellow, "needs a free TX queue", "wirepaxos nic tune eth1 --queues 8"},
		{"idpf with a queue that cannot send", func(m *machine, n *Need) {
			m.nic.Driver, m.settings.Indirection = "idpf", []uint32{2, 2}
			m.nic.Queues = nic.Queues{Combined: 14, MaxCombined: 16, MaxRx: 16, MaxTx: 16,
				FromDriver: true}
			n.NICs[0].Queue = 2
		}, "eth1 mode", Yellow, "3 free TX queues for zero-copy on queue 2", "--queues 8"},
	} {
		t.Run(c.name, c.check)
	}
}

func TestChunkIsAdvisedOnlyIfItHelps(t *testing.T) {
	m, n := soundMachine(), cluster()
	longFrames(9000, 8)(m, n)
	n.NICs[0].MTU = 1400
	l := Examine(n, m.source(t)).line(t, "eth1 MTU")
	if l.Mend != "ip link set dev eth1 mtu 1500" {
		t.Error(l)
	}
}

// The rules and the table of such an interface do not count for packets that arrive below it.
func TestSteeringBelow(t *testing.T) {
	for driver, fix := range map[string]string{"hv_netvsc": "wirepaxos nic tune eth1 --queues 1",
		"bonding": "for each port: wirepaxos nic steer PORT --udp-port 7471 --queue 0"} {
		m, n := soundMachine(), cluster()
		m.nic.Driver, m.nic.Queues.Combined, n.NICs[0].UDP = driver, 4, true
		m.settings.Indirection = []uint32{0, 0}
		l := Examine(n, m.source(t)).line(t, "eth1 steering")
		if l.Grade != Yellow || l.Mend != fix {
			t.Errorf("%s: %v, fixed by %q", driver, l, l.Mend)
		}
	}
}

const undoDeferral = "wirepaxos nic tune eth1 --defer-hard-irqs 0 --gro-flush-timeout 0 --queue 0"

// The packaged unit has CAP_NET_RAW only, and joins the program by its pins.
func TestBusyPollingNeedsPrivilege(t *testing.T) {
	unit := func(m *machine, n *Need) {
		n.NICs[0].BusyPoll = true
		m.files["/proc/self/status"] = "CapEff:\t0000000000002000\n"
		m.nic.Program = &afxdp.Program{ID: 7, Native: true, Ours: true, ByPins: true}
	}
	for _, c := range []finding{
		{"and interrupts are deferred", func(m *machine, n *Need) {
			unit(m, n)
			m.settings.DeferHardIRQs, m.settings.GroFlushNs = 2, 200000
		}, "eth1 busy polling", Yellow, "needs CAP_NET_ADMIN, and packets wait up to 200µs without it",
			undoDeferral},
		{"and interrupts are not deferred", unit, "eth1 busy polling", Yellow, "needs CAP_NET_ADMIN",
			"AmbientCapabilities=CAP_NET_ADMIN"},
	} {
		t.Run(c.name, c.check)
	}
}

// A UDP socket receives from every queue.
func TestUDPOnDeferredQueue(t *testing.T) {
	overUDP := func(deferred int) func(*machine, *Need) {
		return func(m *machine, n *Need) {
			polling(0, deferred)(&m.nic, &m.settings, &NIC{})
			*n = Need{UDPInterfaces: []string{"eth1"}}
		}
	}
	polled := func(deferred int) func(*machine, *Need) {
		return func(m *machine, n *Need) {
			overUDP(deferred)(m, n)
			n.UDPPolls = true
		}
	}
	for _, c := range []finding{
		{"the second queue", overUDP(1), "eth1 interrupts", Yellow, "are deferred",
			"wirepaxos nic tune eth1 --defer-hard-irqs 0 --gro-flush-timeout 0"},
		{"no queue", overUDP(-1), "eth1 interrupts", Green, "not deferred", ""},
		{"polled", polled(0), "eth1 interrupts", Green, "deferred by", ""},
		{"polled in vain", polled(-1), "eth1 interrupts", Yellow, "not deferred", "nic tune eth1"},
	} {
		t.Run(c.name, c.check)
	}
}

func TestNetlinkFails(t *testing.T) {
	from := soundMachine().source(t)
	from.Interfaces = func(...string) ([]nic.Interface, error) {
		return nil, errors.New("no netlink")
	}
	if l := Examine(cluster(), from).line(t, "eth1"); l.Grade != Red || l.Text != "no netlink" {
		t.Errorf("%v, %v", l.Grade, l)
	}
}

// gveWith returns a gve that reports these features, and uses so many of its four queues.
func gveWith(xdp nic.XDP, queues int) func(*machine, *Need) {
	return func(m *machine, _ *Need) {
		m.nic.Driver, m.nic.XDP, m.settings.Indirection = "gve", xdp, []uint32{0, 0}
		m.nic.Queues = nic.Queues{Rx: queues, Tx: queues, MaxRx: 4, MaxTx: 4, FromDriver: true}
	}
}

// With --config, --interface adds no second line about steering.
func TestSteeringHasOneLineForANode(t *testing.T) {
	m, need := soundMachine(), cluster()
	m.nic.Queues.Combined = 4
	need.NICs = append(need.NICs, NIC{Interface: "eth1", Queue: NoQueue})
	for _, l := range Examine(need, m.source(t)).Lines {
		if strings.Contains(l.Text, "name the node with --config") {
			t.Error(l)
		}
	}
}
