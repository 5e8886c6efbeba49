package bench

import (
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"wirepaxos/dataplane"
	"wirepaxos/internal/sys"
	"wirepaxos/internal/topology"
	"wirepaxos/paxos/host"
)

// Machine describes the machine and the build of a run.
type Machine struct {
	Kernel  string `json:"kernel"`
	CPU     string `json:"cpu"` // model; "" where the kernel does not say
	CPUs    int    `json:"cpus"`
	Go      string `json:"go"`
	Version string `json:"version"` // see host.ReadBuild
	// "" if the build does not know it; with "+changes" if files were changed
	Commit string `json:"commit"`

	// of the CPUs' frequency, with commas; "" if the kernel shows none
	Governor string `json:"governor"`

	// share of the CPU time that the host of a virtual machine gave to others
	StealPercent float64 `json:"steal_percent"`
}

// CPUTimes are ticks since boot: all, and those that the host gave to others (proc(5), /proc/stat).
type CPUTimes struct{ Total, Steal uint64 }

// ReadCPUTimes reads the CPU times; zero if the kernel does not show them.
func ReadCPUTimes() (t CPUTimes) {
	t.Total, t.Steal = sys.CPUTicks()
	return t
}

// StealSince returns the percentage of CPU time since from that the host gave to others.
func StealSince(from CPUTimes) float64 {
	now := ReadCPUTimes()
	if now.Total <= from.Total {
		return 0
	}
	return 100 * float64(now.Steal-from.Steal) / float64(now.Total-from.Total)
}

// minStealPercent is the steal time from which stops of the machine can decide a 99th percentile.
const minStealPercent = 1

// stealRemark returns the remark that follows a 99th percentile, or "" if there was little steal.
func stealRemark(stealPercent float64) string {
	if stealPercent < minStealPercent {
		return ""
	}
	return "; steal time " + percent(stealPercent/100)
}

// ReadMachine asks the kernel and the binary. Fields that they do not know stay empty.
func ReadMachine() Machine {
	cores := topology.Usable(dataplane.Cores())
	m := Machine{CPU: cpuModel(), CPUs: len(cores), Go: runtime.Version(),
		Governor: governor("/sys/devices/system/cpu"), Kernel: sys.KernelRelease()}
	m.Version, m.Commit = ReadBuild()
	return m
}

// ReadBuild is host.ReadBuild.
func ReadBuild() (version, commit string) { return host.ReadBuild() }

func cpuModel() string {
	text, err := os.ReadFile("/proc/cpuinfo")
	if err != nil {
		return ""
	}
	for line := range strings.Lines(string(text)) {
		if key, value, ok := strings.Cut(line, ":"); ok && strings.TrimSpace(key) == "model name" {
			return strings.TrimSpace(value)
		}
	}
	return ""
}

// governor returns the governors of all CPUs, each once, from a folder like the kernel's
// (admin-guide/pm/cpufreq.rst).
func governor(folder string) string {
	files, _ := filepath.Glob(filepath.Join(folder, "cpu[0-9]*/cpufreq/scaling_governor"))
	var names []string
	for _, path := range files {
		if text, err := os.ReadFile(path); err == nil {
			names = append(names, strings.TrimSpace(string(text)))
		}
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), ",")
}
