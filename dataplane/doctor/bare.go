package doctor

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"wirepaxos/dataplane"
	"wirepaxos/dataplane/nic"
)

// General checks of the machine, used when the Need names no loops or interfaces.

// allCores describes the cores, any of which may get a loop.
func (e *exam) allCores() {
	const what = "isolated cores"
	isolated, noTick, noRCU := e.quietCores()
	if len(isolated) > 0 {
		e.green(what, fmt.Sprintf("%s; without a tick (nohz_full): %s; without RCU callbacks "+
			"(rcu_nocbs): %s", dataplane.FormatCores(isolated), formatCores(noTick),
			formatCores(noRCU)))
	} else {
		example := "2-3"
		if online := e.coreList(cpuDir + "online"); len(online) > 1 {
			example = dataplane.FormatCores(online[1:])
		}
		e.yellow(what, "none: the kernel runs other threads wherever loops run",
			"boot with isolcpus=LIST nohz_full=LIST rcu_nocbs=LIST, where LIST is the cores for "+
				"loops, such as "+example)
	}
	e.allSiblings()
	e.allNodes()
	e.allSleepStates()
	e.allGovernors()
}

func (e *exam) allSiblings() {
	const what = "hyper-threads"
	var shared []string
	e.require(cpuDir + "online")
	for _, path := range e.glob(cpuDir + "cpu[0-9]*/topology/thread_siblings_list") {
		if text, _ := e.read(path); len(e.coreList(path)) > 1 && !slices.Contains(shared, text) {
			shared = append(shared, text)
		}
	}
	if len(shared) == 0 {
		e.green(what, "none that the kernel knows of")
		return
	}
	e.green(what, fmt.Sprintf("%d physical cores have several (%s): leave the others of a loop's core "+
		"idle", len(shared), shared[0]))
}

func (e *exam) allNodes() {
	var nodes []string
	e.require(cpuDir + "online")
	for _, path := range e.glob("/sys/devices/system/node/node[0-9]*/cpulist") {
		node := strings.TrimPrefix(filepath.Base(filepath.Dir(path)), "node")
		nodes = append(nodes, node+": cores "+formatCores(e.coreList(path)))
	}
	if len(nodes) < 2 {
		nodes = []string{"one"}
	}
	e.green("NUMA nodes", strings.Join(nodes, "; "))
}

func (e *exam) allSleepStates() {
	const what = "C-states"
	deepest := sleepState{wakeUs: -1}
	e.require(cpuDir + "online")
	for _, core := range e.coreList(cpuDir + "online") {
		if s := e.deepest(core); s.wakeUs > deepest.wakeUs {
			deepest = s
		}
	}
	switch {
	case deepest.wakeUs < 0:
		e.green(what, noSleepStates)
	case deepest.wakeUs <= wakeLimitUs:
		e.green(what, deepest.String())
	default:
		e.green(what, deepest.String()+": run roles whose loops sleep with --dma-latency")
	}
}

func (e *exam) allGovernors() {
	const what, pattern = "frequency", cpuDir + "cpu[0-9]*/cpufreq/scaling_governor"
	var slow []string
	e.require(cpuDir + "online")
	paths := e.glob(pattern)
	for _, path := range paths {
		governor, _ := e.read(path)
		if governor != "performance" && !slices.Contains(slow, governor) {
			slow = append(slow, governor)
		}
	}
	switch {
	case len(paths) == 0:
		e.green(what, noGovernor)
	case len(slow) == 0:
		e.green(what, fastGovernor)
	default:
		e.yellow(what, "governor "+strings.Join(slow, ", ")+": cores slow down between bursts",
			fmt.Sprintf("for f in %s; do echo performance > $f; done", pattern))
	}
}

// candidates lists the interfaces that nodes could use: hardware without the default route.
func (e *exam) candidates() {
	const what, fix = "NICs", "add a NIC for roles, or try it without one: wirepaxos demo"
	all, err := e.from.Interfaces()
	if err != nil {
		e.yellow(what, err.Error(), netlinkAdvice)
		return
	}
	var free, routed []string
	knowsModes := true
	for i := range all {
		n := &all[i]
		switch {
		case n.Bus == "" || n.Kind != "device":
		case n.DefaultRoute:
			routed = append(routed, n.Name)
		default:
			free = append(free, fmt.Sprintf("%s (%s, %s)", n.Name, cmp.Or(n.Driver, "no driver"),
				bestMode(&n.XDP)))
			knowsModes = knowsModes && n.XDP.Known
		}
	}
	switch {
	case !knowsModes:
		e.unknown(what, strings.Join(free, ", "), "start a role and read the mode in its first lines")
	case len(free) > 0:
		e.green(what, strings.Join(free, ", ")+"; for details: --interface")
	case len(routed) > 0:
		e.yellow(what, "only "+strings.Join(routed, ", ")+", which carries the default route", fix)
	default:
		e.yellow(what, "none", fix)
	}
}

func bestMode(x *nic.XDP) string {
	switch {
	case x.ZeroCopy && x.Bug == "":
		return "zero-copy"
	case x.Native:
		return "copy mode"
	case !x.Known:
		return "mode unknown before Linux 6.3"
	}
	return "generic XDP"
}
