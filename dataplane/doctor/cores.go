package doctor

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"wirepaxos/dataplane"
	"wirepaxos/internal/sys"
	"wirepaxos/internal/topology"
)

const cpuDir = "/sys/devices/system/cpu/"

func coreDir(core int) string { return fmt.Sprintf("%scpu%d", cpuDir, core) }

// cores checks the core of each loop, and whether others are left.
func (e *exam) cores() {
	loops := map[int]string{}
	usable := union(e.from.Cores, e.from.Pinnable)
	for _, l := range e.need.Loops {
		if l.Core == dataplane.NoCore {
			e.unpinned(l)
			continue
		}
		what := fmt.Sprintf("core %d", l.Core)
		if !slices.Contains(usable, l.Core) {
			e.red(what, fmt.Sprintf("%s may not run there, only on %s", l.Name,
				formatCores(usable)), "choose one of those with core = in the cluster file, or "+
				"--core")
			continue
		}
		if other, shared := loops[l.Core]; shared {
			e.yellow(what, fmt.Sprintf("%s and %s share it", other, l.Name),
				"give each loop a core of its own")
		}
		loops[l.Core] = l.Name
		e.spinners(what+" threads", l.Core)
		e.isolation(what+" isolation", l.Core)
		e.siblings(what+" hyper-thread", l.Core)
		e.node(what+" NUMA node", l)
		e.sleepStates(what+" C-states", l)
		e.governor(what+" frequency", l.Core)
		e.interrupts(what+" interrupts", l.Core)
	}
	if len(loops) > 0 {
		e.otherCores()
	}
}

// cpuLimit checks the CPU quota, if a loop spins.
func (e *exam) cpuLimit() {
	const what = "CPU limit"
	if !slices.ContainsFunc(e.need.Loops, func(l Loop) bool { return l.Spins }) {
		return
	}
	if warning, remedy := sys.CPULimit(e.from.Root, len(e.from.Cores)); warning != "" {
		e.yellow(what, warning, remedy)
		return
	}
	groups, _ := e.read("/proc/self/cgroup") // missing if the kernel has no cgroups
	if groups != "" && len(e.glob("/sys/fs/cgroup/*")) == 0 {
		e.doubtIf(errors.New("no cgroups are mounted on /sys/fs/cgroup"),
			"run doctor where they are mounted, such as outside `ip netns exec`")
	}
	e.green(what, "none that this process can reach")
}

func formatCores(cores []int) string {
	if len(cores) == 0 {
		return "none"
	}
	return dataplane.FormatCores(cores)
}

// bootCores returns a list of cores from the kernel's command line.
func (e *exam) bootCores(key string) (cores []int) {
	text, _ := e.read("/proc/cmdline")
	for word := range strings.FieldsSeq(text) {
		if list, ok := strings.CutPrefix(word, key+"="); ok {
			cores, _ = dataplane.ParseCores(list)
			if list == "all" {
				cores = e.coreList(cpuDir + "possible")
			}
		}
	}
	return cores
}

// quietCores returns the cores that the kernel leaves alone: without other threads, without a tick,
// and without RCU callbacks. nohz_full implies rcu_nocbs (Documentation/timers/no_hz.rst).
func (e *exam) quietCores() (isolated, noTick, noRCU []int) {
	noTick = e.coreList(cpuDir + "nohz_full")
	isolated = union(e.coreList(cpuDir+"isolated"), e.from.Isolated)
	return isolated, noTick, union(noTick, e.bootCores("rcu_nocbs"))
}

// union returns the cores of both lists in ascending order.
func union(a, b []int) []int {
	all := slices.Concat(a, b)
	slices.Sort(all)
	return slices.Compact(all)
}

func (e *exam) unpinned(l Loop) {
	if !l.Spins {
		e.green(l.Name, "no core is chosen, and none is needed: its loop sleeps when idle")
		return
	}
	e.yellow(l.Name, "its loop spins without a core of its own and competes with everything else",
		"choose a core with core = in the cluster file, or --core; or let it sleep (idle = \"block\")")
}

// spinners names the processes that spin on the core, if there are any.
func (e *exam) spinners(what string, core int) {
	if names := topology.Spinners(e.from.Root, core); len(names) > 0 {
		e.yellow(what, "spinning there now: "+strings.Join(names, ", "),
			"unless that is this node, end it, or choose another core with core = in the cluster "+
				"file, or --core")
	}
}

func (e *exam) isolation(what string, core int) {
	all := dataplane.FormatCores(e.need.cores())
	fix := fmt.Sprintf("boot with isolcpus=%s nohz_full=%s rcu_nocbs=%s", all, all, all)
	isolated, noTick, noRCU := e.quietCores()
	switch {
	case !slices.Contains(isolated, core):
		e.yellow(what, "none: the kernel runs other threads there too", fix)
	case !slices.Contains(noTick, core):
		e.yellow(what, "isolated, but the kernel's timer interrupts it (no nohz_full)", fix)
	case !slices.Contains(noRCU, core):
		e.yellow(what, "isolated, but RCU callbacks run there (no rcu_nocbs)", fix)
	default:
		e.green(what, "isolated, without tick and RCU callbacks")
	}
}

func (e *exam) siblings(what string, core int) {
	path := fmt.Sprintf("%scpu%d/topology/thread_siblings_list", cpuDir, core)
	e.require(path)
	all := e.coreList(path)
	others := slices.DeleteFunc(all, func(c int) bool { return c == core })
	if len(others) == 0 {
		e.green(what, "a physical core of its own")
		return
	}
	e.yellow(what, fmt.Sprintf("it shares a physical core with %s, which takes up to half of it",
		dataplane.FormatCores(others)), e.siblingsAdvice(others))
}

// siblingsAdvice returns how a loop gets a physical core of its own. x86 keeps CPU 0 online.
func (e *exam) siblingsAdvice(siblings []int) string {
	var commands []string
	for _, core := range siblings {
		if core == 0 || e.isLoopCore(core) {
			return "choose a core whose siblings are neither core 0 nor a loop's, if there is one, " +
				"with core = in the cluster file, or --core"
		}
		commands = append(commands, "echo 0 > "+coreDir(core)+"/online")
	}
	return strings.Join(commands, "; ")
}

// node compares the core's NUMA node with the NIC's.
func (e *exam) node(what string, l Loop) {
	e.require(coreDir(l.Core))
	own := e.glob(fmt.Sprintf("%scpu%d/node[0-9]*", cpuDir, l.Core))
	if len(own) == 0 {
		e.green(what, "the machine has one")
		return
	}
	core := strings.TrimPrefix(filepath.Base(own[0]), "node")
	device := -1
	if l.Interface != "" {
		if i := e.look(l.Interface); i.err == nil {
			device = i.NUMANode
			e.doubtIf(i.unread.sysfs, fileAdvice)
		}
	}
	switch {
	case device < 0:
		e.green(what, core)
	case core != fmt.Sprint(device):
		near, _ := e.read(fmt.Sprintf("/sys/devices/system/node/node%d/cpulist", device))
		e.yellow(what, fmt.Sprintf("%s is on node %d, the core on %s: every packet crosses between "+
			"them", l.Interface, device, core),
			"choose one of the cores "+near+" with core = in the cluster file, or --core")
	default:
		e.green(what, fmt.Sprintf("%s, as %s", core, l.Interface))
	}
}

// otherCores checks that loops leave a core to the kernel, control sockets and everything else.
func (e *exam) otherCores() {
	const what, fix = "other cores", "leave one core to everything else"
	e.require(cpuDir + "online")
	online := e.coreList(cpuDir + "online")
	left := slices.DeleteFunc(slices.Clone(online), e.isLoopCore)
	switch {
	case len(online) == 0 || len(left) > 0:
		e.green(what, formatCores(left)+" for everything but loops")
	case e.need.FIFO:
		e.red(what, "none: loops under SCHED_FIFO on every core lock the machine up",
			fix+", or run without --fifo")
	default:
		e.yellow(what, "none: everything else runs on the cores of loops", fix)
	}
}

func (e *exam) isLoopCore(core int) bool { return slices.Contains(e.need.cores(), core) }

// interrupts checks which devices may interrupt the core
// (Documentation/core-api/irq/irq-affinity.rst).
func (e *exam) interrupts(what string, core int) {
	e.require("/proc/irq")
	var irqs []string
	for _, dir := range e.glob("/proc/irq/[0-9]*") {
		cores := e.coreList(dir + "/effective_affinity_list")
		if len(cores) == 0 { // not every kernel has it
			cores = e.coreList(dir + "/smp_affinity_list")
		}
		if slices.Contains(cores, core) {
			irqs = append(irqs, filepath.Base(dir))
		}
	}
	if len(irqs) == 0 {
		e.green(what, "of no device")
		return
	}
	others, before := "CORE", ""
	left := slices.DeleteFunc(e.coreList(cpuDir+"online"), e.isLoopCore)
	if len(left) > 0 {
		others = dataplane.FormatCores(left)
	} else {
		before = "leave a core to everything else, and send them there: "
	}
	if e.runs("irqbalance") {
		before = "systemctl stop irqbalance, which would move them again; " + before
	}
	numbers := strings.Join(irqs, " ")
	e.yellow(what, fmt.Sprintf("of %d devices: %s", len(irqs), shorten(numbers)),
		fmt.Sprintf("%sfor i in %s; do echo %s > /proc/irq/$i/smp_affinity_list; done", before,
			numbers, others))
}

func shorten(text string) string {
	const limit = 20
	if len(text) > limit {
		return text[:limit] + "…"
	}
	return text
}

// runs reports whether a process with that name runs.
func (e *exam) runs(name string) bool {
	return slices.ContainsFunc(e.glob("/proc/[0-9]*/comm"), func(path string) bool {
		comm, _ := e.read(path)
		return comm == name
	})
}
