package nic

import (
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"wirepaxos/dataplane"
	"wirepaxos/internal/topology"
)

// tuneInterrupts moves the NIC's interrupts off the cores of loops, and records that for Retune.
func (j *job) tuneInterrupts(loops []int) error {
	changes, err := j.planInterrupts(loops)
	if err != nil {
		return err
	}
	if err := j.apply(changes); err != nil || len(j.interrupts()) == 0 {
		return err
	}
	return j.remember(func(l *lasting) { l.LoopCores = loops })
}

// planInterrupts keeps the NIC's interrupts off the cores of loops. An interrupt keeps its other
// cores. If it has none, as mlx5 and irqbalance leave it, it moves to the spare cores.
func (j *job) planInterrupts(loops []int) (changes []change, err error) {
	irqs := j.interrupts()
	if len(irqs) == 0 {
		j.logf("irq affinity is skipped: the kernel reports no interrupts of this interface")
		return nil, nil
	}
	if runsIRQBalance(j.root()) {
		j.logf("irqbalance runs, and may move interrupts back: `systemctl stop irqbalance`")
	}
	spare := spareCores(onlineCores(j.root()), loops, j.numaNode())
	for _, irq := range irqs {
		s := irqSetting(irq)
		text, err := s.get(j.driver)
		if unsupported(err) {
			continue // a vector that is not in use
		}
		if err != nil {
			return nil, fmt.Errorf("%s: read the cores of interrupt %d: %w", j.name(), irq, err)
		}
		cores, err := dataplane.ParseCores(text)
		if err != nil {
			return nil, fmt.Errorf("%s: read the cores of interrupt %d: %w", j.name(), irq, err)
		}
		others := slices.DeleteFunc(slices.Clone(cores),
			func(core int) bool { return slices.Contains(loops, core) })
		if len(others) == len(cores) {
			continue
		}
		if len(others) == 0 {
			others = spare
		}
		if len(others) == 0 {
			j.logf("irq/%d is skipped: --loop-cores leaves no core for it", irq)
			continue
		}
		changes = append(changes, change{setting: s, old: text, new: dataplane.FormatCores(others)})
	}
	return changes, nil
}

// spareCores returns the best cores for interrupts among those without a loop.
func spareCores(m topology.Machine, loops []int, nicNode int) []int {
	busy := map[int]bool{} // physical cores
	for _, c := range m {
		busy[c.Physical] = busy[c.Physical] || slices.Contains(loops, c.ID)
	}
	return m.Only(func(c topology.Core) bool { return !slices.Contains(loops, c.ID) }).
		Housekeeping().
		Prefer(func(c topology.Core) bool { return c.Node == nicNode }).
		Prefer(func(c topology.Core) bool { return !busy[c.Physical] }).IDs()
}

// onlineCores ignores the affinity of this process, which does not limit interrupts.
func onlineCores(root fs.FS) topology.Machine {
	sysfs, _ := fs.Sub(root, strings.TrimPrefix(topology.Sysfs, "/")) // the path is valid
	list := func(file string) []int {
		text, _ := fs.ReadFile(sysfs, file)
		cores, _ := dataplane.ParseCores(strings.TrimSpace(string(text)))
		return cores
	}
	set := topology.CoreSet{Allowed: list("online"), Isolated: list("isolated")}
	return topology.Read(sysfs, set)
}

func runsIRQBalance(root fs.FS) bool {
	paths, _ := fs.Glob(root, "proc/[0-9]*/comm") // the pattern is valid
	return slices.ContainsFunc(paths, func(path string) bool {
		name, _ := fs.ReadFile(root, path)
		return string(name) == "irqbalance\n"
	})
}
