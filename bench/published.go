package bench

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"wirepaxos/paxos/cluster"
	"wirepaxos/paxos/loopsurvey"
)

// A reader of a published result needs its hardware, and figures to compare it with.

// Host is a machine of `bench hosts`, with the NIC that was measured.
type Host struct {
	Name      string `json:"name"`
	Role      string `json:"role"` // "replica 1"
	CPU       string `json:"cpu"`  // as in Machine
	Kernel    string `json:"kernel"`
	Interface string `json:"interface"`
	Driver    string `json:"driver"`
	SpeedMbps int    `json:"speed_mbps"` // 0: the driver does not say
	MTU       int    `json:"mtu"`
	Mode      string `json:"mode"` // the slowest in which it ran AF_XDP; "": it ran none

	// What else is needed to repeat the measurement. A text is "" if the host does not say.
	Core          *int     `json:"core,omitempty"`   // of its loop; nil: not pinned
	PCIID         string   `json:"pci_id,omitempty"` // the NIC's vendor and device: "8086:1593"
	PCIeLink      string   `json:"pcie_link,omitempty"`
	DriverVersion string   `json:"driver_version,omitempty"`
	Firmware      string   `json:"firmware,omitempty"`
	Governor      string   `json:"governor,omitempty"` // as in Machine
	CommandLine   string   `json:"kernel_command_line,omitempty"`
	Tuning        []string `json:"tuning,omitempty"` // what the measurement changed, a line each
}

// LinkText describes the NIC's link: "25 Gbit/s, MTU 1500".
func (h *Host) LinkText() string {
	speed := "speed unknown"
	if h.SpeedMbps >= 1000 {
		speed = fmt.Sprint(float64(h.SpeedMbps)/1000, " Gbit/s")
	} else if h.SpeedMbps > 0 {
		speed = fmt.Sprint(h.SpeedMbps, " Mbit/s")
	}
	return fmt.Sprint(speed, ", MTU ", h.MTU)
}

// HostTable returns a row for each host, below a head. It is nil if there are none.
func (s *Scenario) HostTable() (rows [][]string) {
	if len(s.Hosts) == 0 {
		return nil
	}
	rows = [][]string{{"host", "role", "CPU", "kernel", "NIC", "driver", "link", "XDP mode"}}
	for i := range s.Hosts {
		h := &s.Hosts[i]
		rows = append(rows, []string{h.Name, h.Role, cmp.Or(h.CPU, "-"), h.Kernel, h.Interface,
			cmp.Or(h.Driver, "-"), h.LinkText(), cmp.Or(h.Mode, "-")})
	}
	return rows
}

// HardwareTable is like HostTable, with the details of each NIC. It is nil for an older result.
func (s *Scenario) HardwareTable() [][]string {
	rows := [][]string{{"host", "core", "governor", "NIC's PCI id", "PCIe link", "driver version",
		"firmware"}}
	for i := range s.Hosts {
		h, core := &s.Hosts[i], "not pinned"
		if h.Core != nil {
			core = fmt.Sprint(*h.Core)
		}
		if h.CommandLine != "" {
			rows = append(rows, []string{h.Name, core, cmp.Or(h.Governor, "-"),
				cmp.Or(h.PCIID, "-"), cmp.Or(h.PCIeLink, "-"), cmp.Or(h.DriverVersion, "-"),
				cmp.Or(h.Firmware, "-")})
		}
	}
	if len(rows) == 1 {
		return nil
	}
	return rows
}

// HostSettings returns the kernels' command lines and the tuning, each line once, after the names
// of the hosts that have it.
func (s *Scenario) HostSettings() (lines []string) {
	var all holders
	for _, h := range s.Hosts {
		all.add(named("booted with", h.CommandLine), h.Name)
		for _, change := range h.Tuning {
			all.add(change, h.Name)
		}
	}
	for _, line := range all.values {
		lines = append(lines, strings.Join(all.names[line], ", ")+": "+line)
	}
	return lines
}

// NetworkText describes the links and the modes of AF_XDP, for the caption of a plot.
func (s *Scenario) NetworkText() string {
	var links, modes, layers, parts []string
	for i := range s.Hosts {
		links = addNew(links, s.Hosts[i].LinkText())
	}
	for _, p := range s.soundPoints() {
		if p.Config.Mode != "" {
			modes = addNew(modes, p.Config.Mode)
			layers = addNew(layers, p.Config.Link)
		}
	}
	if links != nil {
		parts = append(parts, strings.Join(links, " and "))
	}
	if modes != nil {
		parts = append(parts, "AF_XDP in "+strings.Join(modes, " and ")+" mode")
	}
	return strings.Join(addNew(parts, named("link", strings.Join(layers, " and "))), ", ")
}

// The experiment of the Kernel Paxos paper, and its results.
const (
	paperValueSize = 64
	paperRoles     = "3/1/1"
	paperText      = "Kernel Paxos (SRDS 2018) reports a median of 52 µs with 1 client and up to " +
		"170,000 values/s, for values of 64 bytes. Those figures are unbatched, and of other " +
		"hardware with 10 GbE."
	paperFlags = "--batch off --size 64 --outstanding 1 --storage memory"
)

// BesidePaper sets the fastest set-up of `bench hosts` beside the figures of Kernel Paxos, and says
// how to repeat that experiment. It returns nil for other scenarios.
func (s *Scenario) BesidePaper() []string {
	if len(s.Hosts) == 0 || s.Name != SweepScenario || len(s.Points) == 0 {
		return nil
	}
	all := s.BySize()[0].contenders()
	if len(all) == 0 {
		return nil
	}
	u := &all[0]
	bound := "up to"
	if !s.isSaturated(u) {
		bound = "at least"
	}
	ours := fmt.Sprintf("Here %s has %s µs with %s and %s %s values/s.", u.Name,
		decimals(u.latency().Median), u.First.Config.LoadText(), bound, grouped(u.rate().Median))
	repeat := "These are the settings of that experiment: six hosts, and " + paperFlags + "."
	if unlike := u.First.Config.unlikePaper(); unlike != nil {
		repeat = fmt.Sprintf("Unlike that experiment, this one has: %s. To repeat it, name six hosts "+
			"and use %s, without a key.", strings.Join(unlike, "; "), paperFlags)
	}
	return []string{paperText, ours, repeat}
}

// unlikePaper names the settings that differ from those of the Kernel Paxos paper.
func (c *Config) unlikePaper() (unlike []string) {
	add := func(differs bool, text string) {
		if differs {
			unlike = append(unlike, text)
		}
	}
	add(c.Batch != string(cluster.BatchOff), "batching")
	add(c.nodesText() != paperRoles, "replicas in place of separate roles")
	add(c.ValueSize != paperValueSize, fmt.Sprint("values of ", c.ValueSize, " bytes"))
	add(c.Outstanding > c.Clients, "several values in flight for each client")
	add(c.RatePerS > 0, "a fixed offered rate (an open loop)")
	add(c.Storage != string(cluster.StorageMemory), "a log on disk")
	add(!slices.Contains([]string{"", loopsurvey.KeyNone}, c.Key), "a key")
	return unlike
}
