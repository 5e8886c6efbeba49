package hosts

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"wirepaxos/dataplane"
	"wirepaxos/internal/wait"
	"wirepaxos/paxos/cluster"
)

// inspect connects to all hosts and reads their facts. It returns the faults of all together.
func (m *measurement) inspect(ctx context.Context, p *program) error {
	plan, err := m.plan(cluster.TransportAFXDP, m.Cluster.Load)
	if err != nil {
		return err
	}
	m.assignNodes(plan)
	wanted := need{Force: m.Force, Frames: m.frames(cluster.TransportAFXDP),
		AFXDP: m.uses((*setup).usesAFXDP)}
	m.say("Copying wirepaxos to %d hosts, %s each, and checking them.", len(m.hosts),
		megabytes(len(p.packed)))
	if p.isDynamic {
		m.say("  This program is linked dynamically, so the hosts need its C library. If it does not " +
			"start there, build it with CGO_ENABLED=0.")
	}
	defer wait.Every(copyPause, func(context.Context) { m.reportCopy(p) })()
	return m.each(ctx, m.hosts, func(h *host) error {
		if err := m.connect(ctx, h, p); err != nil {
			h.loginError.Store(new(err.Error()))
			return err
		}
		own := wanted
		own.Interface, own.Core = h.iface, m.coreOf(h)
		if m.Cluster.Storage == cluster.StorageWAL {
			own.LogDir = m.Cluster.StateDir
		}
		reply, err := h.call(ctx, message{Kind: kindInspect, Need: &own})
		if err != nil {
			return err
		}
		h.facts = *reply.Facts
		return m.faultsOf(h)
	})
}

// connect logs in to a host, and waits for its agent.
func (m *measurement) connect(ctx context.Context, h *host, p *program) (err error) {
	h.connection, err = dial(m.SSH, h.name, p, func(news message) { m.notify(h, news) })
	if err != nil {
		return err
	}
	return h.greet(ctx)
}

// copyPause is the time between two lines about the upload.
const copyPause = 3 * time.Second

// reportCopy shows how far the upload is. It also names the logins that have failed, since the
// other hosts may take minutes.
func (m *measurement) reportCopy(p *program) {
	copied, all := 0, 0
	for _, h := range m.hosts {
		failure := h.loginError.Load()
		switch {
		case failure == nil:
			copied += min(int(h.chunks.Load())*chunkBytes, len(p.packed))
			all += len(p.packed)
		case *failure != "":
			m.say("  %s: %s", h.name, *failure)
			h.loginError.Store(new(""))
		}
	}
	if copied < all {
		fmt.Fprintf(m.Progress, "  %s of %s are copied\n", megabytes(copied), megabytes(all))
	}
}

func megabytes(bytes int) string { return fmt.Sprintf("%.1f MB", float64(bytes)/1e6) }

// faultsOf returns the faults of an inspected host, a line each.
func (m *measurement) faultsOf(h *host) error {
	faults := h.facts.Faults
	if !m.sendsRawFrames() && h.facts.MAC != nil && !h.facts.IP.IsValid() {
		faults = append(faults, h.iface+" has no IPv4 address: give it one with `ip address add`")
	}
	if mtu := h.facts.Hardware.MTU; mtu != 0 && mtu < m.Cluster.MTU {
		faults = append(faults, fmt.Sprintf("%s has an MTU of %d: raise it with `ip link set dev "+
			"%[1]s mtu %[3]d`, or lower --mtu", h.iface, mtu, m.Cluster.MTU))
	}
	if len(faults) == 0 {
		return nil
	}
	return errors.New(strings.Join(faults, "\n"))
}

// adapt fits the measurement to the facts of the hosts.
func (m *measurement) adapt() {
	var mtus []int
	for _, h := range m.hosts {
		mtus = append(mtus, h.facts.Hardware.MTU)
	}
	if m.Cluster.MTU != 0 {
		m.note("No packet is longer than %d bytes (--mtu).", m.Cluster.MTU)
	} else if smallest := slices.Min(mtus); smallest != slices.Max(mtus) {
		m.Cluster.MTU = smallest
		m.note("The interfaces differ in their MTU, so all nodes use %d.", smallest)
	}
	m.noteLayout()
	if crowded := chooseCores(m.hosts, m.Cores); crowded != nil {
		m.note("There is no free core for a loop on %s. Those loops are not pinned, and their "+
			"wake-ups dominate the latency.", strings.Join(crowded, ", "))
	}
	for _, group := range byMachine(m.hosts) {
		if len(group) > 1 {
			m.note("%s share one machine and its cores, so this measures no network.",
				strings.Join(hostNames(group), ", "))
		}
	}
}

// byMachine groups the hosts that run on one kernel, as namespaces and containers do.
func byMachine(hosts []*host) (groups [][]*host) {
	for _, h := range hosts {
		at := slices.IndexFunc(groups,
			func(g []*host) bool { return g[0].facts.Boot == h.facts.Boot })
		if at < 0 {
			at, groups = len(groups), append(groups, nil)
		}
		groups[at] = append(groups[at], h)
	}
	return groups
}

func hostNames(hosts []*host) (names []string) {
	for _, h := range hosts {
		names = append(names, h.name)
	}
	return names
}

// chooseCores gives each loop the wanted core, or else the best free one of its machine. One core
// must be left for interrupts and other threads. It names the hosts whose loops get none.
func chooseCores(hosts []*host, wanted []int) (crowded []string) {
	if len(wanted) > 0 {
		for i, h := range hosts {
			h.core = max(wanted[i%len(wanted)], dataplane.NoCore)
		}
		return nil
	}
	for _, group := range byMachine(hosts) {
		var taken []int
		for _, h := range group {
			free := slices.DeleteFunc(slices.Clone(h.facts.Cores),
				func(core int) bool { return slices.Contains(taken, core) })
			if len(free) > 1 {
				h.core, taken = free[0], append(taken, free[0])
			}
		}
		if len(taken) == len(group) {
			continue
		}
		for _, h := range group {
			h.core, crowded = dataplane.NoCore, append(crowded, h.name)
		}
	}
	return crowded
}

// announce says what will run on each host, and what will change there.
func (m *measurement) announce(ctx context.Context) error {
	if _, err := m.place(m.setups[0]); err != nil {
		return fmt.Errorf("the hosts make no cluster: %w", err)
	}
	replies, err := m.planChanges(ctx)
	if err != nil {
		return err
	}
	m.say("")
	for _, h := range m.hosts {
		core := "not pinned"
		if h.core != dataplane.NoCore {
			core = fmt.Sprint("core ", h.core)
		}
		about := h.describe()
		m.say("  %s: %s, %s, %s (%s, %s), Linux %s", h.name, h.role(), core, h.iface, about.Driver,
			about.LinkText(), about.Kernel)
	}
	for _, note := range m.sweep().Notes {
		m.say("  %s", note)
	}
	m.say("\nThese changes last until the end of the measurement:")
	m.say("  all hosts: a temporary directory, and the processes of wirepaxos")
	if m.uses((*setup).usesAFXDP) {
		m.say("  all hosts: an XDP program on the interface; a driver may reset the link for it")
	}
	for _, line := range m.merge(func(h *host) []string { return h.changes }) {
		m.say("  %s", line)
	}
	if m.DryRun {
		m.takeFindings(replies)
	}
	return nil
}

// planChanges asks the hosts what the set-ups will change, and returns the findings of each host.
// A transport's set-up that polls needs all the changes of its others.
func (m *measurement) planChanges(ctx context.Context) ([]message, error) {
	all := make([]message, len(m.hosts))
	for _, transport := range transports {
		isOver := func(s *setup) bool { return s.transport == transport }
		if !m.uses(isOver) {
			continue
		}
		polls := m.uses(func(s *setup) bool { return isOver(s) && s.busyPoll })
		replies, err := m.ask(ctx, kindPlan, &setup{transport: transport, busyPoll: polls})
		if err != nil {
			return nil, err
		}
		for i, h := range m.hosts {
			h.changes = appendNew(h.changes, replies[i].Changes...)
			all[i].Findings = appendNew(all[i].Findings, replies[i].Findings...)
		}
	}
	return all, nil
}

// tune makes the changes that all set-ups share.
func (m *measurement) tune(ctx context.Context) error {
	replies, err := m.ask(ctx, kindTune, m.setups[0])
	m.takeFindings(replies)
	return err
}

// ask sends each host its tuning for a set-up, and returns the replies.
func (m *measurement) ask(ctx context.Context, kind string, s *setup) ([]message, error) {
	replies := make([]message, len(m.hosts))
	err := m.each(ctx, m.hosts, func(h *host) (err error) {
		replies[h.index], err = h.call(ctx, message{Kind: kind, Tuning: new(m.tuningOf(h, s))})
		return err
	})
	return replies, err
}

// takeFindings keeps and prints the first findings of the hosts.
func (m *measurement) takeFindings(replies []message) {
	for _, h := range m.hosts {
		h.findings = replies[h.index].Findings
	}
	if slices.ContainsFunc(m.hosts, func(h *host) bool { return h.findings != nil }) {
		m.say("\nThese findings may cost speed:")
	}
	m.reportFindings()
}

// reportFindings puts the findings of the hosts into the result, and prints the new ones.
func (m *measurement) reportFindings() {
	all := m.merge(func(h *host) []string { return h.findings })
	for _, line := range all {
		if !slices.Contains(m.sweep().Findings, line) {
			m.say("  %s", line)
		}
	}
	m.sweep().Findings = all
}

// merge returns each line of the hosts once, after the names of those that have it.
func (m *measurement) merge(linesOf func(*host) []string) (lines []string) {
	owners := map[string][]string{}
	for _, h := range m.hosts {
		for _, line := range linesOf(h) {
			if owners[line] == nil {
				lines = append(lines, line)
			}
			owners[line] = append(owners[line], h.name)
		}
	}
	for i, line := range lines {
		names := strings.Join(owners[line], ", ")
		if len(owners[line]) == len(m.hosts) {
			names = "all hosts"
		}
		lines[i] = names + ": " + line
	}
	return lines
}
