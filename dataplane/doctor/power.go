package doctor

import (
	"encoding/binary"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"wirepaxos/dataplane"
)

// wakeLimitUs is the highest acceptable C-state exit latency, in µs.
const wakeLimitUs = 10

// sleepState is a C-state (Documentation/admin-guide/pm/cpuidle.rst).
type sleepState struct {
	name   string
	wakeUs int64 // time to leave it; -1: the kernel knows of no such state
	dir    string
}

func (s sleepState) String() string {
	return fmt.Sprintf("down to %s, which takes %d µs to leave", s.name, s.wakeUs)
}

// deepest returns the deepest state that the core may enter.
func (e *exam) deepest(core int) sleepState {
	deepest := sleepState{wakeUs: -1}
	for _, dir := range e.glob(fmt.Sprintf("%scpu%d/cpuidle/state[0-9]*", cpuDir, core)) {
		latency, ok := e.number(dir + "/latency")
		disabled, _ := e.number(dir + "/disable")
		if ok && disabled == 0 && latency > deepest.wakeUs {
			name, _ := e.read(dir + "/name")
			deepest = sleepState{name: name, wakeUs: latency, dir: dir}
		}
	}
	return deepest
}

const noSleepStates = "none that the kernel knows of"

// sleepStates checks the core's C-states, which matter only if the loop sleeps.
func (e *exam) sleepStates(what string, l Loop) {
	e.require(coreDir(l.Core))
	deepest := e.deepest(l.Core)
	held, isHeld := e.heldLatency()
	switch {
	case deepest.wakeUs < 0:
		e.green(what, noSleepStates)
	case deepest.wakeUs <= wakeLimitUs:
		e.green(what, deepest.String())
	case isHeld && held <= wakeLimitUs:
		e.green(what, fmt.Sprintf("a process holds /dev/cpu_dma_latency at %d µs", held))
	case e.need.DMALatency:
		e.green(what, "/dev/cpu_dma_latency will be held")
	case l.Spins:
		e.green(what, deepest.String()+", but a loop that spins does not sleep")
	default:
		e.yellow(what, deepest.String(),
			fmt.Sprintf("run with --dma-latency, or: echo 1 > %s/disable", deepest.dir))
	}
}

// heldLatency returns the limit on CPU wake-up latency, in µs, that processes have requested
// (Documentation/power/pm_qos_interface.rst).
func (e *exam) heldLatency() (micros int32, ok bool) {
	f, err := os.Open(filepath.Join(e.from.Root, dataplane.DMALatencyPath))
	if err != nil {
		return 0, false
	}
	defer f.Close()
	var word [4]byte
	if _, err := io.ReadFull(f, word[:]); err != nil {
		return 0, false
	}
	return int32(binary.NativeEndian.Uint32(word[:])), true
}

const fastGovernor, noGovernor = "governor performance", "not chosen by the kernel"

// governor checks the core's frequency governor (Documentation/admin-guide/pm/cpufreq.rst).
func (e *exam) governor(what string, core int) {
	path := fmt.Sprintf("%scpu%d/cpufreq/scaling_governor", cpuDir, core)
	e.require(coreDir(core))
	governor, ok := e.read(path)
	switch {
	case !ok:
		e.green(what, noGovernor)
	case governor == "performance":
		e.green(what, fastGovernor)
	default:
		e.yellow(what, "governor "+governor+": the core slows down between bursts",
			"echo performance > "+path)
	}
}

// requests checks the optional latency settings that the Need requests.
func (e *exam) requests() {
	if e.need.DMALatency {
		const what, path = "cpu_dma_latency", dataplane.DMALatencyPath
		if err := e.from.Open(filepath.Join(e.from.Root, path)); err != nil {
			e.red(what, "tried, and refused: "+err.Error(),
				"run as root, or: chgrp wirepaxos "+path+" && chmod g+w "+path)
		} else {
			e.green(what, "can be held")
		}
	}
	if !e.need.FIFO {
		return
	}
	e.reserves()
}

// reserves checks the CPU share reserved for normal threads on the cores of real-time loops, or on
// all cores if there are no loops yet.
func (e *exam) reserves() {
	cores := e.need.cores()
	if len(cores) == 0 {
		cores = e.from.Cores
	}
	for _, core := range cores {
		const what = "real-time share"
		r := dataplane.ReserveOf(e.from.Root, core)
		switch {
		case r.Percent == 0:
			e.red(what, fmt.Sprintf("a loop under SCHED_FIFO that hangs would keep core %d for "+
				"ever: %v", core, r), r.Mend)
		case r.Assumed:
			e.unknown(what, "not read: "+r.String(), "no action is needed; to read it, run doctor "+
				"as root, where /proc and /sys/kernel/debug are mounted")
		default:
			e.green(what, r.String())
		}
	}
}

// sessions warns if scheduler autogroups confine the effect of the nice value to one session. It
// skips the warning if all spinning loops have isolated cores.
func (e *exam) sessions() {
	grouped, _ := e.number("/proc/sys/kernel/sched_autogroup_enabled")
	if grouped != 1 || e.need.Nice >= 0 {
		return
	}
	isolated := e.coreList(cpuDir + "isolated")
	competes := func(l Loop) bool { return l.Spins && !slices.Contains(isolated, l.Core) }
	if e.need.Bare || slices.ContainsFunc(e.need.Loops, competes) {
		e.yellow("priority", "counts only within one session: busy processes of others take half of "+
			"a core", "sysctl -w kernel.sched_autogroup_enabled=0")
	}
}
