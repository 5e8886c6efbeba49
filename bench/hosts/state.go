package hosts

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"wirepaxos/dataplane/netdev"
	"wirepaxos/dataplane/nic"
	"wirepaxos/internal/ethtool"
	"wirepaxos/internal/uplink"
)

// A driver or the kernel may change more than the undo logs know. So an agent reads the state of
// its host before the first change, and compares it after the clean-up.

// compared names all that a state has.
const compared = "the NICs' link settings, offloads, queues, rings, coalescing, RSS tables, " +
	"rules, deferral and XDP programs, and the kernels' taint"

// state has the values of a host's settings, by name.
type state map[string]string

// readState reads the state of an interface, of those below it, and of the kernel. It leaves out
// the cores of interrupts, which irqbalance changes at any time.
func readState(name string) state {
	s := state{}
	s["the kernel's taint"], _ = netdev.ReadText("/proc/sys/kernel/tainted")
	link, err := netlink.LinkByName(name)
	if err != nil {
		return s
	}
	s.addInterface(link.Attrs())
	for _, lower := range uplink.Below(link.Attrs().Index) {
		if link, err := netlink.LinkByName(lower); err == nil {
			s.addInterface(link.Attrs())
		}
	}
	return s
}

// addInterface adds the settings of an interface. Those that the driver lacks are zero.
func (s state) addInterface(a *netlink.LinkAttrs) {
	add := func(what string, value any) { s[a.Name+" "+what] = fmt.Sprint(value) }
	const ofCarrier = unix.IFF_RUNNING | unix.IFF_LOWER_UP | unix.IFF_DORMANT // a reset may go on
	add("flags", fmt.Sprintf("%#x", a.RawFlags&^ofCarrier))
	add("MAC", a.HardwareAddr)
	add("MTU", a.MTU)
	add("promiscuity", a.Promisc)
	add("txqueuelen", a.TxQLen)
	add("XDP program", cmp.Or(a.Xdp, &netlink.LinkXdp{}).ProgId)
	offloads, _ := ethtool.Features(a.Name)
	for feature, f := range offloads {
		add(feature, map[bool]string{true: "on", false: "off"}[f.Active])
	}
	channels, _ := ethtool.GetChannels(a.Name)
	ring, _ := ethtool.GetRing(a.Name)
	coalesce, _ := ethtool.GetCoalesce(a.Name)
	pause, _ := ethtool.GetPause(a.Name)
	eee, _ := ethtool.GetEEE(a.Name)
	add("EEE enabled", eee.Enabled)
	for _, all := range []any{channels, ring, coalesce, pause} {
		for field, value := range fieldsOf(all) {
			add(field, value)
		}
	}
	// Only the shares count: the kernel's default table has another order than that of igb.
	table, _ := nic.Indirection(a.Name)
	shares := map[uint32]int{}
	for _, queue := range table {
		shares[queue]++
	}
	add("RSS entries by queue", shares)
	rules, _ := nic.Rules(a.Name)
	for _, r := range rules {
		add(fmt.Sprint("rule ", r.Place), r.String())
	}
	for queue := range max(int(channels.CombinedCount+channels.RxCount), 1) {
		add(fmt.Sprint("deferral of queue ", queue), netdev.ReadDeferral(a.Name, queue))
	}
}

// fieldsOf returns the fields of one of ethtool's structs, which are all numbers.
func fieldsOf(all any) (fields map[string]uint32) {
	text, _ := json.Marshal(all)
	_ = json.Unmarshal(text, &fields)
	delete(fields, "Cmd")
	return fields
}

// differences returns a line for each setting that is not as it was in an earlier state.
func (s state) differences(before state) (lines []string) {
	all := maps.Clone(before)
	maps.Copy(all, s)
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if s[name] != before[name] {
			lines = append(lines, fmt.Sprintf("%s was %s, and is %s", name,
				cmp.Or(before[name], "absent"), cmp.Or(s[name], "absent")))
		}
	}
	return lines
}

// noteInterface records an interface and the host's state, before the first change.
func (h home) noteInterface(name string) error {
	text, err := json.Marshal(readState(name))
	if err != nil {
		return err
	}
	if err := os.WriteFile(h.path(stateFile), text, 0o600); err != nil {
		return err
	}
	return os.WriteFile(h.path(interfaceFile), []byte(name), 0o600)
}

// compare returns how the host differs from the state of noteInterface.
func (h home) compare() (differences []string, err error) {
	name, err := os.ReadFile(h.path(interfaceFile))
	if err != nil { // nothing was changed
		return nil, nil
	}
	var before state
	text, err := os.ReadFile(h.path(stateFile))
	if err = errors.Join(err, json.Unmarshal(text, &before)); err != nil {
		return nil, fmt.Errorf("read the earlier state of the host: %w", err)
	}
	return readState(string(name)).differences(before), nil
}

// reportState says whether the hosts are as they were. All have confirmed their clean-up.
func (m *measurement) reportState() {
	lines := m.merge(func(h *host) []string { return h.clean.Changes })
	if lines == nil {
		m.say("All hosts are as they were before. These settings were checked: %s.", compared)
		return
	}
	m.say("The hosts are cleaned up, but differ from before:")
	for _, line := range lines {
		m.say("  %s", line)
	}
}
