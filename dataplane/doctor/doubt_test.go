//go:build system || long

package doctor

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"wirepaxos/dataplane/nic"
)

// removeAll removes the files below a directory.
func removeAll(dir string) func(*machine, *Need) {
	return func(m *machine, _ *Need) {
		maps.DeleteFunc(m.files, func(path, _ string) bool { return strings.HasPrefix(path, dir) })
	}
}

// unreadable replaces a file by a directory, which even root cannot read.
func unreadable(path string) func(*machine, *Need) {
	return func(m *machine, _ *Need) {
		delete(m.files, path)
		m.files[path+"/file"] = ""
	}
}

// fails makes one read of a NIC fail that has four queues, of which the loop's gets everything.
func fails(field func(*machine) *error) func(*machine, *Need) {
	return func(m *machine, _ *Need) {
		m.nic.Queues.Combined = 4
		m.settings.Indirection = []uint32{0, 0}
		*field(m) = errRefused
	}
}

// unread is fails for what nic.List reads.
func unread(parts nic.Unread) func(*machine, *Need) {
	return func(m *machine, n *Need) {
		fails(func(*machine) *error { return new(error) })(m, n)
		m.nic.Unread = parts
	}
}

// Each change hides a fact of a sound machine. The lines that depend on it must say so.
func TestNothingUnreadIsGreen(t *testing.T) {
	for _, c := range []struct {
		want   string
		change func(*machine, *Need)
	}{
		{"clock source", remove(clock)},
		{"steal", remove("/proc/stat")},
		{"other cores", remove(cpuDir + "online")},
		{"CPU limit", inCgroup("0::/a")},
		{"core 2 frequency", unreadable(cpu2 + "/cpufreq/scaling_governor")},
		{"core 2 C-states", unreadable(cpu2 + "/cpuidle/state2/latency")},
		{"core 2 interrupts, core 3 interrupts", removeAll("/proc/irq")},
		{"core 2 hyper-thread, core 2 NUMA node, core 2 C-states, core 2 frequency",
			removeAll(cpu2)},
		{"hyper-threads, NUMA nodes, C-states, frequency", func(m *machine, n *Need) {
			*n = Need{Bare: true}
			removeAll(cpuDir)(m, n)
		}},
		{"AF_XDP socket", func(m *machine, _ *Need) { m.tried[0].Err = errNotTried }},
		{"real-time share", func(_ *machine, n *Need) { n.FIFO = true }},
		{"logs", func(_ *machine, n *Need) { n.LogDir = "/dev/null/state" }},
		{"logs", func(m *machine, n *Need) {
			n.LogDir = "/state"
			delete(m.files, "/proc/self/mountinfo")
		}},
		{"NICs", func(m *machine, n *Need) {
			*n = Need{Bare: true}
			m.others[0].XDP.Known = false
		}},
		{"eth1 interrupts", func(m *machine, n *Need) {
			*n = Need{UDPInterfaces: []string{"eth1"}}
			m.settings.GroFlushNs = -1
		}},
		{"eth1 MTU", iface(func(i *nic.Interface) { i.XDP, i.MTU = nic.XDP{}, 3000 })},
		{"eth1 queue", iface(func(i *nic.Interface) { i.HoldersUnknown = true })},
		{"eth1 offloads", fails(func(m *machine) *error { return &m.settings.unread.offloads })},
		{"eth1 steering", fails(func(m *machine) *error { return &m.settings.unread.table })},
		{"eth1 steering", unread(nic.Unread{Rules: "refused"})},
		{"eth1 interrupts",
			fails(func(m *machine) *error { return &m.settings.unread.coalescing })},
		{"eth1 mode, eth1 program",
			unread(nic.Unread{Program: "refused"})},
		{"eth1 mode, eth1 steering, eth1 MTU",
			unread(nic.Unread{Driver: "refused"})},
		{"eth1 queue, eth1 mode, eth1 steering",
			unread(nic.Unread{Queues: "refused"})},
		{"core 2 NUMA node, core 3 NUMA node, eth1 mode, eth1 MTU",
			fails(func(m *machine) *error { return &m.settings.unread.sysfs })},
	} {
		m, n := soundMachine(), cluster()
		c.change(m, n)
		var unknown []string
		for _, l := range Examine(n, m.source(t)).Lines {
			if l.Unknown && l.Grade == Yellow && l.Mend != "" {
				unknown = append(unknown, l.What)
			}
		}
		if strings.Join(unknown, ", ") != c.want {
			t.Errorf("unknown are %q, want %s", unknown, c.want)
		}
	}
}

// The errors of a real interface reach the checks.
func TestUnreadSettingsAreRecorded(t *testing.T) {
	s := readSettings(&nic.Interface{Name: "wpnone", Index: 1 << 30})
	u := s.unread
	if slices.Contains([]error{u.table, u.offloads, u.coalescing, u.sysfs, u.maxMTU}, nil) {
		t.Errorf("of an interface that does not exist: %+v", u)
	}
	u = readSettings(&nic.Interface{Name: "lo", Index: 1}).unread
	if u.table != nil || u.offloads != nil || u.coalescing != nil || u.maxMTU != nil {
		t.Errorf("of an interface that has few settings: %+v", u)
	}
}

func TestVerdictOfUnknownLines(t *testing.T) {
	p := &Page{Lines: []Line{{Grade: Green}, {Grade: Yellow, Unknown: true}}}
	if got := p.verdict(); !strings.Contains(got, "could not be checked") {
		t.Error(got)
	}
	p.Lines[0].Grade = Yellow
	if got := p.verdict(); !strings.Contains(got, "slower") {
		t.Error(got)
	}
}
