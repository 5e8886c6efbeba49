package doctor

import (
	"fmt"
	"strconv"
	"strings"

	"wirepaxos/dataplane/afxdp"
)

// testedKernel is the oldest that tools/vmlab runs. An older one may have backports, so the trial
// of a port decides whether AF_XDP works.
const testedKernel = "5.10"

func (e *exam) kernel() {
	const what = "kernel"
	release, ok := e.read("/proc/sys/kernel/osrelease")
	switch {
	case !ok:
		e.yellow(what, "its version is unknown", "mount /proc: mount -t proc proc /proc")
	case afxdp.OlderThan(release, testedKernel):
		e.yellow(what, release+" is older than any tested kernel", "boot "+testedKernel+" or later")
	default:
		e.green(what, release)
	}
}

func (e *exam) clockSource() {
	const what, dir = "clock source", "/sys/devices/system/clocksource/clocksource0/"
	current, ok := e.read(dir + "current_clocksource")
	available, _ := e.read(dir + "available_clocksource")
	switch {
	case !ok:
		e.unknown(what, "unknown: "+dir+" cannot be read", fileAdvice)
	case current == "tsc", current == "arch_sys_counter":
		e.green(what, current)
	case strings.Contains(" "+available+" ", " tsc "):
		e.yellow(what, current+" is slower to read than the tsc, and each cycle of a loop reads it",
			"echo tsc > "+dir+"current_clocksource")
	case current == "kvm-clock", current == "hyperv_clocksource_tsc_page":
		e.green(what, current+": the host's tsc, scaled")
	default:
		e.yellow(what, current+" is slow to read, and each cycle of a loop reads it",
			"boot with tsc=reliable if the processor's tsc runs evenly")
	}
}

// steal checks steal time: CPU time that the hypervisor gave to other virtual machines.
func (e *exam) steal() {
	const what = "steal"
	const idle, waiting, stolen = 4, 5, 8 // fields of the line "cpu" in /proc/stat (proc(5))
	const limit = 0.1                     // percent
	text, _ := e.read("/proc/stat")
	line, _, _ := strings.Cut(text, "\n")
	fields := strings.Fields(line)
	if len(fields) <= stolen {
		e.unknown(what, "unknown: /proc/stat does not have it", fileAdvice)
		return
	}
	var wanted, lost float64
	for i, field := range fields[1 : stolen+1] {
		if i+1 == idle || i+1 == waiting {
			continue
		}
		lost, _ = strconv.ParseFloat(field, 64) // the last field is the steal time
		wanted += lost
	}
	percent := 100 * lost / max(wanted, 1)
	found := fmt.Sprintf("%.2f %% of the CPU time since boot went to other machines of the host",
		percent)
	if percent < limit {
		e.green(what, found)
		return
	}
	e.yellow(what, found+", during which no loop could run",
		"get CPUs that the host does not share, or a machine without a hypervisor")
}
